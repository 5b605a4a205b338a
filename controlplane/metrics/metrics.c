#include "controlplane/metrics/metrics.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/bytes/escape.h"
#include "base/check.h"
#include "base/os/clock.h"

#define OPEN_TYPE "application/openmetrics-text"
#define TOTAL     "_total"

// A piece ends after so many samples, or instances that were looked at.
#define PIECE_SAMPLES   200
#define PIECE_INSTANCES 4096

enum metrics_format metrics_choose(const char *accept)
{
    return accept && strcasestr(accept, OPEN_TYPE) ? METRICS_OPEN : METRICS_TEXT;
}

const char *metrics_media_type(enum metrics_format format)
{
    return format == METRICS_OPEN ? OPEN_TYPE "; version=1.0.0; charset=utf-8"
                                  : "text/plain; version=0.0.4; charset=utf-8";
}

// Spells one character of a label's value into `out` (ESCAPE_SIZE bytes). Returns how many bytes
// that are; `*taken`: how many it was.
static size_t spell(const uint8_t *at, size_t left, char *out, size_t *taken)
{
    size_t length = escape_character(at, left, false, out, taken);
    if (out[0] != '\\' || strchr("\\\"n", out[1]))
        return length;
    out[0] = '?'; // a control character, or no UTF-8: labels have no way to spell it
    return 1;
}

void metrics_label(struct metrics_labels *labels, const char *name, const char *value)
{
    size_t size = strlen(labels->text), room = sizeof(labels->text) - 2; // for the end: "\"\0"
    int head = snprintf(labels->text + size, room - size, "%s%s=\"", size ? "," : "", name);
    if (head < 0 || (size_t)head >= room - size) {
        labels->text[size] = '\0';
        return;
    }
    size += (size_t)head;
    const uint8_t *at = (const uint8_t *)value;
    for (size_t left = strlen(value), taken; left > 0; left -= taken, at += taken) {
        char spelled[ESCAPE_SIZE];
        size_t length = spell(at, left, spelled, &taken);
        if (size + length > room)
            break;
        memcpy(labels->text + size, spelled, length);
        size += length;
    }
    strcpy(labels->text + size, "\"");
}

// The end of a name at `text`: letters, digits and underscores, not beginning with a digit. `text`
// itself: there is none.
static const char *name_end(const char *text)
{
    const char *end = text;
    while (isalpha((unsigned char)*end) || *end == '_' ||
           (end > text && isdigit((unsigned char)*end)))
        end++;
    return end;
}

// Whether a label set is one: a wrong one would have the whole answer refused.
static bool labels_are_right(const char *text)
{
    for (;;) {
        const char *end = name_end(text);
        if (end == text || end[0] != '=' || end[1] != '"')
            return false;
        for (text = end + 2; *text != '"'; text++) {
            if (*text == '\\' && !strchr("\\\"n", *++text))
                return false;
            if (*text == '\0' || *text == '\n')
                return false;
        }
        if (*++text == '\0')
            return true;
        if (*text++ != ',')
            return false;
    }
}

// The length of a family's name in OpenMetrics, where only a counter's sample ends with "_total".
static int stem(const struct stats_family *family)
{
    size_t length = strlen(family->name), tail = strlen(TOTAL);
    bool total = family->type == STATS_COUNTER && length > tail &&
                 strcmp(family->name + length - tail, TOTAL) == 0;
    return (int)(total ? length - tail : length);
}

bool metrics_filter_add(char **list, const char *name)
{
    const char *end = name_end(name);
    if (!name[0] || (*end && strcmp(end, "*") != 0))
        return false;
    char *longer = NULL;
    CHECK(asprintf(&longer, "%s%s ", *list ? *list : "", name) > 0);
    free(*list);
    *list = longer;
    return true;
}

static bool is_listed(const char *list, const char *name)
{
    while (*list) {
        size_t length = strcspn(list, " ");
        bool is_prefix = list[length - 1] == '*';
        if (strncmp(name, list, length - is_prefix) == 0 && (is_prefix || name[length] == '\0'))
            return true;
        list += length + 1;
    }
    return false;
}

