// Makes the memory of DPDK's --no-huge behave like reserved huge pages, which only root can set up.
// Each function replaces the one of that name in DPDK or libc.
#include <dlfcn.h>
#include <errno.h>
#include <rte_eal.h>
#include <rte_memory.h>
#include <rte_mempool.h>
#include <string.h>
#include <sys/mman.h>

// DPDK falls back to anonymous memory, which can get transparent huge pages.
int memfd_create(const char *name, unsigned flags)
{
    if (strcmp(name, "nohuge") == 0) {
        errno = ENOSYS;
        return -1;
    }
    const typeof(&memfd_create) next = dlsym(RTLD_NEXT, __func__);
    return next(name, flags);
}

// The pages are present from the start, so that no page fault is measured.
static int populate(const struct rte_memseg_list *list, void *unused)
{
    madvise(list->base_va, list->len, MADV_HUGEPAGE);
    madvise(list->base_va, list->len, MADV_POPULATE_WRITE);
    return 0;
}

int rte_eal_init(int argc, char **argv)
{
    const typeof(&rte_eal_init) next = dlsym(RTLD_NEXT, __func__);
    const int result = next(argc, argv);
    if (result >= 0)
        rte_memseg_list_walk(populate, NULL);
    return result;
}

// With small pages, each mbuf would begin a page, and all would compete for a few cache sets.
int rte_mempool_get_page_size(struct rte_mempool *mp, size_t *pg_sz)
{
    *pg_sz = RTE_PGSIZE_2M;
    return 0;
}
