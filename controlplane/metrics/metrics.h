// What Prometheus reads: statistics segments, and what the control plane counts itself, as text. In
// OpenMetrics (https://prometheus.io/docs/specs/om/open_metrics_spec/, version 1.0.0), or in the
// format before it (https://prometheus.io/docs/instrumenting/exposition_formats/, version 0.0.4),
// which people and `promtool check metrics` read. Pure: it knows no socket and no clock.
#pragma once

#include <stdint.h>
#include <stdio.h>

#include "base/stats/histogram.h"
#include "base/stats/stats.h"

enum metrics_format {
    METRICS_TEXT, // 0.0.4
    METRICS_OPEN,
};

// What a scraper gets that says `accept` (RFC 9110 section 12.5.1); NULL: it did not say. As
// Prometheus's own libraries have it, OpenMetrics is for those who name it: browsers show the other
// one.
enum metrics_format metrics_choose(const char *accept);

// For Content-Type.
const char *metrics_media_type(enum metrics_format format);

// Selects families by name. Each list has names separated by spaces, or is NULL. A name may be that
// of a family or of its samples, and one that ends in `*` is a prefix.
struct metrics_filter {
    char *include; // NULL: all
    char *exclude;
};

// Adds a name to a list of a filter, which the caller frees. Returns false if it is not a name.
bool metrics_filter_add(char **list, const char *name);

// One answer in the making. One family's samples follow its metrics_begin(), and each family comes
// once.
struct metrics {
    FILE *out; // borrowed
    enum metrics_format format;
    struct metrics_filter filter; // borrowed
    bool is_skipping;             // the filter excludes the current family
    uint64_t refused; // families and samples left out since their names or labels are none
};

// A label set in the making: `name="value"`, the next after a comma.
struct metrics_labels {
    char text[STATS_LABEL_SIZE];
};

// Adds a label. The value may be any text: what cannot stand in a label is escaped or becomes '?',
// what has no room is cut off.
void metrics_label(struct metrics_labels *labels, const char *name, const char *value);

// Begins a family: its type, unit and help. False: its name is none, or the filter excludes it.
// The samples of an excluded family are dropped.
bool metrics_begin(struct metrics *metrics, const struct stats_family *family);

// A sample of a counter or a gauge. `labels` as in a segment, empty for none.
void metrics_number(struct metrics *metrics, const struct stats_family *family, const char *labels,
                    uint64_t value);

// A whole family of one such sample, without labels.
void metrics_single(struct metrics *metrics, const char *name, enum stats_type type,
                    const char *help, uint64_t value);

// The samples of a histogram: buckets in seconds, the same ones for all. Within a bucket of
// base/stats/histogram.h durations are taken as spread evenly.
void metrics_histogram(struct metrics *metrics, const struct stats_family *family,
                       const char *labels, const struct histogram *histogram);

// What does not change, told by labels: a family of one sample, which is 1. `name` without "_info".
void metrics_info(struct metrics *metrics, const char *name, const char *help, const char *labels);

// Where the next piece of a segment begins.
struct metrics_place {
    size_t family;
    uint32_t instance;
};

// Tells a piece of a segment, the sum of its workers in each sample: thousands of routes and
// servers take longer to tell than others of a loop can wait. `place` is all zeros before the first
// one. False: that was the last.
bool metrics_segment(struct metrics *metrics, const struct stats_reader *reader,
                     struct metrics_place *place);

void metrics_end(struct metrics *metrics);
