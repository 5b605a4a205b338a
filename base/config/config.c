#include "base/config/config.h"

#include <errno.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/check.h"
#include "base/config/edit/discover.h"
#include "base/config/edit/secrets_priv.h"
#include "base/config/problems_priv.h"
#include "base/config/read_priv.h"
#include "base/config/schema/schema_priv.h"
#include "base/config/validate/validate_priv.h"
#include "base/monitor_client.h"
#include "base/text.h"

// A configuration and the memory of all it points to.
struct owned_config {
    struct config config; // first: what others hold
    struct arena arena;
    struct span source; // in the arena
    struct config_problems warnings;
    _Atomic uint32_t owners;
};

const char *config_forward_text(enum config_forward forward)
{
    return schema_words_forward[forward];
}

const char *config_balancer_text(enum config_balancer balancer)
{
    return schema_words_balancer[balancer];
}

const char *config_bond_text(enum config_bond_mode mode)
{
    return schema_words_bond[mode];
}

const char *config_stream_balancer_text(enum config_stream_balancer balancer)
{
    return schema_words_stream_balancer[balancer];
}

const char *config_stream_protocol_text(enum config_stream_protocol protocol)
{
    return schema_words_stream_protocol[protocol];
}

const char *config_syn_proxy_text(enum config_syn_proxy mode)
{
    return schema_words_syn_proxy[mode];
}

const char *config_scheduling_text(enum config_scheduling scheduling)
{
    return schema_words_scheduling[scheduling];
}

const char *config_protocol_text(enum config_protocol protocol)
{
    return schema_words_protocol[protocol];
}

const char *config_client_address_text(enum config_client_address client_address)
{
    return schema_words_client_address[client_address];
}

bool config_same_endpoint(const struct config_endpoint *a, const struct config_endpoint *b)
{
    return string_equal(a->path, b->path) && string_equal(a->host, b->host) && a->port == b->port &&
           ip_equal(&a->address, &b->address);
}

void config_destroy(struct config *config)
{
    if (!config)
        return;
    struct owned_config *owned = (struct owned_config *)config;
    if (atomic_fetch_sub_explicit(&owned->owners, 1, memory_order_acq_rel) > 1)
        return;
    config_problems_fini(&owned->warnings);
    arena_fini(&owned->arena);
    free(owned);
}

static enum error refuse_size(struct config_problems *problems)
{
    problems_add(problems, 0, 0, NULL,
                 "the file is larger than %u bytes\ncheck that this is the configuration file",
                 CONFIG_FILE_BYTES_MAX);
    return ERROR_TOO_LARGE;
}

const struct config *config_hold(const struct config *config)
{
    struct owned_config *owned = (struct owned_config *)(uintptr_t)config;
    atomic_fetch_add_explicit(&owned->owners, 1, memory_order_relaxed);
    return config;
}

struct span config_source(const struct config *config)
{
    return ((const struct owned_config *)config)->source;
}

void config_complain(struct reader *reader, const void *value, const void *record,
                     const char *message, const char *remedy)
{
    complain(reader, validate_node_of(reader, value, record), "%s\n%s", message, remedy);
}

void config_warn(struct reader *reader, const void *value, const void *record, const char *message,
                 const char *remedy)
{
    warn(reader, validate_node_of(reader, value, record), "%s\n%s", message, remedy);
}

const struct config_problems *config_warnings(const struct config *config)
{
    return &((const struct owned_config *)config)->warnings;
}

// `judge` may be NULL.
static enum error read_text(struct span text, const char *node, config_judge *judge,
                            bool accepts_masks, struct config **config,
                            struct config_problems *problems)
{
    *problems = (struct config_problems){.items = NULL};
    if (text.size > CONFIG_FILE_BYTES_MAX)
        return refuse_size(problems);

    struct owned_config *owned = calloc(1, sizeof(*owned));
    if (!owned)
        return ERROR_NO_MEMORY;
    atomic_init(&owned->owners, 1);
    struct arena scratch = {.newest = NULL};
    struct reader reader = {
        .node = node,
        .model = &owned->arena,
        .scratch = &scratch,
        .config = &owned->config,
        .problems = problems,
        .warnings = &owned->warnings,
        .accepts_masks = accepts_masks,
        .places = {.arena = &scratch},
    };
    const struct tree_node *root = tree_read(text, &scratch, problems);
    if (problems->count == 0 || root) {
        read_tree(&reader, root);
        validate(&reader);
    }
    if (problems->count == 0)
        owned->source =
            span_of(arena_copy(&owned->arena, (const char *)text.data, text.size), text.size);
    if (problems->count == 0 && judge)
        judge(&owned->config, &reader);
    secrets_mask_words(problems->count > 0 ? problems : &owned->warnings, text, root, &scratch);
    arena_fini(&scratch);

