#include "controlplane/cli/commands/packet/stages.h"

#include "base/ipc/json_get.h"
#include "controlplane/cli/client/show.h"

#include <stdbool.h>

static const struct option_rule option_worker = {"--worker", "N", OPTION_NUMBER,
                                                 .allows_zero = true,
                                                 .help = "only this worker, numbered from 0"};

static double ratio(json_int_t part, json_int_t whole)
{
    return whole > 0 ? (double)part / (double)whole : 0;
}

// The count under a key in worker `at` and, of it, the stage at `stage`; before there was an answer
// it was 0.
static json_int_t count_at(const json_t *answer, size_t at, size_t stage, const char *key)
{
    const json_t *worker = json_array_get(json_object_get(answer, "workers"), at);
    return get_integer(json_array_get(json_object_get(worker, "stages"), stage), key);
}

static json_int_t gained(const json_t *before, const json_t *now, size_t worker, const char *key)
{
    const json_t *then = json_array_get(json_object_get(before, "workers"), worker);
    return get_integer(json_array_get(json_object_get(now, "workers"), worker), key) -
           get_integer(then, key);
}

struct selection {
    const json_t *before, *now;
    json_int_t worker;
};

static bool is_wanted(const struct selection *of, size_t worker)
{
    return of->worker == STAGES_ALL_WORKERS || (json_int_t)worker == of->worker;
}

static json_int_t sum(const struct selection *of, size_t stage, const char *key)
{
    json_int_t total = 0;
    for (size_t w = 0; w < json_array_size(json_object_get(of->now, "workers")); w++) {
        if (is_wanted(of, w))
            total += count_at(of->now, w, stage, key) - count_at(of->before, w, stage, key);
    }
    return total;
}

// `elapsed`: cycles of the workers that are wanted.
static json_t *row_of(const struct selection *of, const json_t *stage, size_t index,
                      json_int_t elapsed)
{
    json_int_t calls = sum(of, index, "calls");
    json_int_t packets = sum(of, index, "packets");
    json_int_t cycles = sum(of, index, "cycles");
    json_t *row =
        json_pack("{s:O, s:O, s:I, s:I, s:I, s:f}", "stage", json_object_get(stage, "stage"),
                  "help", json_object_get(stage, "help"), "calls", calls, "packets", packets,
                  "cycles", cycles, "share_percent", 100 * ratio(cycles, elapsed));
    if (calls > 0)
        json_object_set_new(row, "packets_per_call", json_real(ratio(packets, calls)));
    if (packets > 0)
        json_object_set_new(row, "cycles_per_packet", json_real(ratio(cycles, packets)));
    return row;
}

json_t *stages_since(const json_t *before, const json_t *now, json_int_t worker)
{
    const json_t *workers = json_object_get(now, "workers");
    if (!json_is_array(workers))
        return NULL;
    const struct selection of = {.before = before, .now = now, .worker = worker};
    json_t *stages = json_array();
    json_t *loads = json_array();
    json_int_t elapsed = 0;
    size_t index;
    const json_t *item;
    json_array_foreach(workers, index, item)
    {
        if (!is_wanted(&of, index))
            continue;
        json_int_t cycles = gained(before, now, index, "cycles");
        elapsed += cycles;
        json_array_append_new(
            loads, json_pack("{s:i, s:O, s:f}", "worker", (int)index, "core",
                             json_object_get(item, "core"), "busy_percent",
                             100 * ratio(gained(before, now, index, "busy_cycles"), cycles)));
    }
    const json_t *names = json_object_get(json_array_get(workers, 0), "stages");
    json_array_foreach(names, index, item)
        json_array_append_new(stages, row_of(&of, item, index, elapsed));
    return json_pack("{s:o, s:o}", "stages", stages, "workers", loads);
}

// What stages_since() made: the stages, then how busy the workers were.
static enum error view_stages(const json_t *result, bool all, FILE *out, FILE *notes)
{
    static const struct view stages = {
        .rows = "stages",
        .hidden = "calls",
        .none = "no stage was called",
        .columns =
            {
                {"STAGE", "stage", VIEW_TEXT, NULL},
                {"CALLS", "calls", VIEW_COUNT, NULL},
                {"PACKETS", "packets", VIEW_COUNT, NULL},
                {"PACKETS/CALL", "packets_per_call", VIEW_REAL, NULL},
                {"CYCLES/PACKET", "cycles_per_packet", VIEW_REAL, NULL},
                {"SHARE", "share_percent", VIEW_PERCENT, NULL},
                {"DESCRIPTION", "help", VIEW_TEXT, NULL},
            },
    };
    static const struct view workers = {
        .rows = "workers",
        .none = "no such worker: weirctl show workers lists them",
        .columns =
            {
                {"WORKER", "worker", VIEW_COUNT, NULL},
                {"CORE", "core", VIEW_COUNT, NULL},
                {"BUSY", "busy_percent", VIEW_PERCENT, NULL},
            },
    };
    enum error error = view_print(&stages, result, all, out, notes);
    return error ? error : view_print_below(&workers, result, all, out, notes);
}

static json_t *prepare_stages(const struct options *options, const json_t *before,
                              const json_t *now)
{
    return stages_since(before, now,
                        options_given(options, &option_worker)
                            ? (json_int_t)options_number(options, &option_worker)
                            : STAGES_ALL_WORKERS);
}

static enum cli_exit show_stages(const struct invocation *invocation)
{
    return show_prepared(invocation, NULL, prepare_stages);
}

const struct command stages_commands[] = {
    {
        .words = {"show", "stages"},
        .help = "calls, packets per call and cycles per packet for each stage",
        .example = "weirctl show stages --watch=1s",
        .options = {SHOW_OPTIONS, &option_all, &option_worker},
        .method = "show.stages",
        .view = view_stages,
        .run = show_stages,
    },
    {.words = {NULL}},
};
