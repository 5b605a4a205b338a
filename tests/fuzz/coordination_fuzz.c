// What strangers say to the machine of keys, leases and locks, one request a line: a refusal must
// change nothing, and what it is saved as must be a state that is saved the same again. A line that
// is no request but an object is taken for a state: whatever is in it, the machine goes on.
#include "tests/fuzz/fuzz.h"

#include <string.h>

#include "base/check.h"
#include "controlplane/coordination/coordination.h"
#include "tests/controlplane/methods.h"

#define LINES_MAX 64u

static const struct machine *const machine = &coordination_machine;

static void ask(struct coordination *coordination, struct machine_time at, const char *name,
                const json_t *arguments)
{
    const struct machine_method *method = find_method_or_read(machine, name);
    if (!method)
        return;
    json_t *before = machine->save(coordination);
    struct ipc_reply reply = {.fd = -1};
    method->handle(coordination, at, arguments, &reply);
    CHECK((reply.code != NULL) != (reply.result != NULL));
    json_t *after = machine->save(coordination);
    CHECK(!reply.code || json_equal(before, after));
    json_decref(before);
    json_decref(after);
    json_decref(reply.result);
    json_decref(reply.details);
}

static void reload(struct coordination *coordination)
{
    json_t *state = machine->save(coordination);
    CHECK(machine->load(coordination, state) == ERROR_NONE);
    json_t *again = machine->save(coordination);
    CHECK(json_equal(state, again));
    json_decref(state);
    json_decref(again);
}

static void take_line(struct coordination *coordination, struct machine_time at, json_t *line)
{
    const char *name = json_string_value(json_object_get(line, "method"));
    if (name)
        ask(coordination, at, name, json_object_get(line, "arguments"));
    else
        machine->load(coordination, line);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct coordination *coordination;
    CHECK(coordination_create(&coordination) == ERROR_NONE);
    struct machine_time at = {.index = 1, .ms = 1000};
    for (uint32_t lines = 0; size > 0 && lines < LINES_MAX; lines++) {
        const uint8_t *end = memchr(data, '\n', size);
        size_t length = end ? (size_t)(end - data) : size;
        // Its length is how long the machine had nothing to do.
        at = (struct machine_time){.index = at.index + 1, .ms = at.ms + length * 10};
        machine->advance(coordination, at);
        json_t *line = json_loadb((const char *)data, length, 0, NULL);
        take_line(coordination, at, line);
        json_decref(line);
        data += length + (end != NULL);
        size -= length + (end != NULL);
    }
    reload(coordination);
    coordination_destroy(coordination);
    return 0;
}
