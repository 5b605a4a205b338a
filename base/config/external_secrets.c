// Secrets written as `!env NAME` or `!file PATH`. The text keeps the reference, and only the model
// gets the value. value_format() writes the reference, so no printout or diff has the value.
#include "base/config/external_secrets.h"

#include <ctype.h>
#include <search.h>
#include <stdlib.h>

#include "base/bytes/span_text.h"
#include "base/bytes/text.h"
#include "base/check.h"
#include "base/config/edit/secrets.h"
#include "base/config/origins_priv.h"
#include "base/config/problems_priv.h"
#include "base/config/value_priv.h"

#define WORD_SIZE_MIN 3

static int compare_keys(const void *left, const void *right)
{
    const struct external_secret *a = left, *b = right;
    return ((uintptr_t)a->key > (uintptr_t)b->key) - ((uintptr_t)a->key < (uintptr_t)b->key);
}

// A text keeps its address when a route inherits a copy of the record.
static const void *key_of(const struct schema_field *field, const void *at)
{
    return field->type == SCHEMA_TEXT ? *(const char *const *)at : at;
}

const char *external_secret_name(const struct tree_node *node)
{
    // An absolute path may have spaces, so it extends from the last word that starts with a slash.
    // After a prefix such as "GET /", a last word without a slash is a relative path by itself.
    const char *space = node->tag ? strrchr(node->text, ' ') : NULL;
    bool may_have_spaces = space && strcmp(node->tag, CONFIG_TAG_FILE) == 0 &&
                           (node->text[0] == '/' || strchr(space, '/'));
    for (size_t i = may_have_spaces ? strlen(node->text) : 0; i-- > 0;) {
        if (node->text[i] == '/' && (i == 0 || node->text[i - 1] == ' '))
            return node->text + i;
    }
    return space ? space + 1 : node->text;
}

const char *external_secret_prefix(struct arena *arena, const struct tree_node *node,
                                   const char *value)
{
    size_t size = (size_t)(external_secret_name(node) - node->text);
    char *whole = arena_take(arena, size + strlen(value) + 1);
    stpcpy(mempcpy(whole, node->text, size), value);
    return whole;
}

static bool check_reference(struct reader *reader, const struct schema_field *field,
                            const struct tree_node *node, char **name, struct value_fault *fault)
{
    static const struct schema_field word = {.type = SCHEMA_DEVICE, .most = 255};
    static const struct schema_field path = {.type = SCHEMA_PATH, .most = 255};
    if (!field->secret)
        return value_fail(fault, "this key is not a secret", "write the value itself");
    const char *text = external_secret_name(node);
    if (strcmp(node->tag, CONFIG_TAG_FILE) == 0)
        return text[0] == '/' ? value_parse(&path, text, reader->model, (void *)name, fault)
                              : value_fail(fault, "invalid path", "start it with /");
    return (string_starts_with(text, CONFIG_SECRET_PREFIX) &&
            value_parse(&word, text, reader->model, (void *)name, fault)) ||
           value_fail(fault, "invalid name",
                      "start it with %s, and use at most 255 ASCII characters and no spaces",
                      CONFIG_SECRET_PREFIX);
}

// Returns false with a fault. Editors and `echo` add a byte order mark or a line end.
static bool read_secret(struct reader *reader, struct external_secret *secret,
                        struct value_fault *fault)
{
    error_buffer errbuf = "";
    size_t size = 0;
    const char *given = json_string_value(json_object_get(reader->health_secrets, secret->name));
    secret->value = given ? arena_copy(reader->model, given, strlen(given)) : "";
    char *text = reader->read_secret
                     ? reader->read_secret(secret->name, reader->is_limited, &size, errbuf)
                     : NULL;
    if (!text)
        return !errbuf[0] || value_fail(fault, "cannot read the secret", "%s", errbuf);
    struct span value = span_without_bom(span_of(text, size));
    while (value.size > 0 &&
           (value.data[value.size - 1] == '\n' || value.data[value.size - 1] == '\r'))
        value.size--;
    secret->value = arena_copy(reader->model, (const char *)value.data, value.size);
    free(text);
    if (strlen(secret->value) != value.size)
        return value_fail(fault, "the secret is not text", "save it as UTF-8");
    return strspn(secret->value, " \t\r\n") < value.size ||
           value_fail(fault, "the secret is empty", "give it a value");
}

bool external_secret_parse(struct reader *reader, const struct schema_field *field,
                           const struct tree_node *node, void *at)
{
    struct config_origins *origins = reader->config->origins;
    struct external_secret *secret = arena_take(reader->model, sizeof(*secret));
    *secret = (struct external_secret){.at = at, .tag = node->tag, .next = origins->secrets};
    struct value_fault fault;
    const char *stand_in = field->type == SCHEMA_TEXT ? "/" CONFIG_MASK : "1";
    if (!check_reference(reader, field, node, &secret->name, &fault) ||
        !read_secret(reader, secret, &fault) ||
        !value_parse(field,
                     secret->value[0] ? external_secret_prefix(reader->scratch, node, secret->value)
                                      : stand_in,
                     reader->model, at, &fault)) {
        problems_add(reader->problems, node->line, node->column, NULL, "%s %s: %s\n%s", node->tag,
                     secret->name ? secret->name : "...", fault.message, fault.remedy);
        return false;
    }
    secret->text = arena_copy(reader->model, node->text, strlen(node->text));
    secret->key = key_of(field, at);
    CHECK(tsearch(secret, &origins->secrets_by_key, compare_keys));
    origins->secrets = secret;
    reader->has_unread_secrets |= !secret->value[0];
    return secret->value[0] != '\0';
}

const struct external_secret *external_secret_find(const struct config *config,
                                                   const struct schema_field *field, const void *at)
{
    if (!field->secret || !config || !config->origins)
        return NULL;
    void *const *found = (void *const *)tfind(&(struct external_secret){.key = key_of(field, at)},
                                              &config->origins->secrets_by_key, compare_keys);
    return found ? *found : NULL;
}

void external_secrets_fini(struct config_origins *origins)
{
    for (const struct external_secret *it = origins->secrets; it; it = it->next)
        tdelete(it, &origins->secrets_by_key, compare_keys);
}

bool config_same_source(const struct config *a, const struct config *b)
{
    const struct external_secret *one = a->origins->secrets, *other = b->origins->secrets;
    for (; one && other && strcmp(one->value, other->value) == 0; one = one->next)
        other = other->next;
    return !one && !other && span_equal(config_source(a), config_source(b));
}

bool config_reveals_secret(const struct config *config, const char *text, const char *known)
{
    for (const struct external_secret *it = config->origins->secrets; it; it = it->next) {
        for (const char *word = it->value; *word;) {
            size_t size = 0;
            while (isalnum((uint8_t)word[size]))
                size++;
            if (size >= WORD_SIZE_MIN && memmem(text, strlen(text), word, size) &&
                !memmem(known, strlen(known), word, size))
                return true;
            word += size > 0 ? size : 1;
        }
    }
    return false;
}

json_t *config_health_secrets(const struct config *config)
{
    json_t *secrets = json_object();
    for (const struct external_secret *it = config->origins->secrets; it; it = it->next) {
        if (it->is_of_health)
            json_object_set_new(secrets, it->name, json_string(it->value));
    }
    return secrets;
}
