// The addresses of a host. The A and AAAA queries are sent separately: for AF_UNSPEC, c-ares waits
// for both replies and then hides the failure of either one.
#include <ares.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/os/interface.h"
#include "base/resolver/resolver_priv.h"

#define FAMILIES 2
// Some name servers never answer AAAA queries. Their IPv4-only hosts are retried at this interval.
#define BROKEN_AAAA_RETRY_S 30u
#define LOCAL_TTL_S         60u // a change of /etc/hosts does not wait for it

static const int address_families[FAMILIES] = {AF_INET, AF_INET6};

static int compare_addresses(const void *left, const void *right)
{
    return memcmp(left, right, sizeof(struct ip_address));
}

// Takes ownership of `addresses`, which is NULL if there was no memory for them.
static void store(struct resolver_family *family, struct ip_address *addresses, uint32_t count)
{
    family->error = addresses ? NULL : error_text(ERROR_NO_MEMORY);
    if (!addresses)
        return;
    qsort(addresses, count, sizeof(*addresses), compare_addresses);
    free(family->addresses);
    family->addresses = addresses;
    family->count = 0;
    for (uint32_t i = 0; i < count; i++) {
        if (i == 0 || !ip_equal(&addresses[i], &addresses[family->count - 1]))
            addresses[family->count++] = addresses[i];
    }
}

static void store_reply(struct resolver_family *family, const struct ares_addrinfo_node *nodes)
{
    uint32_t count = 0;
    for (const struct ares_addrinfo_node *node = nodes; node; node = node->ai_next)
        count++;
    struct ip_address *addresses = calloc(count + 1U, sizeof(*addresses));
    count = 0;
    for (const struct ares_addrinfo_node *node = nodes; addresses && node; node = node->ai_next) {
        // For a numeric name, c-ares may return an address of the other family.
        if (node->ai_family != address_families[family - family->watch->families])
            continue;
        addresses[count++] = ip_from_socket(node->ai_addr);
    }
    store(family, addresses, count);
}

// Returns the shortest TTL of the addresses and of the CNAME records that lead to them.
static uint32_t chain_ttl_s(const struct ares_addrinfo *reply)
{
    int ttl_s = INT32_MAX;
    for (const struct ares_addrinfo_cname *alias = reply->cnames; alias; alias = alias->next)
        ttl_s = MIN(alias->ttl, ttl_s);
    for (const struct ares_addrinfo_node *node = reply->nodes; node; node = node->ai_next)
        ttl_s = MIN(node->ai_ttl, ttl_s);
    return ttl_s > 0 ? (uint32_t)ttl_s : 0;
}

static void apply_reply(struct resolver_family *family, int status,
                        const struct ares_addrinfo *reply)
{
    struct resolver_watch *watch = family->watch;
    if (status == ARES_SUCCESS || status == ARES_ENODATA || status == ARES_ENOTFOUND)
        store_reply(family, reply ? reply->nodes : NULL);
    else
        family->error = resolver_status_text(status);

    bool ipv4_only = watch->families[0].count > 0 && watch->families[1].count == 0;
    if (family->error && family == &watch->families[1] && ipv4_only)
        resolver_refresh_within(watch, BROKEN_AAAA_RETRY_S);
    else if (family->error || (resolver_host_count(watch) == 0 && watch->in_flight == 0))
        resolver_refresh_within(watch, RESOLVER_RETRY_S);
    else if (family->count > 0 && reply)
        resolver_refresh_within(watch, chain_ttl_s(reply));
    // An empty family is otherwise refreshed together with the other one.
}

static void handle_reply(void *context, int status, int timeouts, struct ares_addrinfo *reply)
{
    struct resolver_family *family = context;
    family->in_flight = false;
    if (resolver_end_query(family->watch, status) && !family->watch->is_local)
        apply_reply(family, status, reply);
    if (reply)
        ares_freeaddrinfo(reply);
}

// Takes the addresses of both families from the text of a hosts file, if that lists `name`.
static bool store_listed(struct resolver_watch *watch, const char *text, const char *name)
{
    struct ip_address address;
    uint32_t total = 0;
    for (const char *at = text; at && resolver_hosts_next(&at, name, &address);)
        total++;
    for (int i = 0; total > 0 && i < FAMILIES; i++) {
        struct ip_address *addresses = calloc(total + 1U, sizeof(*addresses));
        uint32_t count = 0;
        for (const char *at = text; addresses && resolver_hosts_next(&at, name, &addresses[count]);)
            count += ip_is_v4(&addresses[count]) == (address_families[i] == AF_INET);
        store(&watch->families[i], addresses, count);
    }
    return total > 0;
}

bool resolver_is_localhost(const char *name)
{
    const char *dot = *name ? memrchr(name, '.', strlen(name) - 1) : NULL;
    const char *label = dot ? dot + 1 : name;
    return strcasecmp(label, "localhost") == 0 || strcasecmp(label, "localhost.") == 0;
}

void resolver_host_refresh(struct resolver_watch *watch)
{
    watch->is_local = store_listed(watch, watch->resolver->hosts_text, watch->name) ||
                      (resolver_is_localhost(watch->name) &&
                       store_listed(watch, "127.0.0.1 localhost\n::1 localhost", "localhost"));
    if (watch->is_local) {
        watch->dirty = true;
        resolver_refresh_within(watch, LOCAL_TTL_S);
        return;
    }
    bool send[FAMILIES];
    for (int i = 0; i < FAMILIES; i++) {
        send[i] = !watch->families[i].in_flight;
        watch->families[i].in_flight = true;
        watch->in_flight += send[i];
    }
    // Both are counted first, because c-ares may call back before it returns.
    for (int i = 0; i < FAMILIES; i++) {
        // Without ARES_AI_NOSORT, c-ares opens a socket per address to sort them.
        const struct ares_addrinfo_hints hints = {.ai_family = address_families[i],
                                                  .ai_socktype = SOCK_STREAM,
                                                  .ai_flags = ARES_AI_NOSORT};
        if (send[i])
            ares_getaddrinfo(watch->resolver->channel, watch->name, NULL, &hints, handle_reply,
                             &watch->families[i]);
    }
}

uint32_t resolver_host_count(const struct resolver_watch *watch)
{
    return watch->families[0].count + watch->families[1].count;
}

void resolver_host_publish(struct resolver_watch *watch)
{
    struct resolver_result *result = &watch->result;
    uint32_t total = resolver_host_count(watch);
    if (!resolver_reset_result(watch, total))
        return;
    result->failed = true;
    for (int i = FAMILIES - 1; i >= 0; i--) {
        const struct resolver_family *family = &watch->families[i];
        result->failed &= family->error || family->count == 0;
        if (family->error)
            snprintf(result->error, sizeof(result->error), "%s query failed: %s",
                     i == 0 ? "A" : "AAAA", family->error);
    }
    for (int i = 0; i < FAMILIES; i++) {
        const struct resolver_family *family = &watch->families[i];
        for (uint32_t j = 0; j < family->count && result->count < RESOLVER_RECORDS_MAX; j++)
            watch->records[result->count++].address = family->addresses[j];
    }
    if (total > RESOLVER_RECORDS_MAX)
        snprintf(result->error, sizeof(result->error), "only %u of %u addresses are used",
                 RESOLVER_RECORDS_MAX, total);
    else if (total == 0 && !result->error[0])
        snprintf(result->error, sizeof(result->error), "the name has no A or AAAA record");
}
