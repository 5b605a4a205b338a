// Purges by regular expression. An object is matched once against each purge that is newer than
// its last check, by a lookup or by the sweep. Later hits do not come here.
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#include "base/bytes/span_text.h"
#include "dataplane/cache/purge_priv.h"

// A check that would scan more than this treats its object as purged.
#define SCAN_BYTES_MAX (1U << 20)
// Compiled patterns may take this share of the store's memory, in addition to it.
#define MEMORY_DIVISOR   32U
#define MEMORY_BYTES_MIN (1U << 20)

struct purge_patterns *purge_patterns_create(void)
{
    struct purge_patterns *patterns = calloc(1, sizeof(*patterns));
    if (patterns) {
        patterns->lock = (pthread_rwlock_t)PTHREAD_RWLOCK_WRITER_NONRECURSIVE_INITIALIZER_NP;
        patterns->unsaved_after = patterns->saving_after = UINT64_MAX;
    }
    return patterns;
}

static void destroy_pattern(struct purge_pattern *pattern)
{
    for (uint32_t i = 0; i < pattern->condition_count; i++)
        pattern_destroy(pattern->conditions[i].regex);
    free(pattern);
}

void purge_patterns_destroy(struct purge_patterns *patterns)
{
    for (uint32_t i = 0; i < patterns->count; i++)
        destroy_pattern(patterns->list[i]);
    free(patterns);
}

static struct span text_of(const struct purge_pattern *pattern)
{
    return span_of(pattern->text, pattern->text_size);
}

static enum error add_condition(struct purge_pattern *pattern, struct span line, char *errbuf)
{
    if (pattern->condition_count == PURGE_CONDITIONS_MAX)
        return error_explain(errbuf, ERRBUF_SIZE, ERROR_INVALID,
                             "a purge can have at most %u patterns", PURGE_CONDITIONS_MAX);
    struct purge_condition *condition = &pattern->conditions[pattern->condition_count++];
    condition->subject = span_cut(&line, ' ');
    condition->has_comma = span_has_text(line, ",");
    enum error error = pattern_create(line, &condition->regex, errbuf);
    if (!error)
        pattern->memory_bytes += pattern_memory_bytes(condition->regex);
    return error;
}

enum error purge_pattern_create(struct span conditions, bool soft, struct purge_pattern **pattern,
                                char errbuf[static ERRBUF_SIZE])
{
    if (conditions.size > CACHE_PATTERN_SIZE_MAX) {
        error_explain(errbuf, ERRBUF_SIZE, ERROR_INVALID,
                      "the regular expression is longer than 16,000 bytes");
        return ERROR_INVALID;
    }
    struct purge_pattern *created = calloc(1, sizeof(*created) + conditions.size);
    if (!created) {
        error_explain(errbuf, ERRBUF_SIZE, ERROR_NO_MEMORY, "out of memory");
        return ERROR_NO_MEMORY;
    }
    created->soft = soft;
    created->text_size = conditions.size;
    created->memory_bytes = sizeof(*created) + conditions.size;
    memcpy(created->text, conditions.data, conditions.size);
    enum error error = ERROR_NONE;
    for (struct span rest = text_of(created); !error && rest.size > 0;)
        error = add_condition(created, span_cut(&rest, '\n'), errbuf);
    if (error)
        destroy_pattern(created);
    else
        *pattern = created;
    return error;
}

static void remove_at(struct purge_patterns *patterns, uint32_t index)
{
    patterns->memory_bytes -= patterns->list[index]->memory_bytes;
    patterns->text_bytes -= patterns->list[index]->text_size;
    destroy_pattern(patterns->list[index]);
    patterns->count--;
    for (uint32_t i = index; i < patterns->count; i++)
        patterns->list[i] = patterns->list[i + 1];
}

