#include "dataplane/stream/proxy/postgres/messages/startup.h"

#include <stdio.h>
#include <strings.h>

#include "base/bytes/cursor.h"
#include "base/check.h"

#define HEADER_SIZE          8U
#define TLS_HANDSHAKE_RECORD 0x16
#define CANCEL_CODE          80877102U
#define SSL_CODE             80877103U
#define GSS_CODE             80877104U
#define SPACES               " \t\n\v\f\r"
// The server's switches that take an argument.
#define SWITCHES_WITH_ARGUMENT "BCcDdfhkNprStvW-"

const struct postgres_error postgres_bad_negotiation = {
    "08P01", "encryption request is repeated, or followed by unencrypted data"};
static const struct postgres_error bad_length = {"08P01", "invalid length of start-up message"};
static const struct postgres_error bad_layout = {
    "08P01", "invalid start-up message: the parameters are not terminated at its end"};
static const struct postgres_error bad_version = {
    "0A000", "unsupported frontend protocol: only version 3 is supported"};
static const struct postgres_error no_user = {"28000", "no user name in the start-up message"};

// Returns NULL if the string is not terminated.
static const char *take_string(struct cursor *cursor)
{
    size_t left = cursor_left(cursor);
    size_t size = left > 0 ? strnlen((const char *)cursor->at, left) : 0;
    return (const char *)cursor_take(cursor, size + 1);
}

// Returns false after the last parameter, and if the cursor has failed.
static bool next_parameter(struct cursor *cursor, const char **name, const char **value)
{
    *name = take_string(cursor);
    *value = *name && **name ? take_string(cursor) : NULL;
    return *value != NULL;
}

// Returns the last value of a parameter, or an empty string.
static const char *find_parameter(struct span body, const char *wanted)
{
    struct cursor cursor = cursor_of(body);
    const char *found = "";
    for (const char *name, *value; next_parameter(&cursor, &name, &value);) {
        if (strcmp(name, wanted) == 0)
            found = value;
    }
    return found;
}

static void copy_cut(char *out, size_t size, const char *text)
{
    size_t length = strnlen(text, size - 1);
    memcpy(out, text, length);
    out[length] = '\0';
}

// Takes the next word of `options`, in which a backslash escapes any character. `word` has space
// for all of `options`. Returns false at the end.
static bool next_word(const char **options, char *word)
{
    const char *at = *options + strspn(*options, SPACES);
    bool found = *at != '\0';
    for (; *at && !strchr(SPACES, *at); at++) {
        if (*at == '\\' && *++at == '\0')
            break;
        *word++ = *at;
    }
    *word = '\0';
    *options = at;
    return found;
}

// Copies the value of `NAME=VALUE` if the name is the wanted one. A dash in it is an underscore.
static void take_assignment(char *text, const char *wanted, char *value)
{
    char *equals = strchr(text, '=');
    if (!equals)
        return;
    *equals = '\0';
    for (char *dash = text; (dash = strchr(dash, '-')) != NULL;)
        *dash = '_';
    if (strcasecmp(text, wanted) == 0)
        copy_cut(value, POSTGRES_VALUE_SIZE, equals + 1);
}

// Understands `-c NAME=VALUE`, `-cNAME=VALUE` and `--NAME=VALUE`, by the rules of getopt().
static void search_options(const char *options, const char *wanted, char *value)
{
    char word[POSTGRES_STARTUP_MAX];
    while (next_word(&options, word)) {
        if (word[0] != '-')
            continue;
        char *argument = word + 1 + strcspn(word + 1, SWITCHES_WITH_ARGUMENT);
        char letter = *argument;
        if (letter == '\0')
            continue;
        if (*++argument == '\0') {
            next_word(&options, word);
            argument = word;
        }
        if (letter == 'c' || letter == '-')
            take_assignment(argument, wanted, value);
    }
}

