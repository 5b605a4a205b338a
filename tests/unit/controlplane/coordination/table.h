// A machine and what is said to it, as a table: method, arguments, and the answer. JSON is written
// with single quotes here. Of a refusal the answer is its code, and the details behind it if there
// are any.
#pragma once

#include "tests/test.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "controlplane/coordination/coordination_priv.h"
#include "tests/controlplane/methods.h"

struct table {
    struct coordination *coordination;
    struct machine_time at;
};

static inline void table_close(struct table *table)
{
    coordination_destroy(table->coordination);
}

static inline void swap_quotes(char *text, char from, char to)
{
    while ((text = strchr(text, from)))
        *text = to;
}

// The answer, the caller's to free.
static inline char *table_hear(const struct table *table, const char *name, const json_t *arguments)
{
    const struct machine_method *method = find_method_or_read(&coordination_machine, name);
    assert_non_null(method);
    struct ipc_reply reply = {.fd = -1};
    method->handle(table->coordination, table->at, arguments, &reply);
    char *answer = NULL;
    if (reply.code) {
        assert_null(reply.result);
        assert_true(reply.message[0] && reply.remedy[0]);
        char *details = reply.details ? json_dumps(reply.details, JSON_COMPACT) : strdup("");
        assert_true(asprintf(&answer, "%s%s%s", reply.code, *details ? " " : "", details) > 0);
        free(details);
        json_decref(reply.details);
    } else {
        assert_non_null(reply.result);
        answer = json_dumps(reply.result, JSON_COMPACT);
        json_decref(reply.result);
    }
    swap_quotes(answer, '"', '\'');
    return answer;
}

static inline void table_say(struct table *table, const char *method, const char *arguments,
                             const char *expected)
{
    char *text = strdup(arguments);
    swap_quotes(text, '\'', '"');
    json_t *json = json_loads(text, 0, NULL);
    assert_non_null(json);
    char *answer = table_hear(table, method, json);
    if (strcmp(answer, expected) != 0)
        print_error("%s %s\n", method, arguments);
    assert_string_equal(answer, expected);
    free(answer);
    json_decref(json);
    free(text);
}

// An entry after so long, whatever the machine wanted.
static inline void table_jump(struct table *table, uint64_t ms)
{
    table->at.index++;
    table->at.ms += ms;
    coordination_machine.advance(table->coordination, table->at);
}

static inline void table_open(struct table *table)
{
    *table = (struct table){.at = {.ms = 1000000}};
    assert_int_equal(coordination_create(&table->coordination), ERROR_NONE);
    table_jump(table, 0);
}

// Time goes on as under a leader, which never lets it stand still for longer than it may.
static inline void table_wait(struct table *table, uint64_t ms)
{
    uint64_t until = table->at.ms + ms;
    while (table->at.ms < until) {
        uint64_t next = coordination_machine.ends_ms(table->coordination);
        assert_true(next > table->at.ms);
        table_jump(table, (next < until ? next : until) - table->at.ms);
    }
}