// `suffixes` make the names of the samples from the first `length` bytes of `name`, and end with
// NULL.
static bool lists_family(const char *list, const char *name, int length,
                         const char *const *suffixes)
{
    for (; *suffixes; suffixes++) {
        char sample[2 * STATS_NAME_SIZE];
        snprintf(sample, sizeof(sample), "%.*s%s", length, name, *suffixes);
        if (is_listed(list, sample))
            return true;
    }
    return false;
}

static bool is_selected(const struct metrics_filter *filter, const char *name, int length,
                        const char *const *suffixes)
{
    return (!filter->include || lists_family(filter->include, name, length, suffixes)) &&
           !(filter->exclude && lists_family(filter->exclude, name, length, suffixes));
}

static void write_help(struct metrics *metrics, const char *name, int length, const char *help)
{
    fprintf(metrics->out, "# HELP %.*s ", length, name);
    for (; *help; help++) {
        if (*help == '\\' || (*help == '"' && metrics->format == METRICS_OPEN))
            fputc('\\', metrics->out);
        fputc(*help, metrics->out);
    }
    fputc('\n', metrics->out);
}

static void write_unit(struct metrics *metrics, const char *name, int length)
{
    static const char *const units[] = {"bytes", "seconds"};
    for (size_t i = 0; i < sizeof(units) / sizeof(units[0]); i++) {
        int size = (int)strlen(units[i]);
        if (length > size && name[length - size - 1] == '_' &&
            strncmp(name + length - size, units[i], (size_t)size) == 0)
            fprintf(metrics->out, "# UNIT %.*s %s\n", length, name, units[i]);
    }
}

bool metrics_begin(struct metrics *metrics, const struct stats_family *family)
{
    static const char *const types[] = {
        [STATS_COUNTER] = "counter", [STATS_GAUGE] = "gauge", [STATS_HISTOGRAM] = "histogram"};
    static const char *const suffixes[][5] = {
        [STATS_COUNTER] = {"", TOTAL},
        [STATS_GAUGE] = {""},
        [STATS_HISTOGRAM] = {"", "_bucket", "_count", "_sum"}};
    metrics->is_skipping =
        !is_selected(&metrics->filter, family->name, stem(family), suffixes[family->type]);
    if (metrics->is_skipping)
        return false;
    if (family->name[0] == '\0' || *name_end(family->name) != '\0') {
        metrics->refused++;
        return false;
    }
    bool open = metrics->format == METRICS_OPEN;
    int length = open ? stem(family) : (int)strlen(family->name);
    fprintf(metrics->out, "# TYPE %.*s %s\n", length, family->name, types[family->type]);
    if (open)
        write_unit(metrics, family->name, length);
    write_help(metrics, family->name, length, family->help);
    return true;
}

static bool begin_sample(struct metrics *metrics, const char *labels)
{
    if (metrics->is_skipping)
        return false;
    bool right = *labels == '\0' || labels_are_right(labels);
    metrics->refused += !right;
    return right;
}

void metrics_number(struct metrics *metrics, const struct stats_family *family, const char *labels,
                    uint64_t value)
{
    if (!begin_sample(metrics, labels))
        return;
    const char *total =
        family->type == STATS_COUNTER && metrics->format == METRICS_OPEN ? TOTAL : "";
    int length = *total ? stem(family) : (int)strlen(family->name);
    bool any = *labels;
    fprintf(metrics->out, "%.*s%s%s%s%s %" PRIu64 "\n", length, family->name, total, any ? "{" : "",
            labels, any ? "}" : "", value);
}

void metrics_single(struct metrics *metrics, const char *name, enum stats_type type,
                    const char *help, uint64_t value)
{
    const struct stats_family family = {.name = name, .help = help, .type = type};
    if (metrics_begin(metrics, &family))
        metrics_number(metrics, &family, "", value);
}

// From what a cache answers to what nobody waits for. Texts are canonical, so that series are the
// same in both formats.
static const struct {
    const char *le;
    uint64_t ns;
} bounds[] = {
    {"0.0001", 100000},    {"0.00025", 250000},   {"0.0005", 500000},  {"0.001", 1000000},
    {"0.0025", 2500000},   {"0.005", 5000000},    {"0.01", 10000000},  {"0.025", 25000000},
    {"0.05", 50000000},    {"0.1", 100000000},    {"0.25", 250000000}, {"0.5", 500000000},
    {"1.0", 1000000000},   {"2.5", 2500000000},   {"5.0", 5000000000}, {"10.0", 10000000000},
    {"30.0", 30000000000}, {"60.0", 60000000000},
};
#define BOUNDS (sizeof(bounds) / sizeof(bounds[0]))

