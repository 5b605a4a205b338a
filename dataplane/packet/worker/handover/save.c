// Saves the plane's keys, neighbours, bonds and flows, and loads them into another. Main thread.
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/log.h"
#include "base/memory.h"
#include "dataplane/packet/worker/handover/handover.h"
#include "dataplane/packet/worker/plane_priv.h"

#define WRITE_BUFFER_BYTES ((size_t)256 * 1024)
// REACHABLE_TIME of RFC 4861 section 10. Asking for an older neighbour is quicker than finding out
// that it has moved.
#define NEIGHBOUR_AGE_MAX_MS 30000u

_Static_assert(PLANE_STATE_RSS_KEY_BYTES == STEER_KEY_BYTES, "the state holds the whole RSS key");

struct neighbour_writer {
    const struct config *config;
    FILE *file;
};

static void write_neighbour(void *context, const struct neighbour_entry *entry)
{
    const struct neighbour_writer *writer = context;
    if (entry->state != NEIGHBOUR_REACHABLE)
        return;
    struct plane_state_neighbour neighbour = {.address = entry->address};
    memcpy(neighbour.mac, entry->mac, sizeof(neighbour.mac));
    memcpy(neighbour.port, writer->config->ports[entry->port].name, sizeof(neighbour.port));
    plane_state_write_neighbour(writer->file, &neighbour);
}

static void write_bonds(const struct plane *plane, FILE *file)
{
    const uint64_t now_ns = clock_monotonic_ns();
    for (uint32_t p = 0; plane->has_ports && p < plane->shared.port_count; p++) {
        const struct port_failback failback = port_bond_failback(plane->shared.ports[p]);
        const uint64_t left_ms =
            (RTE_MAX(failback.due_ns, now_ns) - now_ns) / NANOSECONDS_PER_MILLISECOND + 1;
        const struct plane_state_bond bond = {(uint8_t)p, (uint8_t)failback.member,
                                              failback.due_ns ? (uint32_t)left_ms : 0};
        if (bond.member != 0)
            plane_state_write_bond(file, &bond);
    }
}

static bool write_state(struct plane *plane, FILE *file, uint64_t *flows)
{
    static const uint8_t blank[PLANE_STATE_HEADER_BYTES];
    uint64_t saved_ms = clock_realtime_ms();
    (void)fwrite(blank, sizeof(blank), 1, file);
    if (!plane->running)
        neighbour_walk(plane->neighbours, write_neighbour,
                       &(struct neighbour_writer){plane->config, file});
    off_t flows_offset = ftello(file);
    write_bonds(plane, file);
    if ((!plane->running && plane_save_flows(plane, file, flows)) || fflush(file) != 0 ||
        ferror(file))
        return false;
    size_t size = (size_t)ftello(file);
    uint8_t *bytes =
        mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_POPULATE, fileno(file), 0);
    if (bytes == MAP_FAILED)
        return false;
    plane->keys.cookies = plane->tables->syn_proxy.secret;
    plane_state_seal(bytes, size, (uint32_t)(flows_offset - PLANE_STATE_HEADER_BYTES), &plane->keys,
                     saved_ms);
    munmap(bytes, size);
    return true;
}

enum error plane_save(struct plane *plane, int fd, uint64_t *flows)
{
    *flows = 0;
    if (ftruncate(fd, 0) != 0 || lseek(fd, 0, SEEK_SET) != 0)
        return ERROR_SYSTEM;
    int copy = fcntl(fd, F_DUPFD_CLOEXEC, 0);
    if (copy < 0)
        return ERROR_SYSTEM;
    FILE *file = fdopen(copy, "w");
    CHECK(file);
    char *buffer = memory_need(WRITE_BUFFER_BYTES);
    (void)setvbuf(file, buffer, _IOFBF, WRITE_BUFFER_BYTES);
    bool is_written = write_state(plane, file, flows);
    int cause = errno;
    (void)fclose(file);
    free(buffer);
    errno = cause;
    return is_written ? ERROR_NONE : ERROR_SYSTEM;
}

// They are used at once and probed soon, like any neighbour that has not confirmed its address.
static uint32_t restore_neighbours(struct plane *plane, struct span neighbours)
{
    uint64_t now_ns = clock_monotonic_ns();
    uint32_t count = 0;
    struct cursor cursor = cursor_of(neighbours);
    for (struct plane_state_neighbour each; plane_state_next_neighbour(&cursor, &each);) {
        for (uint32_t p = 0; p < plane->config->port_count; p++) {
            if (strcmp(plane->config->ports[p].name, each.port) != 0)
                continue;
            neighbour_learn(plane->neighbours, p, &each.address, each.mac, false, true, true,
                            now_ns, &plane->actions);
            count++;
        }
    }
    return count;
}

// Both processes of an upgrade have the same ports and members, in the same order. The new
// configuration may have a shorter up-delay.
static void restore_bonds(struct plane *plane, struct span records)
{
    struct cursor cursor = cursor_of(records);
    for (struct plane_state_bond each;
         plane_state_next_bond(&cursor, &each) && each.port < plane->config->port_count;) {
        const uint64_t left_ns = RTE_MIN((uint64_t)each.left_ms * NANOSECONDS_PER_MILLISECOND,
                                         plane->config->ports[each.port].bond.up_delay_ns);
        plane->bonds[each.port].inherited = (struct port_failback){
            .member = each.member, .due_ns = each.left_ms ? clock_monotonic_ns() + left_ns : 0};
    }
}

void plane_restore(struct plane *plane, const struct plane_state *state)
{
    CHECK(plane->tables && !plane->running);
    if (!plane->has_ports) // after a restart, all links are equally new
        restore_bonds(plane, state->flows);
    uint64_t now_ms = clock_realtime_ms();
    // The clock may have been set back.
    uint64_t age_ms = now_ms > state->saved_ms ? now_ms - state->saved_ms : 0;
    uint32_t neighbours =
        age_ms <= NEIGHBOUR_AGE_MAX_MS ? restore_neighbours(plane, state->neighbours) : 0;
    struct plane_loaded loaded = {.restored = 0};
    uint32_t elapsed_ms = (uint32_t)RTE_MIN(age_ms, (uint64_t)INT32_MAX);
    if (plane_load_flows(plane, state->flows, elapsed_ms, &loaded))
        log_warning("cannot read all saved flows: their connections may break",
                    LOG_STRING("why", "a flow record is malformed, or of another version of Weir"));
    log_info("flows restored", LOG_UINT("flows", loaded.restored),
             LOG_UINT("skipped", loaded.skipped), LOG_UINT("neighbours", neighbours),
             LOG_UINT("age-ms", age_ms));
}
