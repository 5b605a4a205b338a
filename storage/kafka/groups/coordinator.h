// Consumer groups between the broker and the log: requests go to their coordinator (groups.h), and
// what it wants to be known after a restart goes to the topic `__consumer_offsets`, from which it
// is loaded at start.
#pragma once

#include "storage/kafka/groups/groups.h"
#include "storage/kafka/request/response.h"

struct coordinator;

// Returns NULL if there is no memory. The stored records go to groups_load() before the start.
struct coordinator *coordinator_create(struct broker_context *broker);
void coordinator_start(struct coordinator *coordinator);
void coordinator_destroy(struct coordinator *coordinator);
void coordinator_ask(struct coordinator *coordinator, struct broker_exchange *exchange);
void coordinator_cancel(struct broker_exchange *exchange);
struct groups *coordinator_groups(const struct coordinator *coordinator);
struct store *coordinator_store(const struct coordinator *coordinator);
void coordinator_forget_topic(struct coordinator *coordinator, struct span topic);
void broker_find_coordinator(struct broker_exchange *exchange);

static inline struct groups_now broker_now(const struct broker_context *broker)
{
    return (struct groups_now){broker->now_ns, broker_unix_ms(broker)};
}
