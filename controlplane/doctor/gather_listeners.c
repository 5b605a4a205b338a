// Gathers the facts about the TCP and UDP addresses that the data plane listens on.
#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/config/model/listeners.h"
#include "base/os/interface.h"
#include "base/transport/accept/server_socket.h"
#include "controlplane/doctor/doctor_priv.h"

#define STATE_LISTEN "0A"

// A listening socket that overlaps a listener.
struct overlap {
    unsigned long inode;
    struct fact_listener *listener; // borrowed
};

struct overlaps {
    struct overlap *items; // owned
    size_t count;
};

// Binding port 0 disturbs nobody, and takes local routes and ip_nonlocal_bind into account.
static bool is_missing(const struct ip_address *ip)
{
    struct transport_address address = transport_address_of(ip, 0);
    int fd = server_socket_create(&address, SOCK_STREAM);
    if (fd < 0)
        return errno == EAFNOSUPPORT;
    bool missing = bind(fd, &address.socket.any, address.size) < 0 && errno == EADDRNOTAVAIL;
    close(fd);
    return missing;
}

static void add_listener(struct facts *facts, const char *name,
                         const struct config_endpoint *address)
{
    if (address->path || address->port == 0)
        return;
    facts->listeners[facts->listener_count++] = (struct fact_listener){
        .name = name,
        .address = address,
        // The data plane creates the punt interface with its addresses.
        .is_missing = !config_punts(facts->config, &address->address) &&
                      !config_is_floating(facts->config, &address->address) &&
                      is_missing(&address->address),
    };
}

// Weir's `::` also accepts IPv4. procfs does not show whether another socket's does.
static bool overlaps_with(const struct ip_address *own, const struct ip_address *other)
{
    if (!ip_same_version(own, other))
        return !ip_is_v4(own) && ip_is_wildcard(own);
    return ip_equal(own, other) || ip_is_wildcard(own) || ip_is_wildcard(other);
}

// procfs prints an address as one or four 32-bit words in host byte order.
static struct ip_address parse_address(const char *digits)
{
    struct ip_address address = {.bytes = {[10] = 0xff, [11] = 0xff}};
    size_t words = strlen(digits) / 8;
    for (size_t i = 0; i < words; i++) {
        char text[9] = "";
        memcpy(text, digits + i * 8, 8);
        uint32_t word = (uint32_t)strtoul(text, NULL, 16);
        memcpy(address.bytes + (4 - words + i) * 4, &word, sizeof(word));
    }
    return address;
}

static void find_overlaps(struct facts *facts, const char *table, struct overlaps *found)
{
    bool is_udp = table[0] == 'u';
    char path[PATH_MAX], line[256], digits[33], port[5], state[3], inode[21];
    snprintf(path, sizeof(path), "%s/proc/net/%s", facts->subject->root, table);
    FILE *file = fopen(path, "re");
    if (!file)
        return;
    while (fgets(line, sizeof(line), file)) {
        if (sscanf(line, "%*s %32[0-9A-F]:%4s %*s %2s %*s %*s %*s %*s %*s %20s", digits, port,
                   state, inode) != 4)
            continue; // the heading
        if (!is_udp && strcmp(state, STATE_LISTEN) != 0)
            break; // the kernel lists all listening sockets before the connections
        struct ip_address address = parse_address(digits);
        unsigned long number = strtoul(port, NULL, 16);
        for (size_t i = 0; i < facts->listener_count; i++) {
            struct fact_listener *listener = &facts->listeners[i];
            if (listener->is_udp != is_udp || listener->address->port != number ||
                !overlaps_with(&listener->address->address, &address))
                continue;
            listener->is_bound = true;
            found->items = reallocarray(found->items, found->count + 1, sizeof(*found->items));
            CHECK(found->items);
            found->items[found->count++] = (struct overlap){strtoul(inode, NULL, 10), listener};
        }
    }
    fclose(file);
}

static int compare_inodes(const void *a, const void *b)
{
    const struct overlap *left = a, *right = b;
    return (left->inode > right->inode) - (left->inode < right->inode);
}

static void mark_holder(const struct overlaps *sorted, unsigned long inode, pid_t pid,
                        const char *name, bool may_be_ours)
{
    const struct overlap *at = bsearch(&(struct overlap){.inode = inode}, sorted->items,
                                       sorted->count, sizeof(*at), compare_inodes);
    if (!at)
        return;
    while (at > sorted->items && at[-1].inode == inode)
        at--;
    for (; at < sorted->items + sorted->count && at->inode == inode; at++) {
        // After an upgrade, the old process shares the UDP sockets until it has drained.
        if (at->listener->is_udp && may_be_ours)
            continue;
        at->listener->holder = pid;
        snprintf(at->listener->holder_name, sizeof(at->listener->holder_name), "%s", name);
    }
}

static void examine_process(const struct facts *facts, const char *process,
                            const struct overlaps *sorted)
{
    static const char prefix[] = "socket:[";
    char name[32], target[HOST_NAME_SIZE];
    pid_t pid = (pid_t)strtol(basename(process), NULL, 10);
    host_read_line(process, name, sizeof(name), "/comm");
    bool may_be_ours =
        facts->subject->plane != DOCTOR_PLANE_STOPPED && strcmp(name, DATAPLANE_COMM) == 0;
    if (facts->pid ? pid == facts->pid : may_be_ours)
        return;
    glob_t files;
    host_glob(process, &files, "/fd/*");
    for (size_t i = 0; i < files.gl_pathc; i++) {
        if (host_read_link("", target, "%s", files.gl_pathv[i]) &&
            strncmp(target, prefix, strlen(prefix)) == 0)
            mark_holder(sorted, strtoul(target + strlen(prefix), NULL, 10), pid, name, may_be_ours);
    }
    globfree(&files);
}

void facts_gather_listeners(struct facts *facts)
{
    const struct config *config = facts->config;
    facts->listeners = calloc(2 * (size_t)config->listener_count + 1, sizeof(*facts->listeners));
    CHECK(facts->listeners);
    facts->listener_count = 0;
    for (uint32_t i = 0; i < config->listener_count; i++) {
        const struct config_listener *listener = &config->listeners[i];
        add_listener(facts, listener->name, &listener->address);
        if (config_listener_has_udp(listener))
            facts->listeners[facts->listener_count++] = (struct fact_listener){
                .name = listener->name, .address = &listener->address, .is_udp = true};
    }
    if (config->log.path)
        add_listener(facts, NULL, &config->log.address);

    struct overlaps found = {.count = 0};
    find_overlaps(facts, "tcp", &found);
    find_overlaps(facts, "tcp6", &found);
    find_overlaps(facts, "udp", &found);
    find_overlaps(facts, "udp6", &found);
    if (found.count == 0)
        return;
    qsort(found.items, found.count, sizeof(*found.items), compare_inodes);
    glob_t processes;
    host_glob(facts->subject->root, &processes, "/proc/[0-9]*");
    for (size_t i = 0; i < processes.gl_pathc; i++)
        examine_process(facts, processes.gl_pathv[i], &found);
    globfree(&processes);
    free(found.items);
}
