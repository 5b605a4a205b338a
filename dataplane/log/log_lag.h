// Publishes consumer lag as one gauge per group and topic. A series keeps its slot for as long as
// it exists, so a scrape never sees it twice. Only the log's thread writes these families.
#pragma once

#include "base/stats/stats.h"
#include "storage/kafka/broker.h"

struct log_lag;

// `stats` is the segment of log_counters_create(), and is borrowed. Returns NULL without memory.
struct log_lag *log_lag_create(struct stats *stats);
void log_lag_destroy(struct log_lag *lag); // NULL is allowed

// Call it once a second.
void log_lag_publish(struct log_lag *lag, const struct broker *broker);
