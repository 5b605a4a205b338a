// The request "show.certificates": the certificates as this process has loaded them.
#include "dataplane/daemon/control/show_priv.h"
#include "dataplane/stream/worker/expiry.h"

// An ACME certificate that is not issued yet has the names that it is ordered for.
static json_t *list_names(const struct config_certificate *certificate,
                          const struct tls_certificate *loaded)
{
    json_t *names = json_array();
    const char *name;
    for (uint32_t i = 0; loaded && (name = tls_certificate_name(loaded, i)); i++)
        json_array_append_new(names, ipc_text(name));
    if (json_array_size(names) > 0)
        return names;
    for (uint32_t i = 0; i < certificate->acme.domain_count; i++)
        json_array_append_new(names, ipc_text(certificate->acme.domains[i]));
    return names;
}

static json_t *describe(const struct config_certificate *certificate,
                        const struct tls_certificate *loaded)
{
    struct tls_validity validity = tls_certificate_validity(loaded);
    bool is_acme = !certificate->chain;
    const char *state =
        validity.not_after ? expiry_state(validity, clock_realtime_ns()) : "not-loaded";
    return json_pack("{s:s, s:s, s:b, s:o, s:s, s:o?, s:I, s:I}", "name", certificate->name,
                     "state", state, "used", loaded != NULL, "names",
                     list_names(certificate, loaded), "source", is_acme ? "acme" : "file", "file",
                     is_acme ? NULL : ipc_text(certificate->chain), "not_before_ms",
                     (json_int_t)validity.not_before * 1000, "not_after_ms",
                     (json_int_t)validity.not_after * 1000);
}

void show_certificates(void *context, const json_t *arguments, struct ipc_reply *reply)
{
    const struct daemon *daemon = context;
    struct show_range range = show_range_of(arguments);
    json_t *rows = json_array();
    for (uint32_t i = 0; i < daemon->config->certificate_count; i++) {
        if (show_range_takes(&range))
            json_array_append_new(rows, describe(&daemon->config->certificates[i],
                                                 streams_certificate(daemon->streams, i)));
    }
    reply->result = json_pack("{s:o}", "certificates", rows);
    show_range_end(&range, reply->result);
}
