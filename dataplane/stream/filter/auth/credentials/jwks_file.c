// The file SOCKET.jwks-ID with the last key set of a source. ID is the SHA-256 of the source's
// identity. The file has ID on its first line, and then the issuer's response. Others may be able
// to rename files in the directory, and the line keeps one issuer's keys from standing in for
// another's.
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/keys/digest.h"
#include "base/os/state_store.h"
#include "dataplane/stream/filter/auth/credentials/jwks_source_priv.h"

struct jwks_file {
    char path[PATH_MAX];
    char first_line[DIGEST_TEXT_SIZE]; // not terminated
};

static void name_file(struct jwks_file *file, const struct jwks_source *source,
                      const char *socket_path)
{
    const struct digest id = digest_of(source->entry.key);
    (void)snprintf(file->path, sizeof(file->path), "%s.jwks-%s", socket_path,
                   digest_format(&id, file->first_line));
    file->first_line[DIGEST_TEXT_SIZE - 1] = '\n';
}

void jwks_file_store(const struct jwks_source *source, const char *socket_path, struct span body)
{
    struct jwks_file file;
    name_file(&file, source, socket_path);
    size_t size = sizeof(file.first_line) + body.size;
    char *text = malloc(size);
    if (text)
        memcpy(mempcpy(text, file.first_line, sizeof(file.first_line)), body.data, body.size);
    // An older file must not stay, because it may have a key that the issuer has withdrawn.
    state_store_write(file.path, STATE_SECRET, span_of(text, text ? size : 0));
    free(text);
    state_store_flush(file.path);
}

void jwks_file_remove(const struct jwks_source *source, const char *socket_path)
{
    struct jwks_file file;
    name_file(&file, source, socket_path);
    state_store_write(file.path, STATE_SECRET, span_of(NULL, 0));
}

struct jwk_set *jwks_file_load(const struct jwks_source *source, const char *socket_path)
{
    struct jwks_file file;
    name_file(&file, source, socket_path);
    size_t size, at = sizeof(file.first_line);
    char *text = state_store_read(file.path, STATE_SECRET, &size);
    if (!text)
        return NULL;
    struct jwk_fault fault;
    struct jwk_set *keys = NULL;
    if (size >= at && memcmp(text, file.first_line, at) == 0)
        keys = jwk_set_parse(span_of(text + at, size - at), JWK_FORMAT_PUBLISHED_JWKS,
                             source->algorithm, &fault);
    free(text);
    errno = EBADMSG;
    return keys;
}
