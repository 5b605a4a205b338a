// Clients of one machine whose requests and answers take their time. What it says can be true; what
// a cluster would say that forgets, answers from the past, or does a thing twice cannot.
#include "tests/controlplane/clients.h"
#include "tests/test.h"

#include <string.h>

#include "controlplane/coordination/coordination.h"
#include "tests/controlplane/methods.h"

#define TURNS 1500u

enum fault {
    NO_FAULT,
    FORGETS, // what was done, once
    READS_THE_PAST,
    DOES_IT_TWICE,
};

struct request {
    const char *method; // NULL: none is under way
    json_t *arguments;
    bool is_done;
    struct ipc_reply reply;
};

struct world {
    struct clients clients;
    struct random random;
    enum fault fault;
    struct coordination *machine, *past;
    struct request requests[CLIENTS_COUNT];
    uint64_t now;
};

static void forget(struct request *request)
{
    json_decref(request->arguments);
    json_decref(request->reply.result);
    json_decref(request->reply.details);
    *request = (struct request){0};
}

static void copy(struct coordination *from, struct coordination *to)
{
    json_t *state = coordination_machine.save(from);
    assert_int_equal(coordination_machine.load(to, state), ERROR_NONE);
    json_decref(state);
}

static void carry_out(struct world *world, struct request *request)
{
    const struct machine_time at = {.index = world->now, .ms = world->now};
    const struct machine_method *command =
        find_method(coordination_machine.methods, request->method);
    const struct machine_method *read = find_method(coordination_machine.reads, request->method);
    bool is_odd = random_below(&world->random, 10) == 0;
    coordination_machine.advance(world->machine, at);
    if (read) {
        bool is_past = is_odd && world->fault == READS_THE_PAST;
        read->handle(is_past ? world->past : world->machine, at, request->arguments,
                     &request->reply);
    } else {
        if (is_odd && world->fault == DOES_IT_TWICE) {
            struct request first = {.arguments = json_incref(request->arguments)};
            command->handle(world->machine, at, first.arguments, &first.reply);
            forget(&first);
        }
        command->handle(world->machine, at, request->arguments, &request->reply);
    }
    request->is_done = true;
}

static void turn(struct world *world)
{
    uint32_t client = (uint32_t)random_below(&world->random, CLIENTS_COUNT);
    struct request *request = &world->requests[client];
    world->now++;
    if (!request->method) {
        request->method = clients_ask(&world->clients, client, world->now, &request->arguments);
    } else if (random_below(&world->random, 60) == 0) {
        clients_answer(&world->clients, client, world->now, NULL);
        forget(request);
    } else if (!request->is_done) {
        carry_out(world, request);
    } else {
        clients_answer(&world->clients, client, world->now, &request->reply);
        forget(request);
    }
}

static enum linear_verdict live(uint64_t seed, enum fault fault)
{
    struct world world = {.random = random_from_seed(seed), .fault = fault};
    clients_init(&world.clients, seed);
    assert_int_equal(coordination_create(&world.machine), ERROR_NONE);
    assert_int_equal(coordination_create(&world.past), ERROR_NONE);
    for (uint32_t i = 0; i < TURNS; i++) {
        turn(&world);
        if (i == TURNS / 2 && fault == FORGETS)
            copy(world.past, world.machine);
        if (i % 50 == 0)
            copy(world.machine, world.past);
    }
    uint64_t object;
    enum linear_verdict verdict = clients_judge(&world.clients, &object);
    for (uint32_t i = 0; i < CLIENTS_COUNT; i++)
        forget(&world.requests[i]);
    coordination_destroy(world.machine);
    coordination_destroy(world.past);
    clients_fini(&world.clients);
    return verdict;
}

static void what_one_machine_says_can_be_true(void **state)
{
    for (uint64_t seed = 0; seed < 20 / TEST_SHARE; seed++)
        assert_int_equal(live(seed, NO_FAULT), LINEAR_RIGHT);
}

static void what_a_faulty_one_says_cannot(void **state)
{
    for (enum fault fault = FORGETS; fault <= DOES_IT_TWICE; fault++) {
        uint32_t found = 0;
        for (uint64_t seed = 0; seed < 8; seed++)
            found += live(seed, fault) == LINEAR_WRONG;
        assert_true(found > 0);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(what_one_machine_says_can_be_true),
        cmocka_unit_test(what_a_faulty_one_says_cannot),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
