// The secret that authenticates the datagrams of flow synchronization.
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/os/file.h"
#include "dataplane/daemon/daemon.h"

#define SECRET_MIN      16U
#define SECRET_MAX      1024U
#define SECRET_FILE_MAX 65536U
#define REMEDY          "create it with `openssl rand -hex 32`, and copy it to every node"

// Returns what is wrong with the file, or NULL.
static const char *derive(const char *path, struct siphash_key *key)
{
    size_t size;
    char *text = file_read_input(path, SECRET_FILE_MAX, &size);
    if (!text)
        return strerror(errno);
    const size_t length = strcspn(text, "\r\n");
    *key = (struct siphash_key){siphash24((struct siphash_key){1, 0}, text, length),
                                siphash24((struct siphash_key){2, 0}, text, length)};
    explicit_bzero(text, size);
    free(text);
    return length < SECRET_MIN || length > SECRET_MAX
               ? "its first line must have 16 to 1024 characters"
               : NULL;
}

enum error sync_secret_read(const struct config *config, struct siphash_key *key, char *why)
{
    const char *path = config->flow_sync.secret_file;
    const char *fault = path ? derive(path, key) : NULL;
    return fault
               ? error_explain(why, ERRBUF_SIZE, ERROR_INVALID,
                               "flow-sync: cannot use the secret file %s: %s; " REMEDY, path, fault)
               : ERROR_NONE;
}

void sync_secret_judge(const struct config *config, struct reader *reader)
{
    const struct config_flow_sync *sync = &config->flow_sync;
    struct siphash_key key;
    const char *fault = sync->secret_file ? derive(sync->secret_file, &key) : NULL;
    if (!fault)
        return;
    error_buffer message;
    (void)snprintf(message, sizeof(message), "cannot use this file: %s", fault);
    config_complain(reader, &sync->secret_file, sync, message, REMEDY);
}
