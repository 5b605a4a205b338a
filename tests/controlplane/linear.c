// An object's calls and returns stand in a list in the order of time. The search takes a call out
// of it, with its return, if the object could have answered so at that point, and begins anew. At a
// return whose call was not taken, the last one that was taken was wrong.
#include "tests/controlplane/linear.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/hash/fold.h"
#include "base/hash/random.h"

#define PLACES_MAX (1u << 20)

struct object {
    uint64_t value;  // of a register; who holds a lock
    uint64_t token;  // the last one that is known,
    bool is_unheard; // and who holds the lock has a later one
};

struct event {
    const struct linear_operation *operation;
    struct event *match; // of a call: its return; NULL: there was none
    struct event *previous, *next;
    bool is_return;
    uint64_t time;
    uint64_t marks[2]; // of a call: random numbers
};

struct taken {
    struct event *call;
    struct object before;
};

// Where the search was: what was taken and what became of the object, as 128 bits that no two
// places have in common but by a chance that never comes.
struct place {
    uint64_t sums[2];
};

struct search {
    struct event list;    // before the first one
    struct event *events; // owned, as are the others
    struct taken *taken;
    size_t taken_count;
    size_t returns_left;
    struct place here; // the marks of what was taken, added up
    struct place *places;
    size_t places_count, places_room; // a power of two
    uint64_t secrets[2][FOLD_SECRETS];
};

static bool step_register(struct object *object, const struct linear_operation *operation)
{
    bool is_so = operation->kind == LINEAR_WRITE || object->value == operation->expected;
    if (operation->kind == LINEAR_READ)
        return object->value == operation->value;
    if (operation->refused || !is_so)
        return operation->refused && !is_so;
    object->value = operation->value;
    return true;
}

// Whether a token can be that of who holds the lock. Then it is known.
static bool hear_token(struct object *object, uint64_t token)
{
    if (object->is_unheard ? token <= object->token : token != object->token)
        return false;
    object->token = token;
    object->is_unheard = false;
    return true;
}

static bool step_lock(struct object *object, const struct linear_operation *operation)
{
    bool is_mine = object->value == operation->value;
    switch (operation->kind) {
    case LINEAR_RELEASE:
        if (is_mine && !operation->refused)
            object->value = 0;
        return is_mine != operation->refused;
    case LINEAR_ACQUIRE:
        if (operation->refused)
            return !is_mine && object->value != 0;
        if (object->value == 0) {
            object->value = operation->value;
            object->is_unheard = true;
        } else if (!is_mine) {
            return false;
        }
        return operation->returned == LINEAR_NEVER || hear_token(object, operation->token);
    default:
        return is_mine && (object->value == 0 || hear_token(object, operation->token));
    }
}

static bool step(struct object *object, const struct linear_operation *operation)
{
    return operation->kind < LINEAR_ACQUIRE ? step_register(object, operation)
                                            : step_lock(object, operation);
}

static struct place place_of(const struct search *search, const struct event *call,
                             const struct object *object)
{
    struct place place;
    for (int i = 0; i < 2; i++) {
        const uint64_t words[] = {search->here.sums[i] + call->marks[i], object->value,
                                  object->token * 2 + object->is_unheard};
        place.sums[i] = fold_words3(search->secrets[i], words);
    }
    return place;
}

// The slot of a place, or the free one where it belongs.
static struct place *slot_of(const struct search *search, struct place place)
{
    size_t at = place.sums[0];
    struct place *slot;
    do {
        slot = &search->places[at++ & (search->places_room - 1)];
    } while (slot->sums[0] != 0 && memcmp(slot, &place, sizeof(place)) != 0);
    return slot;
}

static void make_room(struct search *search, size_t room)
{
    struct place *old = search->places;
    size_t old_room = search->places_room;
    search->places = calloc(room, sizeof(*old));
    CHECK(search->places);
    search->places_room = room;
    for (size_t i = 0; i < old_room; i++) {
        if (old[i].sums[0] != 0)
            *slot_of(search, old[i]) = old[i];
    }
    free(old);
}

// Remembers a place. False: the search was there before, in vain.
static bool is_new(struct search *search, struct place place)
{
    struct place *slot = slot_of(search, place);
    if (slot->sums[0] != 0)
        return false;
    *slot = place;
    if (++search->places_count * 2 > search->places_room)
        make_room(search, search->places_room * 2);
    return true;
}

static void unlink_event(struct event *event)
{
    event->previous->next = event->next;
    if (event->next)
        event->next->previous = event->previous;
}

static void relink_event(struct event *event)
{
    event->previous->next = event;
    if (event->next)
        event->next->previous = event;
}

