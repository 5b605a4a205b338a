// The ports of one local address: FullNAT sends to members from them, and members answer there.
//
// Each worker gives out ports that are its alone, so nobody locks, and a reply tells whose it is.
// What is given out are numbers: which port a number is follows from the worker and, where replies
// come back by a hash, from the member (dataplane/packet/steer); else ports are dealt out to
// workers in turn. A number is in use towards an endpoint of a member, not as such: endpoints share
// 16 banks, which the caller deals out to them, and towards endpoints of different banks a number
// may be in use at once. A bank is a bitmap, with one of its full words above it. Numbers are given
// out in turn, so that one that was given back rests as long as there are others.
//
// All workers' banks together take LOCAL_PORTS_BYTES. A local address carries 64448 flows at once
// towards one member's endpoint, and up to 1031168 towards 16 or more. Of many workers some ports
// are nobody's: 49280 and 788480 are the least that any number of workers leaves.
//
// The main thread makes it; each worker then touches its own part alone.
//
// An array from port to flow could replace the reply's table entry, but would take up to 4 MiB per
// local address. TCP and UDP use separate bitmaps where possible, so that a UDP flood cannot
// exhaust the ports of a TCP service.
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "base/check.h"
#include "base/error.h"

#define LOCAL_PORTS_BYTES   (128u * 1024)
#define LOCAL_PORTS_FIRST   1024u // and 64512 behind it
#define LOCAL_WORKERS_MAX   64u
#define LOCAL_BANKS         16u
#define LOCAL_PORTS_OF_WORD 64u

struct local_ports;

// The ports for 1 to LOCAL_WORKERS_MAX workers, all free; referred to once. `counts` says how many
// each has at most, NULL: ports are dealt out in turn. ERROR_NO_MEMORY.
enum error local_ports_create(uint32_t workers, const uint32_t *counts, struct local_ports **ports);

// Counts who refers to it; the last one's release frees it, whatever is in use. The main thread.
void local_ports_acquire(struct local_ports *ports);
void local_ports_release(struct local_ports *ports); // NULL is allowed

// The number of a free port of this worker's towards the endpoints of a bank. False: all are in
// use.
static inline bool local_ports_take(struct local_ports *ports, uint32_t worker,
                                    uint32_t bank_number, uint32_t *number);

// That number. False: it is in use.
bool local_ports_take_number(struct local_ports *ports, uint32_t worker, uint32_t bank_number,
                             uint32_t number);

// The number whose turn it is, in use or not: where all are, the one that was given out first. The
// turn goes on to the next.
uint32_t local_ports_turn(struct local_ports *ports, uint32_t worker, uint32_t bank_number);

// The rotation keeps up with the time of day, and goes round at least once in this period. A new
// process therefore continues behind the ports that servers still know from the previous one.
#define LOCAL_PERIOD_MS 65536U

// Moves a worker's rotations to the position of `wall_ms`: all of them, or those that lag behind
// it.
void local_ports_start_at(struct local_ports *ports, uint32_t worker, uint64_t wall_ms);
void local_ports_keep_up(struct local_ports *ports, uint32_t worker, uint64_t wall_ms);

// One that was taken.
static inline void local_ports_give_back(struct local_ports *ports, uint32_t worker,
                                         uint32_t bank_number, uint32_t number);

// Where ports are dealt out in turn: a worker's port (host byte order) of that number, and whose a
// port is. One that nobody gives out is any worker's.
static inline uint16_t local_ports_in_turn(const struct local_ports *ports, uint32_t worker,
                                           uint32_t number);
uint32_t local_ports_owner_in_turn(const struct local_ports *ports, uint16_t port);

// How many ports a worker, and all of them, have towards one endpoint.
uint32_t local_ports_of_worker(const struct local_ports *ports, uint32_t worker);
uint32_t local_ports_all(const struct local_ports *ports);

// What the inline functions have to know.

// One worker's ports of a bank. The bitmap of full words follows the bitmap of ports in use.
struct local_bank {
    uint64_t next; // the number at which the search for a free one starts
    uint64_t used[];
};

// One worker's share of the banks.
struct local_share {
    uint64_t *banks;
    uint32_t stride; // words of memory per bank
    uint32_t words;  // of a bank's `used`
};

struct local_ports {
    uint32_t workers;
    uint32_t references;
    void *memory; // owned
    struct local_share shares[LOCAL_WORKERS_MAX];
};

static inline struct local_bank *local_bank_of(const struct local_share *share, uint32_t number)
{
    DCHECK(share->banks && number < LOCAL_BANKS);
    return (struct local_bank *)(share->banks + (size_t)share->stride * number);
}

static inline uint64_t *local_full_words(const struct local_share *share, struct local_bank *bank)
{
    return bank->used + share->words;
}

static inline void local_mark_used(const struct local_share *share, struct local_bank *bank,
                                   uint64_t number)
{
    uint64_t at = number / 64, word = bank->used[at] | 1ull << number % 64;
    bank->used[at] = word;
    if (__builtin_expect(word == UINT64_MAX, 0))
        local_full_words(share, bank)[at / 64] |= 1ull << at % 64;
}

static inline void local_continue_after(const struct local_share *share, struct local_bank *bank,
                                        uint64_t number)
{
    bank->next = ++number;
    if (__builtin_expect(number % 64 == 0, 0) && number / 64 >= share->words)
        bank->next = 0;
}

// Returns the first free number after `bank->next`, wrapping around. Returns
// LOCAL_NUMBER_NONE if all are in use.
#define LOCAL_NUMBER_NONE UINT32_MAX
uint32_t local_find_free(const struct local_share *share, struct local_bank *bank);

static inline bool local_ports_take(struct local_ports *ports, uint32_t worker,
                                    uint32_t bank_number, uint32_t *number)
{
    const struct local_share *share = &ports->shares[worker];
    struct local_bank *bank = local_bank_of(share, bank_number);
    // A branch, so that the next call does not have to wait for the bitmap.
    uint64_t next = bank->next;
    if (__builtin_expect(bank->used[next / 64] >> next % 64 & 1 || share->words == 0, 0)) {
        next = local_find_free(share, bank);
        if (next == LOCAL_NUMBER_NONE) {
            *number = 0;
            return false;
        }
    }
    local_mark_used(share, bank, next);
    local_continue_after(share, bank, next);
    *number = (uint32_t)next;
    return true;
}

static inline void local_ports_give_back(struct local_ports *ports, uint32_t worker,
                                         uint32_t bank_number, uint32_t number)
{
    const struct local_share *share = &ports->shares[worker];
    struct local_bank *bank = local_bank_of(share, bank_number);
    const size_t at = number / 64;
    DCHECK(at < share->words && bank->used[at] >> number % 64 & 1);
    if (bank->used[at] == UINT64_MAX)
        local_full_words(share, bank)[at / 64] &= ~(1ull << at % 64);
    bank->used[at] &= ~(1ull << number % 64);
}

static inline uint16_t local_ports_in_turn(const struct local_ports *ports, uint32_t worker,
                                           uint32_t number)
{
    return (uint16_t)(LOCAL_PORTS_FIRST + number * ports->workers + worker);
}
