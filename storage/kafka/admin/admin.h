// The requests that describe or change topics, their settings and the cluster.
#pragma once

#include "storage/kafka/groups/coordinator.h"
#include "storage/kafka/topics/topics.h"

void broker_metadata(struct broker_exchange *exchange);
void broker_create_topics(struct broker_exchange *exchange);
void broker_delete_topics(struct coordinator *coordinator, struct broker_exchange *exchange);
void broker_create_partitions(struct broker_exchange *exchange);
void broker_describe_acls(struct broker_exchange *exchange);
void broker_describe_configs(struct broker_exchange *exchange);
void broker_alter_configs(struct broker_exchange *exchange);
void broker_incremental_alter_configs(struct broker_exchange *exchange);
void broker_delete_records(struct broker_exchange *exchange);
void broker_describe_cluster(struct broker_exchange *exchange);
void broker_describe_log_dirs(struct broker_exchange *exchange);
