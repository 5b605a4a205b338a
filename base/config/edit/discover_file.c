// Reads the server list that `discover.file` names.
#include <ctype.h>
#include <stdlib.h>

#include "base/bytes/list_reader.h"
#include "base/bytes/span_text.h"
#include "base/config/schema/schema_table_priv.h"
#include "base/config/validate/validate_priv.h"
#include "base/config/value_priv.h"
#include "base/containers/array.h"

enum {
    FIELD_ADDRESS,
    FIELD_PORT,
    FIELD_WEIGHT,
    FIELD_PRIORITY,
    FIELDS
};

static const struct schema_field fields[FIELDS] = {
    [FIELD_ADDRESS] = {.key = "address",
                       .type = SCHEMA_ENDPOINT,
                       .size = sizeof(struct config_endpoint)},
    [FIELD_PORT] =
        {.key = "port", .type = SCHEMA_COUNT, AT(config_found, port), .least = 1, .most = 65535},
    [FIELD_WEIGHT] = {.key = "weight",
                      .type = SCHEMA_COUNT,
                      AT(config_found, weight),
                      .most = 65535},
    [FIELD_PRIORITY] = {.key = "priority",
                        .type = SCHEMA_COUNT,
                        AT(config_found, priority),
                        .most = CONFIG_PRIORITY_MAX},
};

static const struct schema_record record = {
    .name = "server", .path = "the file", RECORD(config_found, fields)};

struct server_list {
    struct reader reader;
    struct config_listed *items;
    uint32_t count;
    uint32_t capacity;
    bool out_of_memory;
};

static bool parse(struct reader *reader, const struct schema_field *field,
                  const struct tree_node *node, void *value)
{
    struct value_fault fault;
    if (!expect_kind(reader, node, TREE_TEXT, field->key))
        return false;
    if (value_parse(field, node->text, reader->scratch, value, &fault))
        return true;
    complain(reader, node, "%s\n%s", fault.message, fault.remedy);
    return false;
}

// A name whose last label is a number is a mistyped address (RFC 3696 section 2).
static bool is_host_name(const char *text)
{
    const char *dot = strrchr(text, '.');
    const char *label = dot && dot[1] ? dot + 1 : text;
    return text[0] && !strchr("-.", text[0]) && !text[strspn(text, PLAIN_CHARACTERS)] &&
           label[strspn(label, "0123456789.")];
}

// Accepts an IP address or a host name, with or without a port.
static bool read_address(struct reader *reader, const struct tree_node *node,
                         struct config_endpoint *endpoint)
{
    if (!expect_kind(reader, node, TREE_TEXT, "address"))
        return false;
    if (ip_parse(node->text, &endpoint->address) == ERROR_NONE)
        return true;
    if (!strchr(node->text, ':'))
        endpoint->host = arena_copy(reader->scratch, node->text, strlen(node->text));
    else if (!parse(reader, &fields[FIELD_ADDRESS], node, endpoint))
        return false;
    if (!endpoint->path && (!endpoint->host || is_host_name(endpoint->host)))
        return true;
    complain(reader, node,
             "not an IP address or host name\nwrite it like 192.0.2.1:80, [2001:db8::1]:80 or "
             "app.example.com:80; the port is optional");
    return false;
}

static void append(struct server_list *list, const struct tree_node *node,
                   struct config_found found, const struct config_endpoint *endpoint)
{
    if (list->count == CONFIG_MEMBERS_MAX) {
        complain(&list->reader, node, "too many servers\nlist at most %u", CONFIG_MEMBERS_MAX);
        return;
    }
    if (!array_grow(&list->items, list->count, &list->capacity, sizeof(*list->items))) {
        list->out_of_memory = true;
        return;
    }
    char *host = endpoint->host ? strdup(endpoint->host) : NULL;
    list->out_of_memory |= endpoint->host && !host;
    found.address = endpoint->address;
    found.port = endpoint->port ? endpoint->port : found.port;
    list->items[list->count++] = (struct config_listed){.found = found, .host = host};
}