void purge_patterns_add(struct cache_store *store, struct purge_pattern *pattern)
{
    struct purge_patterns *patterns = store->purges.patterns;
    uint64_t memory_max = max_u64(MEMORY_BYTES_MIN, store->memory / MEMORY_DIVISOR);
    CHECK(pthread_rwlock_wrlock(&patterns->lock) == 0);
    // A repeated purge covers all that the earlier one did.
    for (uint32_t i = patterns->count; i-- > 0;) {
        if (patterns->list[i]->soft == pattern->soft &&
            span_equal(text_of(patterns->list[i]), text_of(pattern)))
            remove_at(patterns, i);
    }
    patterns->memory_bytes += pattern->memory_bytes;
    patterns->text_bytes += pattern->text_size;
    while (patterns->count > 0 &&
           (patterns->count == CACHE_PATTERNS_MAX || patterns->memory_bytes > memory_max ||
            patterns->text_bytes > PURGE_TEXT_BYTES_MAX)) {
        patterns->forgotten = patterns->list[0]->moment;
        remove_at(patterns, 0);
    }
    patterns->list[patterns->count++] = pattern;
    patterns->sequence = pattern->moment.sequence;
    patterns->position = pattern->moment.position;
    CHECK(pthread_rwlock_unlock(&patterns->lock) == 0);
}

enum error cache_purge_pattern(struct cache_store *store, struct span conditions, bool soft,
                               char errbuf[static ERRBUF_SIZE])
{
    struct purge_table *table = &store->purges;
    struct purge_patterns *patterns = table->patterns;
    struct purge_pattern *pattern;
    enum error error = purge_pattern_create(conditions, soft, &pattern, errbuf);
    if (error)
        return error;
    CHECK(pthread_mutex_lock(&table->lock) == 0);
    pattern->moment.sequence = table->sequence + 1;
    pattern->moment.position = table->disk ? cache_disk_head(table->disk) : 0;
    if (table->disk && pattern->moment.position > cache_disk_floor(table->disk)) {
        patterns->unsaved_after = min_u64(patterns->unsaved_after, cache_disk_changes(table->disk));
        cache_disk_mark(table->disk, PURGE_MARK_PATTERN, 0);
    }
    purge_patterns_add(store, pattern);
    table->count++;
    table->sequence++; // last: a reader that sees the number also sees the purge
    CHECK(pthread_mutex_unlock(&table->lock) == 0);
    return ERROR_NONE;
}

// The object that is being checked.
struct candidate {
    const struct cache_key *key;
    const struct cache_content *content;
    uint64_t scanned_bytes;
    uint8_t *comma_tags; // space for the tags with commas between them
    bool has_comma_tags;
};

static bool scan(struct candidate *candidate, const struct purge_condition *condition,
                 struct span text)
{
    candidate->scanned_bytes += text.size;
    return pattern_may_match(condition->regex, text);
}

static bool scan_tags(struct candidate *candidate, const struct purge_condition *condition)
{
    struct span tags = candidate->content->tags;
    if (tags.size == 0)
        return false;
    if (scan(candidate, condition, tags))
        return true;
    if (!condition->has_comma)
        return false;
    for (size_t i = 0; !candidate->has_comma_tags && i < tags.size; i++)
        candidate->comma_tags[i] = tags.data[i] == ' ' ? ',' : tags.data[i];
    candidate->has_comma_tags = true;
    return scan(candidate, condition, span_of(candidate->comma_tags, tags.size));
}

static bool scan_head(struct candidate *candidate, const struct purge_condition *condition)
{
    struct span name = condition->subject;
    for (struct span rest = candidate->content->head; rest.size > 0;) {
        struct span line = span_cut(&rest, '\n');
        candidate->scanned_bytes += line.size;
        if (line.size < name.size ||
            strncasecmp((const char *)line.data, (const char *)name.data, name.size) != 0)
            continue;
        size_t at = name.size;
        while (at < line.size && line.data[at] == ' ')
            at++;
        struct span value = span_of(line.data + at, line.size - at);
        return scan(candidate, condition, span_cut(&value, '\r'));
    }
    return false;
}

