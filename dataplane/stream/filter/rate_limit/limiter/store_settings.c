// Reads the files that the store's settings name.
#include <errno.h>
#include <stdlib.h>

#include "base/os/monitor_client.h"
#include "dataplane/stream/filter/rate_limit/limiter/store_priv.h"

// Returns why the file cannot be used, or NULL. The reason never quotes the file.
static const char *read_password(const char *path, char password[static STORE_PASSWORD_MAX + 2])
{
    FILE *file = fopen(privileged_path(path), "re");
    if (!file)
        return strerror(errno);
    size_t size = fread(password, 1, STORE_PASSWORD_MAX + 1, file);
    int error = ferror(file) ? errno : 0;
    fclose(file);
    if (error)
        return strerror(error);
    password[size] = '\0';
    size = strcspn(password, "\r\n");
    password[size] = '\0';
    if (size > STORE_PASSWORD_MAX)
        return "the password is longer than 2048 bytes";
    return size == 0 ? "its first line is empty" : NULL;
}

enum error store_settings_init(struct store_settings *settings,
                               const struct config_limit_store *config, char *errbuf)
{
    *settings = (struct store_settings){.config = config};
    if (config->password_file) {
        settings->password = malloc(STORE_PASSWORD_MAX + 2);
        if (!settings->password)
            return ERROR_NO_MEMORY;
        const char *fault = read_password(config->password_file, settings->password);
        if (fault)
            return error_explain(errbuf, ERRBUF_SIZE, ERROR_INVALID,
                                 "rate-limit-store: cannot use the password file %s: %s",
                                 config->password_file, fault);
    }
    if (config->tls == CONFIG_OFF)
        return ERROR_NONE;
    const struct tls_client_options options = {.ca_file = config->ca_file,
                                               .identity = config->certificate_file};
    return tls_context_create_client(&options, &settings->tls, errbuf);
}

void store_settings_fini(struct store_settings *settings)
{
    if (settings->password)
        explicit_bzero(settings->password, STORE_PASSWORD_MAX + 2);
    free(settings->password);
    tls_context_release(settings->tls);
}

static void complain_of_file(struct reader *reader, const struct config_limit_store *store,
                             char *const *path, const char *fault, const char *remedy)
{
    if (!fault)
        return;
    error_buffer message;
    snprintf(message, sizeof(message), "cannot use this file: %s", fault);
    config_complain(reader, path, store, message, remedy);
}

void limit_sync_validate(const struct config *config, struct reader *reader)
{
    const struct config_limit_store *store = &config->rate_limit_store;
    if (store->password_file) {
        char password[STORE_PASSWORD_MAX + 2];
        complain_of_file(reader, store, &store->password_file,
                         read_password(store->password_file, password),
                         "use a file that Weir can read, with the password on its first line");
        explicit_bzero(password, sizeof(password));
    }
    if (store->tls == CONFIG_ON && store->ca_file)
        complain_of_file(reader, store, &store->ca_file, tls_ca_file_fault(store->ca_file),
                         "use a PEM file of CA certificates");
    if (store->tls == CONFIG_ON && store->certificate_file) {
        struct tls_fault fault = {0};
        struct tls_certificate *certificate =
            tls_certificate_load(store->certificate_file, store->certificate_file, &fault);
        complain_of_file(reader, store, &store->certificate_file, certificate ? NULL : fault.reason,
                         "use a PEM file with the certificate and its key, without a passphrase");
        tls_certificate_release(certificate);
    }
}

const char *limit_sync_address(const struct config_limit_store *store,
                               char out[static LIMIT_SYNC_ADDRESS_SIZE])
{
    const struct config_endpoint *address = &store->address;
    if (address->path)
        snprintf(out, LIMIT_SYNC_ADDRESS_SIZE, "%s", address->path);
    else if (address->host)
        snprintf(out, LIMIT_SYNC_ADDRESS_SIZE, "%s:%u", address->host, address->port);
    else
        ip_port_format(&address->address, address->port, out);
    return out;
}