    if (problems->count > 0) {
        problems_explain_lookalikes(problems, text);
        problems_sort(problems);
        config_destroy(&owned->config);
        return ERROR_INVALID;
    }
    owned->warnings.warnings = true;
    problems_sort(&owned->warnings);
    *config = &owned->config;
    return ERROR_NONE;
}

enum error config_read_text(struct span text, struct config **config,
                            struct config_problems *problems)
{
    return read_text(text, NULL, NULL, false, config, problems);
}

enum error config_read_node(struct span text, const char *node, struct config **config,
                            struct config_problems *problems)
{
    return read_text(text, node, NULL, true, config, problems);
}

static enum error refuse_file(struct config_problems *problems, const char *path, const char *doing)
{
    problems_add(problems, 0, 0, path,
                 "cannot %s: %s\ncheck the path and the permissions of the file", doing,
                 strerror(errno));
    return ERROR_SYSTEM;
}

// Reads a file whole; the caller frees the text.
static enum error load_file(const char *path, uint8_t **text, size_t *size,
                            struct config_problems *problems)
{
    *problems = (struct config_problems){.items = NULL};
    int fd = privileged_open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return refuse_file(problems, path, "open the file");

    enum error error = ERROR_NONE;
    *size = 0;
    *text = malloc(CONFIG_FILE_BYTES_MAX + 1);
    if (!*text)
        error = ERROR_NO_MEMORY;
    while (!error && *size <= CONFIG_FILE_BYTES_MAX) {
        ssize_t got = read(fd, *text + *size, CONFIG_FILE_BYTES_MAX + 1 - *size);
        if (got == 0)
            break;
        if (got > 0)
            *size += (size_t)got;
        else if (errno != EINTR)
            error = refuse_file(problems, path, "read the file");
    }
    close(fd);
    if (error)
        free(*text);
    return error;
}

enum error config_read_file(const char *path, const char *node, struct config **config,
                            struct config_problems *problems)
{
    return config_read_judged(path, node, NULL, config, problems);
}

enum error config_read_judged(const char *path, const char *node, config_judge *judge,
                              struct config **config, struct config_problems *problems)
{
    uint8_t *text;
    size_t size;
    enum error error = load_file(path, &text, &size, problems);
    if (error)
        return error;
    error = read_text(span_of(text, size), node, judge, false, config, problems);
    free(text);
    return error;
}

struct check {
    struct span text;
    config_judge *judge;
    bool accepts_masks;
    struct config_problems *problems;
    struct config_problems warnings; // of all nodes so far
    enum error error;
};

static void check_node(void *context, const char *node)
{
    struct check *check = context;
    struct config *config = NULL;
    if (check->error)
        return; // the others most likely have the same problems
    config_problems_fini(check->problems);
    check->error =
        read_text(check->text, node, check->judge, check->accepts_masks, &config, check->problems);
    if (config)
        problems_merge(&check->warnings, config_warnings(config));
    config_destroy(config);
}

static enum error check_text(struct span text, const char *node, config_judge *judge,
                             bool accepts_masks, struct config_problems *problems)
{
    struct check check = {.text = text,
                          .judge = judge,
                          .accepts_masks = accepts_masks,
                          .problems = problems,
                          .warnings = {.warnings = true}};
    *problems = (struct config_problems){.items = NULL};
    if (node || text.size > CONFIG_FILE_BYTES_MAX || config_nodes(text, check_node, &check) == 0)
        check_node(&check, node);
    if (check.error)
        config_problems_fini(&check.warnings);
    else
        *problems = check.warnings;
    return check.error;
}

enum error config_check_text(struct span text, const char *node, config_judge *judge,
                             struct config_problems *problems)
{
    return check_text(text, node, judge, true, problems);
}

enum error config_check_file(const char *path, const char *node, config_judge *judge,
                             struct config_problems *problems)
{
    uint8_t *text;
    size_t size;
    enum error error = load_file(path, &text, &size, problems);
    if (error)
        return error;
    error = check_text(span_of(text, size), node, judge, false, problems);
    free(text);
    return error;
}