static void take(struct search *search, struct event *call, struct object before)
{
    search->taken[search->taken_count++] = (struct taken){.call = call, .before = before};
    for (int i = 0; i < 2; i++)
        search->here.sums[i] += call->marks[i];
    unlink_event(call);
    if (call->match) {
        unlink_event(call->match);
        search->returns_left--;
    }
}

static struct taken put_back(struct search *search)
{
    struct taken last = search->taken[--search->taken_count];
    for (int i = 0; i < 2; i++)
        search->here.sums[i] -= last.call->marks[i];
    if (last.call->match) {
        relink_event(last.call->match);
        search->returns_left++;
    }
    relink_event(last.call);
    return last;
}

static enum linear_verdict look(struct search *search)
{
    struct object object = {0};
    struct event *event = search->list.next;
    // What never returned need not have happened.
    while (search->returns_left > 0) {
        if (event->is_return) {
            if (search->taken_count == 0)
                return LINEAR_WRONG;
            struct taken last = put_back(search);
            object = last.before;
            event = last.call->next;
            continue;
        }
        struct object after = object;
        if (step(&after, event->operation) && is_new(search, place_of(search, event, &after))) {
            if (search->places_count == PLACES_MAX)
                return LINEAR_UNDECIDED;
            take(search, event, object);
            object = after;
            event = search->list.next;
        } else {
            event = event->next;
        }
    }
    return LINEAR_RIGHT;
}

// What is called when another operation returns was there at the same time.
static int by_time(const void *one, const void *other)
{
    const struct event *event = *(struct event *const *)one, *than = *(struct event *const *)other;
    if (event->time != than->time)
        return event->time < than->time ? -1 : 1;
    return event->is_return - than->is_return;
}

// A read that nobody heard of says nothing.
static bool says_nothing(const struct linear_operation *operation)
{
    return operation->returned == LINEAR_NEVER &&
           (operation->kind == LINEAR_READ || operation->kind == LINEAR_HOLDER);
}

static void list_events(struct search *search, const struct linear_operation *const *operations,
                        size_t count, struct random *random)
{
    struct event **order = calloc(2 * count, sizeof(struct event *));
    CHECK(order);
    size_t listed = 0;
    for (size_t i = 0; i < count; i++) {
        const struct linear_operation *operation = operations[i];
        CHECK(operation->called <= operation->returned);
        if (says_nothing(operation))
            continue;
        struct event *call = &search->events[2 * i];
        *call = (struct event){.operation = operation,
                               .time = operation->called,
                               .marks = {random_next(random), random_next(random)}};
        order[listed++] = call;
        if (operation->returned == LINEAR_NEVER)
            continue;
        call->match = call + 1;
        *call->match = (struct event){.time = operation->returned, .is_return = true};
        order[listed++] = call->match;
        search->returns_left++;
    }
    qsort(order, listed, sizeof(struct event *), by_time);
    struct event *last = &search->list;
    for (size_t i = 0; i < listed; i++) {
        order[i]->previous = last;
        last->next = order[i];
        last = order[i];
    }
    free(order);
}

static enum linear_verdict check_object(const struct linear_operation *const *operations,
                                        size_t count)
{
    struct random random = random_from_seed(count);
    struct search search = {
        .events = calloc(2 * count, sizeof(struct event)),
        .taken = calloc(count, sizeof(struct taken)),
    };
    CHECK(search.events && search.taken);
    for (size_t i = 0; i < 2 * FOLD_SECRETS; i++)
        search.secrets[i / FOLD_SECRETS][i % FOLD_SECRETS] = random_next(&random);
    make_room(&search, 256);
    list_events(&search, operations, count, &random);
    enum linear_verdict verdict = look(&search);
    free(search.events);
    free(search.taken);
    free(search.places);
    return verdict;
}

static int by_object(const void *one, const void *other)
{
    uint64_t object = (*(const struct linear_operation *const *)one)->object;
    uint64_t than = (*(const struct linear_operation *const *)other)->object;
    return (object > than) - (object < than);
}

enum linear_verdict linear_check(const struct linear_operation *operations, size_t count,
                                 uint64_t *object)
{
    const struct linear_operation **sorted = calloc(count + 1, sizeof(*sorted));
    CHECK(sorted);
    for (size_t i = 0; i < count; i++)
        sorted[i] = &operations[i];
    qsort(sorted, count, sizeof(*sorted), by_object);
    enum linear_verdict verdict = LINEAR_RIGHT;
    for (size_t begin = 0, end; begin < count && verdict == LINEAR_RIGHT; begin = end) {
        for (end = begin + 1; end < count && sorted[end]->object == sorted[begin]->object;)
            end++;
        verdict = check_object(&sorted[begin], end - begin);
        if (verdict != LINEAR_RIGHT)
            *object = sorted[begin]->object;
    }
    free(sorted);
    return verdict;
}
