// The requests that carry or locate records: Produce, Fetch, ListOffsets and OffsetForLeaderEpoch.
#pragma once

#include "storage/kafka/request/response.h"

#define BROKER_OLD_CLIENTS 251u

struct broker_data {
    struct broker_context *broker;            // borrowed
    struct transactions *transactions;        // borrowed
    struct lending *lending;                  // as lending.c says
    struct compressor *compressor;            // owned; NULL until a batch is decompressed
    uint64_t fetched_bytes, withheld;         // as in struct broker_figures
    uint32_t old_clients[BROKER_OLD_CLIENTS]; // hashes, of produce_log_old_format()
};

// `data` begins as zeros, and may be finished as such. ERROR_NO_MEMORY.
enum error broker_data_init(struct broker_data *data, struct broker_context *broker,
                            struct transactions *transactions);
void broker_data_fini(struct broker_data *data);

void broker_produce(struct broker_data *data, struct broker_exchange *exchange);
void broker_produce_cancel(struct broker_exchange *exchange);
void broker_fetch(struct broker_data *data, struct broker_exchange *exchange);
void broker_fetch_cancel(struct broker_exchange *exchange);
void broker_fetch_end(struct broker_exchange *exchange);
void broker_list_offsets(struct broker_exchange *exchange);
void broker_list_offsets_cancel(struct broker_exchange *exchange);
void broker_offset_for_leader_epoch(struct broker_exchange *exchange);
