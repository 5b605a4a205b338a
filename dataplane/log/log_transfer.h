// Connects forwarders and delay topics to the broker and to the log's metrics.
#pragma once

#include "base/stats/stats.h"
#include "storage/kafka/broker.h"
#include "storage/transfer/transfer.h"

// Returns the rules of delay topics. `*transfer` is read whenever a client produces.
struct broker_record_rules log_transfer_rules(struct transfer **transfer);

// Names the metrics after the forwarders of `config`. The main thread calls it.
void log_transfer_label(struct stats *stats, const struct config *config);

// The log's thread calls it.
void log_transfer_publish(struct stats *stats, const struct transfer *transfer);
