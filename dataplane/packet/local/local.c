#include "dataplane/packet/local/local.h"

#include <stdlib.h>

#include "base/check.h"
#include "base/os/pages.h"

#define WORD_BITS  LOCAL_PORTS_OF_WORD
#define BANK_WORDS (LOCAL_PORTS_BYTES / LOCAL_BANKS / 8) // of all workers together
#define PORT_WORDS ((UINT16_MAX + 1 - LOCAL_PORTS_FIRST) / WORD_BITS)

// Banks start at a different offset of a page for each address. Otherwise the words in use of all
// addresses would compete for one set of the L1 cache.
#define PAGE_BYTES   4096u
#define LINE_BYTES   64u
#define MAPPED_BYTES (LOCAL_PORTS_BYTES + PAGE_BYTES)

static uint32_t full_words_for(uint32_t words)
{
    return (words + WORD_BITS - 1) / WORD_BITS;
}

// Returns the words for as many of `count` ports as fit into a bank.
static uint32_t words_that_fit(uint32_t stride, uint32_t count)
{
    uint32_t words = count / WORD_BITS;
    while (words > 0 && 1 + words + full_words_for(words) > stride)
        words--;
    return words;
}

enum error local_ports_create(uint32_t workers, const uint32_t *counts, struct local_ports **ports)
{
    CHECK(workers > 0 && workers <= LOCAL_WORKERS_MAX);
    struct local_ports *created = calloc(1, sizeof(*created));
    if (!created)
        return ERROR_NO_MEMORY;
    if (pages_map(MAPPED_BYTES, &created->memory) != ERROR_NONE) {
        free(created);
        return ERROR_NO_MEMORY;
    }
    created->references = 1;
    created->workers = workers;
    size_t offset = (uintptr_t)created->memory / PAGE_BYTES * LINE_BYTES % PAGE_BYTES;
    uint64_t *banks = (uint64_t *)created->memory + offset / sizeof(uint64_t);
    uint32_t stride = BANK_WORDS / workers;
    for (uint32_t worker = 0; worker < workers; worker++) {
        uint32_t count = counts ? counts[worker] : PORT_WORDS / workers * WORD_BITS;
        created->shares[worker] = (struct local_share){
            .banks = banks + (size_t)stride * LOCAL_BANKS * worker,
            .stride = stride,
            .words = words_that_fit(stride, count),
        };
    }
    *ports = created;
    return ERROR_NONE;
}

void local_ports_acquire(struct local_ports *ports)
{
    ports->references++;
}

void local_ports_release(struct local_ports *ports)
{
    if (!ports || --ports->references > 0)
        return;
    pages_unmap(ports->memory, MAPPED_BYTES);
    free(ports);
}

// The first clear bit of `words` from bit `from` on; past the end: none.
static uint32_t first_clear(const uint64_t *words, uint32_t count, uint32_t from)
{
    uint32_t at = from / WORD_BITS;
    if (at >= count)
        return count * WORD_BITS;
    uint64_t clear = ~words[at] & (~0ull << from % WORD_BITS);
    while (!clear) {
        if (++at == count)
            return count * WORD_BITS;
        clear = ~words[at];
    }
    return at * WORD_BITS + (uint32_t)__builtin_ctzll(clear);
}

uint32_t local_find_free(const struct local_share *share, struct local_bank *bank)
{
    uint64_t free_bits = ~bank->used[bank->next / WORD_BITS] >> bank->next % WORD_BITS;
    if (free_bits != 0 && share->words > 0)
        return (uint32_t)bank->next + (uint32_t)__builtin_ctzll(free_bits);
    const uint64_t *full = local_full_words(share, bank);
    uint32_t full_words = full_words_for(share->words);
    uint32_t at = first_clear(full, full_words, (uint32_t)(bank->next / WORD_BITS) + 1);
    if (at >= share->words) // none behind: from the beginning
        at = first_clear(full, full_words, 0);
    if (at >= share->words)
        return LOCAL_NUMBER_NONE;
    return at * WORD_BITS + (uint32_t)__builtin_ctzll(~bank->used[at]);
}

bool local_ports_take_number(struct local_ports *ports, uint32_t worker, uint32_t bank_number,
                             uint32_t number)
{
    const struct local_share *share = &ports->shares[worker];
    struct local_bank *bank = local_bank_of(share, bank_number);
    DCHECK(number < share->words * WORD_BITS);
    if (bank->used[number / WORD_BITS] >> number % WORD_BITS & 1)
        return false;
    local_mark_used(share, bank, number);
    return true;
}

uint32_t local_ports_turn(struct local_ports *ports, uint32_t worker, uint32_t bank_number)
{
    const struct local_share *share = &ports->shares[worker];
    struct local_bank *bank = local_bank_of(share, bank_number);
    uint64_t number = bank->next;
    local_continue_after(share, bank, number);
    return (uint32_t)number;
}

// Moves the rotations that are at most `lag_ms` behind. A faster rotation is left alone.
static void follow_clock(const struct local_share *share, uint64_t wall_ms, uint64_t lag_ms)
{
    const uint64_t count = (uint64_t)share->words * WORD_BITS;
    const uint64_t position = wall_ms % LOCAL_PERIOD_MS * count / LOCAL_PERIOD_MS;
    for (uint32_t number = 0; count > 0 && number < LOCAL_BANKS; number++) {
        struct local_bank *bank = local_bank_of(share, number);
        uint64_t lag = position - bank->next + (position < bank->next ? count : 0);
        if (lag > 0 && lag * LOCAL_PERIOD_MS <= lag_ms * count)
            bank->next = position;
    }
}

void local_ports_start_at(struct local_ports *ports, uint32_t worker, uint64_t wall_ms)
{
    follow_clock(&ports->shares[worker], wall_ms, LOCAL_PERIOD_MS);
}

void local_ports_keep_up(struct local_ports *ports, uint32_t worker, uint64_t wall_ms)
{
    follow_clock(&ports->shares[worker], wall_ms, LOCAL_PERIOD_MS / 16);
}

uint32_t local_ports_owner_in_turn(const struct local_ports *ports, uint16_t port)
{
    return port < LOCAL_PORTS_FIRST ? 0 : (port - LOCAL_PORTS_FIRST) % ports->workers;
}

uint32_t local_ports_of_worker(const struct local_ports *ports, uint32_t worker)
{
    return ports->shares[worker].words * WORD_BITS;
}

uint32_t local_ports_all(const struct local_ports *ports)
{
    uint32_t all = 0;
    for (uint32_t worker = 0; worker < ports->workers; worker++)
        all += local_ports_of_worker(ports, worker);
    return all;
}
