// The request "show.certificates": the certificates as this process has loaded them.
#include "base/config/features/acme/acme.h"
#include "base/transport/tls/tls_chain.h"
#include "dataplane/daemon/control/show_priv.h"
#include "dataplane/stream/worker/expiry.h"

#define API_FILES_NS (5 * NANOSECONDS_PER_SECOND) // a running control plane repeats them sooner

static json_t *api_files; // owned; the main thread's
static uint64_t api_files_end_ns;

void show_keep_api_files(const json_t *files)
{
    if (!files)
        return;
    json_decref(api_files);
    api_files = json_deep_copy(files);
    api_files_end_ns = clock_monotonic_ns() + API_FILES_NS;
}

bool show_has_api_files(void)
{
    return json_array_size(api_files) > 0 && clock_monotonic_ns() < api_files_end_ns;
}

// A certificate that is not issued yet has the names that it is ordered for. IP addresses come
// from the order too, because a loaded certificate keeps only its DNS names.
static json_t *list_names(const struct config_certificate *certificate,
                          const struct tls_certificate *loaded)
{
    json_t *names = json_array();
    const char *name;
    for (uint32_t i = 0; loaded && (name = tls_certificate_name(loaded, i)); i++)
        json_array_append_new(names, ipc_text(name));
    bool has_names = json_array_size(names) > 0;
    const struct config_acme_order *order = config_order_of(certificate);
    for (uint32_t i = 0; i < order->domain_count; i++) {
        if (!has_names || ip_parse(order->domains[i], &(struct ip_address){0}) == ERROR_NONE)
            json_array_append_new(names, ipc_text(order->domains[i]));
    }
    return names;
}

static json_t *describe(const struct config_certificate *certificate,
                        const struct tls_certificate *loaded)
{
    struct tls_validity validity = tls_certificate_validity(loaded);
    const char *source = certificate->chain            ? "file"
                         : config_is_acme(certificate) ? "acme"
                                                       : "local-ca";
    const char *state =
        validity.not_after ? expiry_state(validity, clock_realtime_ns()) : "not-loaded";
    const char *flaw = tls_chain_flaw(loaded);
    return json_pack(
        "{s:s, s:s, s:b, s:o, s:s, s:o?, s:I, s:I, s:o*}", "name", certificate->name, "state",
        state, "used", loaded != NULL, "names", list_names(certificate, loaded), "source", source,
        "file", certificate->chain ? ipc_text(certificate->chain) : NULL, "not_before_ms",
        (json_int_t)validity.not_before * 1000, "not_after_ms",
        (json_int_t)validity.not_after * 1000, "chain_problem", flaw ? ipc_text(flaw) : NULL);
}

static void add_file(json_t *rows, const char *path, const char *key, struct tls_validity validity)
{
    json_array_append_new(rows,
                          json_pack("{s:o, s:s, s:s, s:I, s:I}", "file", ipc_text(path), "key", key,
                                    "state", expiry_state(validity, clock_realtime_ns()),
                                    "not_before_ms", (json_int_t)validity.not_before * 1000,
                                    "not_after_ms", (json_int_t)validity.not_after * 1000));
}

// Returns a time that is safe to multiply, whatever the sender has put there.
static int64_t get_date(const json_t *file, const char *key)
{
    return (int64_t)min_u64(get_unsigned(file, key), 1ULL << 40);
}

static json_t *list_files(const struct daemon *daemon)
{
    uint32_t count = 0;
    const struct compiled_date *dates =
        daemon->streams ? streams_dates(daemon->streams, &count) : NULL;
    json_t *rows = json_array();
    for (const struct compiled_date *date = dates; count > 0; count--, date++) {
        if (date->key)
            add_file(rows, date->name, date->key, date->validity);
    }
    const json_t *files = show_has_api_files() ? api_files : NULL;
    JSON_FOR_EACH (file, files)
        add_file(rows, get_text_or(file, "file", ""),
                 get_flag(file, "is_ca") ? "--client-ca-file" : "--certificate",
                 (struct tls_validity){.not_before = get_date(file, "not_before"),
                                       .not_after = get_date(file, "not_after")});
    return rows;
}

void show_certificates(void *context, const json_t *arguments, struct ipc_reply *reply)
{
    const struct daemon *daemon = context;
    struct show_range range = show_range_of(arguments);
    json_t *rows = json_array();
    for (uint32_t i = 0; daemon->streams && i < daemon->config->certificate_count; i++) {
        if (show_range_takes(&range))
            json_array_append_new(rows, describe(&daemon->config->certificates[i],
                                                 streams_certificate(daemon->streams, i)));
    }
    reply->result = json_pack("{s:o, s:o, s:o*}", "certificates", rows, "files", list_files(daemon),
                              "local_ca", daemon_acme_local_ca(daemon->config));
    show_range_end(&range, reply->result);
}
