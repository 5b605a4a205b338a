#include "dataplane/limit/credit.h"

#include <stdatomic.h>

#define BATCH_MAX      64U
#define HOT_USES       8U // within LIMIT_CREDIT_NS, on one worker
#define REFUSAL_MAX_NS (10 * NANOSECONDS_PER_MILLISECOND)

static uint32_t slot_of(uint64_t hash)
{
    return (uint32_t)(hash >> 8) % LIMIT_CREDIT_SLOTS;
}

static uint32_t batch_size(const struct limit_credits *credits, const struct limit_policy *policy)
{
    return (uint32_t)min_u64(BATCH_MAX, policy->burst / (100 * credits->workers));
}

static bool is_hot(const struct limit_credit *credit)
{
    return credit->was_hot || credit->uses >= HOT_USES;
}

// After this time, a bucket may have earned the units back by itself.
static uint64_t refund_deadline_ns(const struct limit_credit *credit)
{
    return credit->expires_ns + LIMIT_CREDIT_NS;
}

static void refund(struct limit_credit *credit, uint64_t now_ns)
{
    if (credit->units > 0 &&
        (now_ns < refund_deadline_ns(credit) || credit->policy->algorithm == &limit_concurrent))
        limit_table_refund(&credit->receipt, credit->policy, credit->units);
    credit->units = 0;
}

// Returns the key's slot, or NULL while another key has it.
static struct limit_credit *claim_slot(struct limit_credits *credits,
                                       const struct limit_request *request)
{
    struct limit_credit *credit = &credits->slots[slot_of(request->hash)];
    bool is_same = credit->hash == request->hash && credit->policy == request->policy;
    if (request->now_ns < credit->expires_ns)
        return is_same ? credit : NULL;
    refund(credit, request->now_ns);
    *credit = (struct limit_credit){.policy = request->policy,
                                    .hash = request->hash,
                                    .expires_ns = request->now_ns + LIMIT_CREDIT_NS,
                                    .was_hot = is_same && credit->uses >= HOT_USES};
    return credit;
}

// A bucket refills while workers hold credit, and the sum could exceed the burst. A key with credit
// therefore keeps a debt of `reserve_ns`, which covers the batches of all workers.
static void reserve(struct limit_loans *loans, const struct limit_request *request,
                    const struct limit_credit *credit, uint64_t reserve_ns,
                    struct limit_batch *batch)
{
    _Atomic uint64_t *word = &loans->keys[slot_of(request->hash)].word;
    // A slow bucket must have the debt already, because it would take long to earn it back.
    if (batch->units > 0 && credit->decision.reset_ns + LIMIT_CREDIT_NS < reserve_ns)
        batch->units = 0;
    uint64_t needed_ns = batch->units > 0 ? refund_deadline_ns(credit) + reserve_ns : 0;
    uint64_t wanted = request->hash >> 32 << 32 | ((needed_ns / NANOSECONDS_PER_SECOND) + 1);
    for (;;) {
        uint64_t seen = atomic_load(word), until_ns = (uint32_t)seen * NANOSECONDS_PER_SECOND;
        bool is_own = seen >> 32 == request->hash >> 32;
        if (is_own && until_ns >= needed_ns) {
            batch->min_state = min_u64(until_ns, request->now_ns + reserve_ns);
            return;
        }
        if (!is_own && (needed_ns == 0 || until_ns > request->now_ns)) {
            batch->units = 0;
            return;
        }
        atomic_compare_exchange_strong(word, &seen, wanted);
    }
}

// Returns how long the units of a decision still belong to the window or slot that counts them.
static uint64_t validity_ns(const struct limit_policy *policy, struct limit_decision decision)
{
    if (policy->algorithm == &limit_sliding_window)
        return limit_excess(decision.reset_ns + limit_sliding_slot_ns(policy), policy->period_ns);
    return policy->algorithm == &limit_fixed_window ? decision.reset_ns : LIMIT_CREDIT_NS;
}

