#include "base/config/balancers.h"

#include "base/config/schema/schema_priv.h"

#define POOL_BALANCER_LIST(X)                               \
    X("maglev", balance_maglev)                             \
    X("round-robin", balance_round_robin)                   \
    X("weighted-round-robin", balance_weighted_round_robin) \
    X("least-connections", balance_least_connections)       \
    X("two-choices", balance_two_choices)                   \
    X("source-hash", balance_source_hash)                   \
    X("ring", balance_ring)                                 \
    X("failover", balance_failover)

#define BACKEND_BALANCER_LIST(X)                            \
    X("two-choices", balance_two_choices)                   \
    X("least-requests", balance_least_connections)          \
    X("round-robin", balance_round_robin)                   \
    X("weighted-round-robin", balance_weighted_round_robin) \
    X("maglev", balance_maglev)                             \
    X("ring", balance_ring)                                 \
    X("failover", balance_active_server)

#define WORD(word, ops) word,
#define OPS(word, ops)  &(ops),

const char *const schema_words_balancer[] = {POOL_BALANCER_LIST(WORD) NULL};
const char *const schema_words_stream_balancer[] = {BACKEND_BALANCER_LIST(WORD) NULL};
const struct balancer_ops *const config_pool_balancers[] = {POOL_BALANCER_LIST(OPS) NULL};
const struct balancer_ops *const config_backend_balancers[] = {BACKEND_BALANCER_LIST(OPS) NULL};
