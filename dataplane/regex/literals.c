#include "dataplane/regex/literals.h"

#include <hs/hs.h>
#include <stdlib.h>

#include "base/check.h"
#include "base/containers/intern.h"

struct literals {
    struct intern_entry entry; // first
    hs_database_t *database;
    hs_scratch_t *prototype; // only ever cloned, which is cheaper than a new allocation
    char texts[];            // the key of `entry`
};

static struct intern_table compiled = {.lock = PTHREAD_MUTEX_INITIALIZER};

static bool compile(struct literals *literals, uint32_t count)
{
    const char **texts = (const char **)calloc(count, sizeof(*texts));
    size_t *sizes = calloc(count, sizeof(*sizes));
    unsigned *flags = calloc(count, sizeof(*flags));
    unsigned *indexes = calloc(count, sizeof(*indexes));
    bool done = texts && sizes && flags && indexes;
    const char *next = literals->texts;
    for (uint32_t i = 0; done && i < count; i++) {
        texts[i] = next;
        sizes[i] = strlen(next);
        CHECK(sizes[i] > 0);
        flags[i] = HS_FLAG_SINGLEMATCH | HS_FLAG_CASELESS;
        indexes[i] = i;
        next += sizes[i] + 1;
    }
    hs_compile_error_t *fault = NULL;
    done = done && hs_compile_lit_multi(texts, flags, indexes, sizes, count, HS_MODE_BLOCK, NULL,
                                        &literals->database, &fault) == HS_SUCCESS;
    hs_free_compile_error(fault);
    free((void *)texts);
    free(sizes);
    free(flags);
    free(indexes);
    return done && hs_alloc_scratch(literals->database, &literals->prototype) == HS_SUCCESS;
}

static void destroy(struct literals *literals)
{
    hs_free_scratch(literals->prototype);
    hs_free_database(literals->database);
    free(literals);
}

enum error literals_create(struct span texts, uint32_t count, struct literals **literals)
{
    CHECK(count > 0);
    struct intern_entry *known = intern_find(&compiled, texts);
    if (known) {
        *literals = (struct literals *)known;
        return ERROR_NONE;
    }
    struct literals *made = calloc(1, sizeof(*made) + texts.size);
    if (!made)
        return ERROR_NO_MEMORY;
    memcpy(made->texts, texts.data, texts.size);
    if (!compile(made, count)) {
        destroy(made);
        return ERROR_NO_MEMORY;
    }
    intern_add(&compiled, &made->entry, span_of(made->texts, texts.size));
    *literals = made;
    return ERROR_NONE;
}

void literals_release(struct literals *literals)
{
    if (literals && intern_release(&literals->entry))
        destroy(literals);
}

struct literals_scratch *literals_scratch_create(const struct literals *literals)
{
    hs_scratch_t *scratch = NULL;
    return hs_clone_scratch(literals->prototype, &scratch) == HS_SUCCESS
               ? (struct literals_scratch *)scratch
               : NULL;
}

void literals_scratch_destroy(struct literals_scratch *scratch)
{
    hs_free_scratch((hs_scratch_t *)scratch);
}

struct search {
    void (*found)(void *context, uint32_t index);
    void *context;
};

static int report(unsigned index, unsigned long long from, unsigned long long to, unsigned flags,
                  void *context)
{
    const struct search *search = context;
    search->found(search->context, index);
    return 0;
}

void literals_find(const struct literals *literals, struct literals_scratch *scratch,
                   struct span text, void (*found)(void *context, uint32_t index), void *context)
{
    struct search search = {found, context};
    hs_scan(literals->database, (const char *)text.data, (unsigned)text.size, 0,
            (hs_scratch_t *)scratch, report, &search);
}