static void read_map(struct server_list *list, const struct tree_node *node)
{
    struct reader *reader = &list->reader;
    const struct tree_node *seen[FIELDS] = {NULL};
    struct config_found found = {.weight = 1};
    struct config_endpoint endpoint = {.host = NULL};
    see_fields(reader, &record, node, seen);
    for (int i = FIELD_PORT; i < FIELDS; i++) {
        if (seen[i])
            parse(reader, &fields[i], seen[i], (uint8_t *)&found + fields[i].offset);
    }
    if (!seen[FIELD_ADDRESS])
        complain(reader, node, "the server has no `address`\nadd `address:` to it");
    else if (!read_address(reader, seen[FIELD_ADDRESS], &endpoint))
        return;
    else if (endpoint.port && found.port && endpoint.port != found.port)
        complain(reader, seen[FIELD_ADDRESS],
                 "the port in the address differs from `port`\nremove one of them");
    else
        append(list, node, found, &endpoint);
}

static void read_item(struct server_list *list, const struct tree_node *node)
{
    struct config_endpoint endpoint = {.host = NULL};
    if (node->kind == TREE_MAP)
        read_map(list, node);
    else if (read_address(&list->reader, node, &endpoint))
        append(list, node, (struct config_found){.weight = 1}, &endpoint);
}

static void read_lines(struct server_list *list, struct span text)
{
    struct list_reader lines = {.rest = text};
    for (struct span line; list_reader_next(&lines, &line);) {
        line = span_cut(&line, '#');
        for (lines.fault = list_clean_field(&line); !lines.fault && line.size > 0;) {
            const struct span word = span_cut(&line, ' ');
            const char *copy = arena_copy(list->reader.scratch, (const char *)word.data, word.size);
            read_item(list, &(struct tree_node){
                                .kind = TREE_TEXT, .line = lines.line, .column = 1, .text = copy});
            line = list_trim(line);
        }
    }
    if (lines.fault)
        problems_add(list->reader.problems, lines.line, 1, NULL,
                     "%s\nwrite one address on each line", lines.fault);
}

// Returns true if the file starts with an address, and not with the syntax of YAML.
static bool is_plain(struct span text)
{
    struct span line;
    if (!list_reader_next(&(struct list_reader){.rest = text}, &line))
        return false;
    line = span_cut(&line, '#');
    list_clean_field(&line);
    return line.size > 0 && isalnum(line.data[0]) && !span_has_text(line, ": ") &&
           line.data[line.size - 1] != ':';
}

enum error config_read_listed(struct span text, struct config_listed **listed, uint32_t *count,
                              struct config_problems *problems)
{
    struct arena scratch = {.newest = NULL};
    struct server_list list = {.reader = {.model = &scratch,
                                          .scratch = &scratch,
                                          .problems = problems,
                                          .places = {.arena = &scratch}}};
    *problems = (struct config_problems){.items = NULL};
    const bool plain = is_plain(text);
    const struct tree_node *root = plain ? NULL : tree_read(text, &scratch, problems);
    if (plain || (root && root->kind == TREE_TEXT)) {
        read_lines(&list, plain ? text : span_of_string(root->text));
    } else if (root && expect_kind(&list.reader, root, TREE_LIST, "the file")) {
        for (const struct tree_node *item = root->first; item; item = item->next)
            read_item(&list, item);
    }
    arena_fini(&scratch);
    problems_sort(problems);
    if (problems->count > 0 || list.out_of_memory) {
        config_listed_free(list.items, list.count);
        return problems->count > 0 ? ERROR_INVALID : ERROR_NO_MEMORY;
    }
    *listed = list.items;
    *count = list.count;
    return ERROR_NONE;
}

void config_listed_free(struct config_listed *listed, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++)
        free(listed[i].host);
    free(listed);
}