// A pattern cannot be normalized, so it sees the usual spellings of the target.
static bool scan_target(struct candidate *candidate, const struct purge_condition *condition)
{
    struct span target = purge_target_of(candidate->key);
    struct purge_url url;
    bool matches = scan(candidate, condition, target);
    for (int lower_hex = 0; lower_hex < 2 && !matches && span_has_text(target, "%"); lower_hex++) {
        purge_url_normalize(&url, span_of("", 0), target, lower_hex);
        matches = scan(candidate, condition, span_of(url.bytes, url.size));
    }
    return matches;
}

static bool scan_host(struct candidate *candidate, const struct purge_condition *condition)
{
    static const char *const default_ports[] = {":80", ":443"};
    struct span host = purge_host_of(candidate->key), name = purge_host_without_port(host);
    bool matches = scan(candidate, condition, host) ||
                   (name.size < host.size && scan(candidate, condition, name));
    for (size_t i = 0; i < 2 && !matches && purge_port_of(host).size == 0; i++) {
        char text[300];
        (void)snprintf(text, sizeof(text), "%.*s%s", (int)name.size, (const char *)name.data,
                       default_ports[i]);
        matches = scan(candidate, condition, span_of_string(text));
    }
    return matches;
}

static bool meets(struct candidate *candidate, const struct purge_condition *condition)
{
    if (span_equal(condition->subject, span_of_string("url")))
        return scan_target(candidate, condition);
    if (span_equal(condition->subject, span_of_string("tags")))
        return scan_tags(candidate, condition);
    if (span_equal(condition->subject, span_of_string("host")))
        return scan_host(candidate, condition);
    return scan_head(candidate, condition);
}

static bool meets_all(struct candidate *candidate, const struct purge_pattern *pattern)
{
    for (uint32_t i = 0; i < pattern->condition_count; i++) {
        if (!meets(candidate, &pattern->conditions[i]))
            return false;
    }
    return true;
}

static bool is_after(struct purge_moment moment, struct purge_moment known)
{
    return moment.sequence > known.sequence || moment.position > known.position;
}

uint8_t purge_patterns_check(struct purge_patterns *patterns, const struct cache_key *key,
                             const struct cache_content *content, struct purge_moment known)
{
    if (!is_after((struct purge_moment){patterns->sequence, patterns->position}, known))
        return 0;
    uint8_t comma_tags[CACHE_FIELD_MAX];
    CHECK(content->tags.size <= sizeof(comma_tags));
    struct candidate candidate = {.key = key, .content = content, .comma_tags = comma_tags};
    CHECK(pthread_rwlock_rdlock(&patterns->lock) == 0);
    uint8_t flag = is_after(patterns->forgotten, known) ? CACHE_OBJECT_PURGED : 0;
    for (uint32_t i = patterns->count; i-- > 0 && flag != CACHE_OBJECT_PURGED;) {
        const struct purge_pattern *pattern = patterns->list[i];
        if (!is_after(pattern->moment, known))
            break;
        if (candidate.scanned_bytes > SCAN_BYTES_MAX)
            flag = CACHE_OBJECT_PURGED;
        else if (meets_all(&candidate, pattern))
            flag = pattern->soft ? CACHE_OBJECT_SOFT_PURGED : CACHE_OBJECT_PURGED;
    }
    CHECK(pthread_rwlock_unlock(&patterns->lock) == 0);
    return flag;
}

uint32_t purge_patterns_pending(const struct cache_store *store)
{
    struct purge_patterns *patterns = store->purges.patterns;
    uint64_t swept = store->swept_sequence;
    uint32_t pending = 0;
    CHECK(pthread_rwlock_rdlock(&patterns->lock) == 0);
    for (uint32_t i = patterns->count; i-- > 0 && patterns->list[i]->moment.sequence > swept;)
        pending++;
    CHECK(pthread_rwlock_unlock(&patterns->lock) == 0);
    return pending;
}