void metrics_histogram(struct metrics *metrics, const struct stats_family *family,
                       const char *labels, const struct histogram *histogram)
{
    if (!begin_sample(metrics, labels))
        return;
    const char *name = family->name, *comma = *labels ? "," : "";
    uint64_t below = 0; // of all buckets before this one
    uint32_t bucket = 0;
    for (size_t i = 0; i < BOUNDS; i++) {
        for (; histogram_begin_ns(bucket + 1) <= bounds[i].ns; bucket++)
            below += histogram->buckets[bucket];
        uint64_t begin_ns = histogram_begin_ns(bucket);
        double share =
            (double)(bounds[i].ns - begin_ns) / (double)(histogram_begin_ns(bucket + 1) - begin_ns);
        uint64_t part = (uint64_t)(share * (double)histogram->buckets[bucket]);
        fprintf(metrics->out, "%s_bucket{%s%sle=\"%s\"} %" PRIu64 "\n", name, labels, comma,
                bounds[i].le, below + part);
    }
    uint64_t count = histogram_count(histogram);
    const char *open = *labels ? "{" : "", *close = *labels ? "}" : "";
    fprintf(metrics->out, "%s_bucket{%s%sle=\"+Inf\"} %" PRIu64 "\n", name, labels, comma, count);
    fprintf(metrics->out, "%s_count%s%s%s %" PRIu64 "\n", name, open, labels, close, count);
    fprintf(metrics->out, "%s_sum%s%s%s %" PRIu64 ".%09" PRIu64 "\n", name, open, labels, close,
            histogram->sum_ns / NANOSECONDS_PER_SECOND, histogram->sum_ns % NANOSECONDS_PER_SECOND);
}

void metrics_info(struct metrics *metrics, const char *name, const char *help, const char *labels)
{
    static const char *const suffixes[] = {"", "_info", NULL};
    if (!is_selected(&metrics->filter, name, (int)strlen(name), suffixes))
        return;
    bool open = metrics->format == METRICS_OPEN;
    const char *suffix = open ? "" : "_info";
    fprintf(metrics->out, "# TYPE %s%s %s\n# HELP %s%s %s\n%s_info{%s} 1\n", name, suffix,
            open ? "info" : "gauge", name, suffix, help, name, labels);
}

// Returns what it cost, in samples.
static uint32_t tell_instance(struct metrics *metrics, const struct stats_reader *reader,
                              size_t number, const struct stats_family *family, uint32_t instance)
{
    char label[STATS_LABEL_SIZE];
    if (!stats_reader_label(reader, number, instance, label))
        return 0;
    if (family->type != STATS_HISTOGRAM) {
        metrics_number(metrics, family, label, stats_reader_sum(reader, number, instance));
        return 1;
    }
    struct histogram histogram = {.sum_ns = 0};
    stats_reader_histogram(reader, number, instance, &histogram);
    metrics_histogram(metrics, family, label, &histogram);
    return BOUNDS;
}

bool metrics_segment(struct metrics *metrics, const struct stats_reader *reader,
                     struct metrics_place *place)
{
    uint32_t looked = 0, told = 0;
    while (place->family < stats_reader_family_count(reader)) {
        struct stats_family family = stats_reader_family(reader, place->family);
        bool begun = place->instance > 0 || metrics_begin(metrics, &family);
        while (begun && place->instance < stats_reader_labels_used(reader, place->family)) {
            told += tell_instance(metrics, reader, place->family, &family, place->instance++);
            if (++looked == PIECE_INSTANCES || told >= PIECE_SAMPLES)
                return true;
        }
        *place = (struct metrics_place){.family = place->family + 1};
    }
    return false;
}

void metrics_end(struct metrics *metrics)
{
    if (metrics->format == METRICS_OPEN)
        fputs("# EOF\n", metrics->out);
}
