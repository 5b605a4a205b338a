// Passes the URLs of a file to the guards. They are made from the name that is opened, so it does
// not matter how the handler has arrived at that name.

#include "base/bytes/byte_writer.h"
#include "base/bytes/text.h"
#include "dataplane/stream/files/transfer_priv.h"

// A slash, the escaped name, and nothing else.
struct file_url {
    size_t size;
    uint8_t text[1 + (3 * FILE_PATH_SIZE)];
};

static struct derived_target target_of(const struct exchange *exchange, enum target_kind kind,
                                       const char *name, struct file_url *url)
{
    url->size = 0;
    url->text[url->size++] = '/';
    for (const uint8_t *at = (const uint8_t *)name; *at; at++) {
        if (*at > ' ' && *at < 0x7f && !strchr("%?#", *at)) {
            url->text[url->size++] = *at;
            continue;
        }
        append_percent(url->text + url->size, *at);
        url->size += 3;
    }
    struct span prefix = files_stripped_prefix(exchange);
    prefix.size -= prefix.size > 0 && prefix.data[prefix.size - 1] == '/';
    return (struct derived_target){
        .kind = kind, .head = prefix, .tail = span_of(url->text, url->size)};
}

// Returns the size of a precompressed file's suffix, or 0.
static size_t coding_suffix_size(const char *name)
{
    const char *dot = strrchr(name, '.');
    bool has_suffix = dot && string_is_listed(dot, file_coding_suffixes, CONFIG_CODINGS, strcmp);
    return has_suffix ? strlen(dot) : 0;
}

// Not inlined, so that its large frame is gone before the filters run.
static __attribute__((noinline)) void add_targets(struct exchange *exchange, enum target_kind kind,
                                                  const char *name)
{
    bool strips = files_stripped_prefix(exchange).size > 0;
    size_t suffix_size = coding_suffix_size(name);
    if (kind == TARGET_REQUESTED && !strips && suffix_size == 0)
        return;
    struct file_url url;
    struct derived_target target = target_of(exchange, kind, name, &url);
    if (kind != TARGET_REQUESTED || strips)
        exchange_add_target(exchange, &target);
    if (strips && kind != TARGET_CONFIGURED)
        exchange_add_target(exchange, &(struct derived_target){.kind = TARGET_REWRITTEN,
                                                               .head = target.tail,
                                                               .fixed = span_of("/", 1)});
    target.kind = TARGET_SYNONYM;
    target.tail.size -= suffix_size;
    if (suffix_size > 0)
        exchange_add_target(exchange, &target);
}

bool file_passes_guards(struct exchange *exchange, enum target_kind kind, const char *name)
{
    if (!exchange_has_guards(exchange))
        return true;
    add_targets(exchange, kind, name);
    return hops_may_proceed(exchange);
}

bool file_is_guarded(struct exchange *exchange, const char *name)
{
    if (!exchange_has_guards(exchange))
        return false;
    struct file_url url;
    const struct derived_target target = target_of(exchange, TARGET_SYNONYM, name, &url);
    return exchange_target_is_guarded(exchange, &target);
}
