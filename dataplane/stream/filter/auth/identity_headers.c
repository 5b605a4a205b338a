// Removes from every request the headers in which Weir tells servers who the client is. A server
// believes them on all its paths, so they are also removed on routes without authentication.
#include <stdlib.h>

#include "base/config/template/template.h"
#include "dataplane/stream/filter/auth/method.h"

struct names {
    uint64_t sizes; // a bit for the size of each name, modulo 64
    uint32_t count;
    struct span *items; // owned; the names are borrowed from the configuration
};

static bool wants_listener(const struct config *config, const struct config_listener *listener)
{
    return config->authentication_count > 0;
}

static bool contains(const struct names *names, struct span name)
{
    if (!(names->sizes >> (name.size % 64) & 1))
        return false;
    for (uint32_t i = 0; i < names->count; i++) {
        if (http_same_variable(names->items[i], name))
            return true;
    }
    return false;
}

// A standard header such as Authorization means something else on other routes, so it stays.
static bool add(struct names *names, const char *text)
{
    struct span name = span_of_string(text);
    if (http_field_id(name) != HTTP_OTHER || contains(names, name))
        return true;
    struct span *items = realloc(names->items, (names->count + 1) * sizeof(*items));
    if (!items)
        return false;
    names->items = items;
    items[names->count++] = name;
    names->sizes |= 1ULL << (name.size % 64);
    return true;
}

static bool add_edits(struct names *names, const struct config_edit *edits, uint32_t count)
{
    bool added = true;
    for (uint32_t i = 0; added && i < count; i++) {
        if (template_variables(edits[i].inputs) & VARIABLES_OF_IDENTITY)
            added = add(names, edits[i].name);
    }
    return added;
}

static enum error create_shared(const struct config *config, void **shared, char *errbuf)
{
    if (config->authentication_count == 0)
        return ERROR_NONE;
    struct names *names = *shared = calloc(1, sizeof(*names));
    bool added = names && add(names, USER_HEADER);
    for (uint32_t i = 0; added && i < config->authentication_count; i++) {
        const struct config_authentication *entry = &config->authentications[i];
        const char *const *copied = NULL;
        uint32_t count = entry->method == CONFIG_AUTH_FORWARD
                             ? auth_forward_headers(&entry->forward, &copied)
                             : 0;
        for (uint32_t j = 0; added && j < count; j++)
            added = add(names, copied[j]);
    }
    for (uint32_t i = 0; added && i < config->listener_count; i++)
        added = add_edits(names, config->listeners[i].request_edits,
                          config->listeners[i].request_edit_count);
    for (uint32_t i = 0; added && i < config->http_route_count; i++)
        added = add_edits(names, config->http_routes[i].request_edits,
                          config->http_routes[i].request_edit_count);
    return added ? ERROR_NONE : ERROR_NO_MEMORY;
}

static void destroy_shared(void *shared)
{
    free(((struct names *)shared)->items);
    free(shared);
}

// The fields leave the message itself, so that variables, rate limits and the cache miss them too.
static enum filter_verdict request_headers(struct http_stream *stream, void *state)
{
    const struct names *names = stream->env->shared[FILTER_INDEX_identity_headers];
    struct http_message *request = &stream->request;
    uint16_t kept = 0;
    for (uint32_t i = 0; i < request->field_count; i++) {
        const struct http_field field = request->fields[i];
        if (field.id != HTTP_OTHER || !contains(names, http_name(request, &field)))
            request->fields[kept++] = field;
    }
    request->field_count = kept;
    return FILTER_CONTINUE;
}

const struct filter filter_identity_headers = {
    .create_shared = create_shared,
    .destroy_shared = destroy_shared,
    .wants_listener = wants_listener,
    .request_headers = request_headers,
};
