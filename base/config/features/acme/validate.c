// Checks `acme`, and that each certificate has one source: files, an order that can succeed, or the
// local CA.
#include <ctype.h>
#include <string.h>
#include <strings.h>

#include "base/config/features/acme/acme.h"
#include "base/config/files.h"
#include "base/config/validate/validate_priv.h"

#define LABEL_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-"
#define LABEL_BYTES_MAX  63

static bool is_domain(const char *name)
{
    const char *label = strncmp(name, "*.", 2) == 0 ? name + 2 : name;
    for (;;) {
        size_t size = strspn(label, LABEL_CHARACTERS);
        if (size == 0 || size > LABEL_BYTES_MAX || label[0] == '-' || label[size - 1] == '-')
            return false;
        if (label[size] != '.') // a last label that starts with a digit belongs to an address
            return label[size] == '\0' && !isdigit((unsigned char)label[0]);
        label += size + 1;
    }
}

static bool is_address(const char *name)
{
    return ip_parse(name, &(struct ip_address){0}) == ERROR_NONE;
}

// Returns true if the name cannot exist in the public DNS. `example.com` does exist there.
static bool is_private(const char *name)
{
    static const char *const endings[] = {
        ".localhost",   ".test",     ".example", ".invalid", // RFC 6761
        ".local",                                            // RFC 6762
        ".lan",         ".intranet", ".private",             // its appendix G
        ".home.arpa",                                        // RFC 8375
        ".onion",       ".alt",                              // RFC 7686, RFC 9476
        ".internal",    ".corp",     ".home",    ".mail",    // ICANN does not delegate these
        ".localdomain",                                      // from /etc/hosts
    };
    size_t size = strlen(name);
    for (size_t i = 0; i < COUNT_OF(endings); i++) {
        size_t length = strlen(endings[i]);
        if (size >= length ? strcasecmp(name + size - length, endings[i]) == 0
                           : strcasecmp(name, endings[i] + 1) == 0)
            return true;
    }
    return !strchr(name, '.');
}

// Reports the first name that needs the local CA, because one edit usually mends them all.
static bool refuse_private_name(struct reader *reader, const struct config_certificate *certificate)
{
    const char *directory = reader->config->acme.directory;
    bool is_public = directory ? strcmp(directory, CONFIG_ACME_DIRECTORY) == 0
                               : !validate_is_bad(reader, &reader->config->acme.directory);
    for (uint32_t i = 0; i < certificate->acme.domain_count; i++) {
        char *const *name = &certificate->acme.domains[i];
        if (!*name || !(is_address(*name) || (is_public && is_domain(*name) && is_private(*name))))
            continue;
        complain(
            reader, validate_node_of(reader, name, certificate),
            "%s\nuse Weir's local CA: write `local-ca: {domains: [\"%s\"]}` in place of `acme`",
            is_address(*name) ? "this is not a DNS name, and Weir orders no addresses by ACME"
                              : "Let's Encrypt issues no certificate for a private name",
            *name);
        return true;
    }
    return false;
}

static void check_names(struct reader *reader, const struct config_certificate *certificate)
{
    const struct config_acme_order *order = config_order_of(certificate);
    for (uint32_t i = 0; i < order->domain_count; i++) {
        const char *name = order->domains[i];
        if (!name || is_address(name))
            continue;
        const struct tree_node *node = validate_node_of(reader, &order->domains[i], certificate);
        if (!is_domain(name))
            complain(reader, node,
                     "this is not a DNS name\nwrite `example.com` or `*.example.com`, without a "
                     "port, and an internationalized name in its `xn--` form");
        else if (config_is_local_ca(certificate) && name[0] == '*' && !strchr(name + 2, '.'))
            complain(reader, node,
                     "clients refuse a wildcard for a top-level domain\nlist each name, or add a "
                     "label, as in `*.app%s`",
                     name + 1);
    }
}

// Returns true if some listener serves the certificate, but none as its first.
static bool needs_sni(const struct config *config, uint32_t index)
{
    bool is_listed = false;
    for (uint32_t i = 0; i <= config->listener_count; i++) {
        const struct config_listener_tls *tls =
            i < config->listener_count ? &config->listeners[i].tls : &config->log.tls;
        if (tls->certificate_count > 0 && tls->certificates[0] == index)
            return false;
        for (uint32_t j = 1; !is_listed && j < tls->certificate_count; j++)
            is_listed = tls->certificates[j] == index;
    }
    return is_listed;
}