static struct limit_decision decision_at(const struct limit_credit *credit, uint64_t now_ns)
{
    struct limit_decision decision = credit->decision;
    decision.remaining += credit->units;
    if (decision.reset_ns > 0)
        decision.reset_ns -=
            min_u64(limit_excess(now_ns, credit->decided_ns), decision.reset_ns - 1);
    return decision;
}

struct limit_decision limit_credit_take(struct limit_credits *credits, struct limit_loans *loans,
                                        const struct limit_table *table,
                                        const struct limit_request *request,
                                        struct limit_receipt *receipt)
{
    const struct limit_policy *policy = request->policy;
    const uint64_t now_ns = request->now_ns;
    struct limit_credit cold = {.policy = policy}, *credit = claim_slot(credits, request);
    credit = credit ? credit : &cold;
    credit->uses += receipt != NULL;
    if (request->cost <= credit->units) {
        if (receipt) {
            credit->units -= request->cost;
            *receipt = credit->receipt;
        }
        return decision_at(credit, now_ns);
    }
    // A concurrency limit leaves space for the request's own unit, which returns as credit.
    uint32_t size = batch_size(credits, policy) - (policy->algorithm == &limit_concurrent);
    struct limit_batch batch = {.units =
                                    receipt && is_hot(credit) ? size - (size % request->cost) : 0};
    uint64_t reserve_ns = policy->interval_ns * size * credits->workers;
    // An empty bucket gets time to earn batches. Otherwise each unit would be taken singly.
    if (credit->may_refuse && request->cost > credit->decision.remaining + credit->units &&
        now_ns < credit->decided_ns + min_u64(reserve_ns, REFUSAL_MAX_NS))
        return (struct limit_decision){.wait_ns = request->cost * policy->interval_ns,
                                       .reset_ns = credit->decision.reset_ns};
    if (policy->algorithm == &limit_token_bucket || policy->algorithm == &limit_leaky_bucket)
        reserve(loans, request, credit, reserve_ns, &batch);
    refund(credit, now_ns);
    credit->decision = limit_table_take_batch(table, request, receipt, &batch);
    credit->decided_ns = now_ns;
    credit->may_refuse = receipt && is_hot(credit) && policy->algorithm == &limit_token_bucket;
    if (receipt && credit->decision.allowed) {
        credit->units = batch.units;
        credit->receipt = *receipt;
        credit->expires_ns =
            min_u64(credit->expires_ns, now_ns + validity_ns(policy, credit->decision));
    }
    return decision_at(credit, now_ns);
}

bool limit_credit_keep(struct limit_credits *credits, const struct limit_receipt *receipt)
{
    struct limit_credit *credit = &credits->slots[slot_of(receipt->hash)];
    if (credit->hash != receipt->hash || credit->receipt.cell != receipt->cell ||
        !credit->decision.allowed || !is_hot(credit))
        return false;
    if (++credit->units > batch_size(credits, credit->policy)) {
        limit_table_refund(receipt, credit->policy, credit->units / 2);
        credit->units -= credit->units / 2;
    }
    return true;
}

uint64_t limit_credit_expire(struct limit_credits *credits, bool all, uint64_t now_ns)
{
    uint64_t next_ns = UINT64_MAX;
    for (uint32_t i = 0; i < LIMIT_CREDIT_SLOTS; i++) {
        struct limit_credit *credit = &credits->slots[i];
        if (!all && now_ns < credit->expires_ns) {
            next_ns = min_u64(next_ns, credit->expires_ns);
            continue;
        }
        refund(credit, now_ns);
        if (all || now_ns >= refund_deadline_ns(credit))
            *credit = (struct limit_credit){.policy = NULL};
        else // the slot remembers that its key is hot
            next_ns = min_u64(next_ns, refund_deadline_ns(credit));
    }
    return next_ns;
}