// The server applies `options` first, so a parameter overrides it.
void postgres_startup_setting(const struct postgres_startup *startup, const char *name,
                              char value[static POSTGRES_VALUE_SIZE])
{
    CHECK(startup->body.size < POSTGRES_STARTUP_MAX);
    value[0] = '\0';
    search_options(find_parameter(startup->body, "options"), name, value);
    struct cursor cursor = cursor_of(startup->body);
    for (const char *key, *text; next_parameter(&cursor, &key, &text);) {
        if (strcasecmp(key, name) == 0)
            copy_cut(value, POSTGRES_VALUE_SIZE, text);
    }
}

// The server accepts any unique prefix of a Boolean word.
static bool is_true(const char *value)
{
    size_t size = strlen(value);
    return size > 0 && (strncasecmp(value, "true", size) == 0 || strcmp(value, "1") == 0 ||
                        strncasecmp(value, "yes", size) == 0 || strcasecmp(value, "on") == 0);
}

static enum postgres_message invalid(struct postgres_startup *startup,
                                     const struct postgres_error *error)
{
    startup->error = error;
    return POSTGRES_INVALID;
}

static enum postgres_message read_parameters(struct postgres_startup *startup)
{
    struct cursor cursor = cursor_of(startup->body);
    for (const char *name, *value; next_parameter(&cursor, &name, &value);)
        continue;
    if (!cursor_ok(&cursor) || cursor_left(&cursor) > 0)
        return invalid(startup, &bad_layout);
    struct postgres_names *names = &startup->names;
    const char *user = find_parameter(startup->body, "user");
    const char *database = find_parameter(startup->body, "database");
    if (!user[0])
        return invalid(startup, &no_user);
    copy_cut(names->user, sizeof(names->user), user);
    copy_cut(names->database, sizeof(names->database), database[0] ? database : user);
    char value[POSTGRES_VALUE_SIZE];
    postgres_startup_setting(startup, "application_name", value);
    copy_cut(names->application, sizeof(names->application), value);
    postgres_startup_setting(startup, "default_transaction_read_only", value);
    startup->is_read_only = is_true(value);
    return POSTGRES_STARTUP;
}

enum postgres_message postgres_startup_read(struct span bytes, struct postgres_startup *startup)
{
    *startup = (struct postgres_startup){.size = 0};
    if (bytes.size > 0 && bytes.data[0] == TLS_HANDSHAKE_RECORD)
        return POSTGRES_TLS_HANDSHAKE;
    struct cursor cursor = cursor_of(bytes);
    uint32_t size = cursor_be32(&cursor);
    if (!cursor_ok(&cursor))
        return POSTGRES_MORE;
    if (size < HEADER_SIZE || size > POSTGRES_STARTUP_MAX)
        return invalid(startup, &bad_length);
    uint32_t code = cursor_be32(&cursor);
    const uint8_t *body = cursor_take(&cursor, size - HEADER_SIZE);
    if (!cursor_ok(&cursor))
        return POSTGRES_MORE;
    startup->size = size;
    startup->body = span_of(body, size - HEADER_SIZE);
    if (code == CANCEL_CODE)
        return startup->body.size > 4 && startup->body.size <= POSTGRES_KEY_MAX
                   ? POSTGRES_CANCEL
                   : invalid(startup, &bad_length);
    if (code != SSL_CODE && code != GSS_CODE)
        return code >> 16 == 3 ? read_parameters(startup) : invalid(startup, &bad_version);
    if (size != HEADER_SIZE)
        return invalid(startup, &bad_length);
    return code == SSL_CODE ? POSTGRES_SSL_REQUEST : POSTGRES_GSS_REQUEST;
}

uint32_t postgres_error_write(const struct postgres_error *error,
                              uint8_t out[static POSTGRES_ERROR_SIZE])
{
    // snprintf()'s own terminator ends the list of fields.
    int size =
        snprintf((char *)out + 5, POSTGRES_ERROR_SIZE - 5, "SFATAL%cVFATAL%cC%.5s%cMweir: %.200s%c",
                 0, 0, error->code, 0, error->message, 0);
    CHECK(size > 0 && (size_t)size < POSTGRES_ERROR_SIZE - 5);
    out[0] = 'E';
    store_be32(out + 1, 4 + (uint32_t)size + 1);
    return 5 + (uint32_t)size + 1;
}