// A client that connects to an address sends no SNI (RFC 6066 section 3).
static void check_addresses(struct reader *reader, uint32_t index)
{
    const struct config_certificate *certificate = &reader->config->certificates[index];
    for (uint32_t i = 0; i < certificate->local_ca.domain_count; i++) {
        char *const *name = &certificate->local_ca.domains[i];
        if (!*name || !is_address(*name))
            continue;
        if (needs_sni(reader->config, index))
            warn(reader, validate_node_of(reader, name, certificate),
                 "clients that connect to an address get a listener's first certificate\n"
                 "list `%s` first",
                 certificate->name);
        return;
    }
}

static void check_order(struct reader *reader, const struct config_certificate *certificate)
{
    const struct config *config = reader->config;
    const struct config_acme_order *order = &certificate->acme;
    const struct tree_node *node = validate_node_of(reader, certificate->name, certificate);
    enum config_acme_challenge types[CONFIG_ACME_CHALLENGES];
    bool has_challenge = config_acme_challenges(config, order, types) > 0;
    if (!config->acme.email && !validate_is_bad(reader, &config->acme.email))
        complain(reader, node,
                 "this certificate needs an ACME account\nadd `acme: {email: ADDRESS}` at the top "
                 "level");
    else if (!has_challenge && order->challenge == CONFIG_ACME_DNS)
        complain(reader, node, "`dns-01` needs a program that sets records\nadd `acme.dns-hook`");
    else if (!has_challenge && config_acme_has_wildcard(order))
        complain(reader, node,
                 "a wildcard needs the challenge `dns-01`\nset `acme.dns-hook`, and leave out "
                 "`challenge`");
    else if (!has_challenge)
        warn(reader, node,
             "this certificate is not ordered, because no listener can answer its challenge\nadd "
             "an HTTP listener on port 80 for `http-01`, or a TLS listener on port 443 for "
             "`tls-alpn-01`");
}

static void check_automatic(struct reader *reader, uint32_t index)
{
    const struct config_certificate *certificate = &reader->config->certificates[index];
    const struct tree_node *node = validate_node_of(reader, certificate->name, certificate);
    bool is_local = config_is_local_ca(certificate);
    check_names(reader, certificate);
    if (is_local && config_is_acme(certificate))
        complain(reader, node,
                 "a certificate cannot have both `acme` and `local-ca`\nmake two certificates, one "
                 "for the public names and one for the private ones");
    else if (certificate->chain || certificate->key)
        complain(reader, node,
                 "a certificate with `%s` cannot have `chain` or `key`\nto serve the files until "
                 "it is issued, list them as a second certificate",
                 is_local ? "local-ca" : "acme");
    else if (is_local)
        check_addresses(reader, index);
    else if (!refuse_private_name(reader, certificate))
        check_order(reader, certificate);
}

static bool has_entry(const struct tree_node *map, const char *key)
{
    const struct tree_node *entry = tree_entry(map, key);
    return entry && !entry->is_null;
}

static void check_files(struct reader *reader, const struct config_certificate *certificate)
{
    char *const *missing = certificate->chain ? &certificate->key : &certificate->chain;
    const struct tree_node *item = validate_section_given(reader, certificate);
    if (!*missing && !validate_is_bad(reader, missing) && !has_entry(item, "acme") &&
        !has_entry(item, "local-ca")) // the reader has reported why it has no domains
        complain(reader, validate_node_of(reader, certificate->name, certificate),
                 "this certificate has no `%s`\nadd `chain:` and `key:`, or `acme: {domains: "
                 "[NAME]}`, or `local-ca: {domains: [NAME]}` for a private name",
                 certificate->chain ? "key" : "chain");
}

