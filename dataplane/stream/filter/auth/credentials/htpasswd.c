#include "dataplane/stream/filter/auth/credentials/htpasswd.h"

#include <stdlib.h>

#include "base/bytes/base64.h"
#include "base/bytes/list_reader.h"
#include "base/bytes/span_text.h"
#include "base/containers/array.h"

// Returns the cause of a fault, or NULL.
static const char *parse_user(struct span line, struct htpasswd_user *user)
{
    user->name = span_cut(&line, ':');
    user->hash = span_cut(&line, ':');
    const char *fault = list_clean_field(&user->name);
    if (fault || (fault = list_clean_field(&user->hash)))
        return fault;
    if (user->name.size == 0 || user->hash.size == 0)
        return "expected name:hash, as htpasswd writes it";
    if (user->name.size > HTPASSWD_NAME_MAX)
        return "the user name is longer than 255 bytes";
    return password_hash_fault(user->hash);
}

static int compare_users(const void *left, const void *right)
{
    const struct htpasswd_user *a = left, *b = right;
    if (a->name_digest != b->name_digest)
        return a->name_digest < b->name_digest ? -1 : 1;
    return (a->line > b->line) - (a->line < b->line);
}

static enum error parse_lines(struct span text, struct htpasswd *file, struct htpasswd_fault *fault)
{
    uint32_t capacity = 0;
    struct list_reader reader = {.rest = text};
    for (struct span line; list_reader_next(&reader, &line);) {
        struct htpasswd_user user = {.line = reader.line};
        *fault = (struct htpasswd_fault){.line = reader.line, .cause = parse_user(line, &user)};
        if (fault->cause)
            return ERROR_INVALID;
        user.name_digest = siphash13(file->secret, user.name.data, user.name.size);
        user.hash_digest = siphash13(file->secret, user.hash.data, user.hash.size);
        if (!array_grow(&file->users, file->count, &capacity, sizeof(user)))
            return ERROR_NO_MEMORY;
        file->users[file->count++] = user;
    }
    *fault = (struct htpasswd_fault){.line = reader.line, .cause = reader.fault};
    return reader.fault ? ERROR_INVALID : ERROR_NONE;
}

enum error htpasswd_parse(struct span text, struct siphash_key secret, struct htpasswd *file,
                          struct htpasswd_fault *fault)
{
    *file = (struct htpasswd){.secret = secret};
    enum error error = parse_lines(text, file, fault);
    if (!error && file->count > 1)
        qsort(file->users, file->count, sizeof(*file->users), compare_users);
    for (size_t i = 1; !error && i < file->count; i++) {
        if (span_equal(file->users[i - 1].name, file->users[i].name)) {
            *fault = (struct htpasswd_fault){
                .line = file->users[i].line,
                .cause = "an earlier line has the same user name; remove one of the two"};
            error = ERROR_INVALID;
        }
    }
    if (error)
        htpasswd_fini(file);
    return error;
}

void htpasswd_fini(struct htpasswd *file)
{
    free(file->users);
    *file = (struct htpasswd){.users = NULL};
}

// The users form a ring, as in consistent hashing.
const struct htpasswd_user *htpasswd_find(const struct htpasswd *file, struct span name,
                                          bool *is_known)
{
    uint64_t digest = siphash13(file->secret, name.data, name.size);
    size_t low = 0, high = file->count;
    while (low < high) {
        size_t middle = low + ((high - low) / 2);
        if (file->users[middle].name_digest < digest)
            low = middle + 1;
        else
            high = middle;
    }
    for (size_t i = low; i < file->count && file->users[i].name_digest == digest; i++) {
        *is_known = span_equal(file->users[i].name, name);
        if (*is_known)
            return &file->users[i];
    }
    *is_known = false;
    return file->count > 0 ? &file->users[low % file->count] : NULL;
}

bool basic_credentials_decode(struct span token, struct basic_credentials *credentials)
{
    for (int i = 0; i < 2 && token.size > 0 && token.data[token.size - 1] == '='; i++)
        token.size--;
    char *text = credentials->text;
    size_t size;
    if (!base64_decode(token, BASE64_STANDARD, (uint8_t *)text, sizeof(credentials->text) - 1,
                       &size))
        return false;
    text[size] = '\0';
    // A zero byte would cut the password short for libcrypt.
    const char *colon = strchr(text, ':');
    if (!colon || strlen(text) != size)
        return false;
    credentials->size = size;
    credentials->name_size = (size_t)(colon - text);
    return credentials->name_size <= HTPASSWD_NAME_MAX &&
           size - credentials->name_size - 1 <= PASSWORD_MAX;
}
