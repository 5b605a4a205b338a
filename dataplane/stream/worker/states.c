// The states of backends and servers, and the dates of certificates, as metrics. They come from the
// functions of `weirctl show`, so the two cannot disagree. Each backend and server has one sample,
// whose label changes with its state.
#include <stdio.h>
#include <string.h>

#include "base/bytes/escape.h"
#include "dataplane/stream/worker/streams_priv.h"

// The main thread has the slots of the access log's thread, which counts nothing of servers.
static uint64_t *gauge(const struct streams *streams, enum stream_counter family, uint32_t slot)
{
    return stats_slot(ledger_stats(streams->ledger), family, streams->worker_count, slot);
}

// `server` is NULL for a backend. Returns true if it had another state.
static bool publish(struct streams *streams, uint32_t slot, const char *backend, const char *server,
                    const char *state)
{
    const enum stream_counter family = server ? STREAM_SERVER_STATE : STREAM_BACKEND_STATE;
    struct published_state *published =
        server ? &streams->server_states[slot] : &streams->backend_states[slot];
    const char *before = published->state;
    *published = (struct published_state){state, streams->states_round};
    if (before && strcmp(before, state) == 0)
        return false;
    char label[STATS_LABEL_SIZE];
    (void)snprintf(label, sizeof(label), "backend=\"%s%s%s\",state=\"%s\"", backend,
                   server ? "\",server=\"" : "", server ? server : "", state);
    stats_set(gauge(streams, family, slot), 1);
    stats_set_label(ledger_stats(streams->ledger), family, slot, label);
    return before != NULL;
}

static void hide_removed(struct streams *streams, enum stream_counter family,
                         struct published_state *states)
{
    const uint32_t used = stats_reader_labels_used(streams_stats(streams), family);
    for (uint32_t slot = 0; slot < used; slot++) {
        if (!states[slot].state || states[slot].round == streams->states_round)
            continue;
        states[slot].state = NULL;
        stats_set_label(ledger_stats(streams->ledger), family, slot, "");
    }
}

void streams_hide_server(struct streams *streams, uint32_t slot)
{
    streams->server_states[slot].state = NULL;
    stats_set_label(ledger_stats(streams->ledger), STREAM_SERVER_STATE, slot, "");
}

void streams_publish_backend(struct streams *streams, uint32_t backend, uint32_t first_server)
{
    const struct config_backend *config = &streams->config->backends[backend];
    const uint32_t slot = streams_slot(streams, LEDGER_BACKEND, backend);
    struct streams_backend_view view;
    streams_backend_view(streams, backend, first_server, &view);
    stats_set(gauge(streams, STREAM_BACKEND_DOWN, slot), view.down);
    (void)publish(streams, slot, config->name, NULL, view.state);
    for (uint32_t i = 0; i < config->server_count; i++) {
        const uint32_t of_server = streams_slot(streams, LEDGER_SERVER, first_server + i);
        struct streams_server_view server;
        streams_server_view(streams, &config->servers[i], of_server, &server);
        ledger_show_logins(streams->ledger, of_server);
        if (publish(streams, of_server, config->name, config->servers[i].name, server.state))
            stats_add(gauge(streams, STREAM_SERVER_CHANGES, of_server), 1);
    }
}

void streams_publish_states(struct streams *streams)
{
    streams->states_round++;
    for (uint32_t i = 0, first = 0; i < streams->config->backend_count; i++) {
        streams_publish_backend(streams, i, first);
        first += streams->config->backends[i].server_count;
    }
    hide_removed(streams, STREAM_BACKEND_STATE, streams->backend_states);
    hide_removed(streams, STREAM_SERVER_STATE, streams->server_states);
}

// A path may have any bytes and any length, so its label has the plain characters of its end.
static void label_date(const struct compiled_date *date, char label[static STATS_LABEL_SIZE])
{
    static const char *const kinds[] = {[CONFIG_DATES_NONE] = "",
                                        [CONFIG_DATES_CHAIN] = ",kind=\"chain\"",
                                        [CONFIG_DATES_CA] = ",kind=\"ca\"",
                                        [CONFIG_DATES_CRL] = ",kind=\"crl\""};
    char name[STATS_LABEL_SIZE - 32];
    const size_t size = strlen(date->name);
    (void)snprintf(name, sizeof(name), "%s", date->name + size - MIN(size, sizeof(name) - 1));
    for (char *at = name; *at; at++) {
        if (!escape_is_plain((uint8_t)*at))
            *at = '?';
    }
    (void)snprintf(label, STATS_LABEL_SIZE, "certificate=\"%s\"%s", name, kinds[date->kind]);
}

void streams_publish_dates(struct streams *streams)
{
    const uint32_t count = MIN(streams->compiled->date_count, STREAM_DATES_MAX);
    const uint32_t used =
        stats_reader_labels_used(streams_stats(streams), STREAM_CERTIFICATE_EXPIRY);
    for (uint32_t i = 0; i < MAX(count, used); i++) {
        char label[STATS_LABEL_SIZE] = "";
        if (i < count) {
            const struct tls_validity *valid = &streams->compiled->dates[i].validity;
            label_date(&streams->compiled->dates[i], label);
            stats_set(gauge(streams, STREAM_CERTIFICATE_EXPIRY, i),
                      (uint64_t)MAX(valid->not_after, 0));
            stats_set(gauge(streams, STREAM_CERTIFICATE_LIFETIME, i),
                      (uint64_t)MAX(valid->not_after - valid->not_before, 0));
        }
        stats_set_label(ledger_stats(streams->ledger), STREAM_CERTIFICATE_EXPIRY, i, label);
        stats_set_label(ledger_stats(streams->ledger), STREAM_CERTIFICATE_LIFETIME, i, label);
    }
}

const struct compiled_date *streams_dates(const struct streams *streams, uint32_t *count)
{
    *count = streams->compiled->date_count;
    return streams->compiled->dates;
}