// The local CA uses only `storage`.
static void check_account(struct reader *reader, const struct tree_node *section, bool has_orders)
{
    const struct config_acme *acme = &reader->config->acme;
    const struct tree_node *node = validate_node_of(reader, &acme->email, acme);
    bool has_storage =
        validate_given(reader, &acme->storage) && config_uses_local_ca(reader->config);
    if (acme->email && (!strchr(acme->email, '@') || strpbrk(acme->email, " ,:?\n")))
        complain(reader, node, "this is not an email address\nwrite one, as in `ops@example.com`");
    if (acme->directory && strncmp(acme->directory, "https://", strlen("https://")) != 0)
        complain(reader, validate_node_of(reader, &acme->directory, acme),
                 "ACME needs HTTPS\nwrite a URL that starts with `https://`");
    if (!has_orders && !has_storage)
        warn(reader, node,
             "`acme` has no effect, because no certificate uses it\nadd `acme: {domains: [NAME]}` "
             "to a certificate, or remove the section");
    else if (!has_orders && section->count > 1)
        warn(reader, node,
             "the local CA uses only `storage` of this section\nremove its other keys");
    // The right to commit a configuration must not be the right to run any program as root.
    if (acme->dns_hook && (strncmp(acme->dns_hook, "/etc/weir/", strlen("/etc/weir/")) != 0 ||
                           strstr(acme->dns_hook, "/../")))
        complain(reader, validate_node_of(reader, &acme->dns_hook, acme),
                 "the hook is outside /etc/weir/\ninstall it there on each node");
    const struct tree_node *delay = validate_given(reader, &acme->dns_delay_ns);
    if (delay && !acme->dns_hook)
        warn(reader, delay, "`dns-delay` has no effect without `dns-hook`\nremove it");
}

static void check_backend(struct reader *reader, const struct config_backend *backend)
{
    const struct config *config = reader->config;
    const uint32_t *index = &backend->connections.certificate;
    const struct tree_node *node = validate_given(reader, index);
    if (node && *index < config->certificate_count &&
        config_is_automatic(&config->certificates[*index]))
        complain(reader, node,
                 "a certificate with `acme` or `local-ca` cannot be a client certificate\nname one "
                 "with `chain` and `key`");
}

static void validate_acme(struct reader *reader)
{
    const struct config *config = reader->config;
    uint32_t orders = 0;
    uint32_t domains = 0;
    bool uses_acme = false;
    for (uint32_t i = 0; i < config->certificate_count; i++) {
        const struct config_certificate *certificate = &config->certificates[i];
        if (!config_is_automatic(certificate)) {
            check_files(reader, certificate);
            continue;
        }
        check_automatic(reader, i);
        uses_acme |= config_is_acme(certificate);
        domains += config_order_of(certificate)->domain_count;
        if (++orders > CONFIG_ACME_CERTIFICATES_MAX || domains > CONFIG_ACME_ALL_DOMAINS_MAX) {
            complain(reader, validate_node_of(reader, certificate->name, certificate),
                     "`acme` and `local-ca` are limited to %d certificates with %d domains in "
                     "all\nuse wildcards",
                     CONFIG_ACME_CERTIFICATES_MAX, CONFIG_ACME_ALL_DOMAINS_MAX);
            break;
        }
    }
    for (uint32_t i = 0; orders > 0 && i < config->backend_count; i++)
        check_backend(reader, &config->backends[i]);
    const struct tree_node *section = validate_section_given(reader, &config->acme);
    if (section)
        check_account(reader, section, uses_acme);
}

static void visit_files(const struct config_file_walk *walk, const struct config *config)
{
    const struct config_acme *acme = &config->acme;
    if (acme->storage)
        config_offer_file(walk, &acme->storage, acme,
                          (struct config_file){.key = "acme.storage",
                                               .use = CONFIG_FILE_STORAGE,
                                               .is_optional = true});
    struct config_file file = {.key = "acme.ca-file", .is_optional = true, .of_controlplane = true};
    file.dates = CONFIG_DATES_CA;
    config_offer_file(walk, &acme->ca_file, acme, file);
    file.dates = CONFIG_DATES_NONE;
    file.key = "acme.external-account.key-file";
    config_offer_file(walk, &acme->external_account.key_file, acme, file);
    file.key = "acme.dns-hook";
    file.use = CONFIG_FILE_PROGRAM;
    config_offer_file(walk, &acme->dns_hook, acme, file);
}

const struct config_feature config_feature_acme = {
    .validate = validate_acme,
    .visit_files = visit_files,
};
