// `weirctl cache simulate`: compares the eviction policies on a trace. It needs no daemon.
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>

#include "base/memory.h"
#include "base/os/file.h"
#include "controlplane/cli/client/request.h"
#include "controlplane/cli/command.h"
#include "controlplane/cli/view/table.h"
#include "controlplane/simulator/simulator.h"

#define BELADY    CACHE_POLICY_KINDS // follows the policies in each set of results
#define SIZES_MAX 4U
#define LINE_SIZE (1U << 20)

static const struct option_rule option_memory = {
    "--memory", "SIZE", OPTION_BYTES,
    .help = "cache size, such as 256MiB [1, 5, 20 and 50 % of all objects]"};

// Without --memory, the cache has these percentages of the working set.
static const uint32_t percentages[SIZES_MAX] = {1, 5, 20, 50};

struct report {
    struct workload workload;
    uint64_t uncacheable, unreadable, first_unreadable; // lines
    uint32_t size_count;
    uint64_t capacities[SIZES_MAX];
    struct simulation results[SIZES_MAX][BELADY + 1];
};

static enum cli_exit fail(const char *path, const char *problem, const char *remedy)
{
    fputs("weirctl: ", stderr);
    table_clean(path, stderr);
    fprintf(stderr, ": %s\n", problem);
    if (remedy)
        fprintf(stderr, "  %s\n", remedy);
    return CLI_LOCAL;
}

// Returns why a file that begins with this line is not a text that can be read, or NULL.
static const char *encoding_remedy(const char *line, size_t size)
{
    if (size >= 2 && (memcmp(line, "\xff\xfe", 2) == 0 || memcmp(line, "\xfe\xff", 2) == 0))
        return "convert it: iconv -f utf-16 -t utf-8 FILE | weirctl cache simulate -";
    if ((size >= 2 && memcmp(line, "\x1f\x8b", 2) == 0) ||
        (size >= 4 && memcmp(line, "\x28\xb5\x2f\xfd", 4) == 0))
        return "decompress it: zcat FILE | weirctl cache simulate - (or zstdcat)";
    return NULL;
}

static enum cli_exit read_lines(const char *path, FILE *file, struct report *report)
{
    char *line = memory_need(LINE_SIZE);
    const char *remedy = NULL;
    enum error error = ERROR_NONE;
    ssize_t size;
    for (uint64_t number = 1; !error && (size = file_read_line(file, line, LINE_SIZE)) > 0;
         number++) {
        struct workload_request request;
        if (number == 1 && (remedy = encoding_remedy(line, (size_t)size)))
            break;
        enum workload_line kind = workload_parse_line(span_of(line, (size_t)size), &request);
        if (kind == LINE_REQUEST)
            error = workload_add(&report->workload, request);
        report->uncacheable += kind == LINE_UNCACHEABLE;
        if (kind == LINE_UNREADABLE && report->unreadable++ == 0)
            report->first_unreadable = number;
    }
    int cause = errno;
    free(line);
    if (remedy)
        return fail(path, "not plain text", remedy);
    if (error)
        return fail(path, "the trace is too long", "use a part of it, for example with head -n");
    if (!feof(file) && cause == EFBIG)
        return fail(path, "a line is longer than 1 MiB",
                    "use a text file with one request per line");
    if (!feof(file))
        return fail(path, strerror(cause), NULL);
    if (report->workload.request_count == 0)
        return fail(
            path, "no cacheable requests",
            "use a JSON or combined access log, or lines of KEY, KEY SIZE or TIME KEY SIZE");
    return CLI_OK;
}

static enum cli_exit read_trace(const char *path, struct report *report)
{
    if (strcmp(path, "-") == 0)
        return read_lines("standard input", stdin, report);
    FILE *file = fopen(path, "re");
    if (!file)
        return fail(path, strerror(errno), NULL);
    enum cli_exit result = read_lines(path, file, report);
    fclose(file);
    return result;
}

// `memory` is 0 for the default sizes.
static enum error simulate(struct report *report, uint64_t memory)
{
    const struct workload *workload = &report->workload;
    enum error error = ERROR_NONE;
    report->size_count = memory ? 1 : SIZES_MAX;
    for (uint32_t i = 0; i < report->size_count && !error; i++) {
        uint64_t capacity = memory ? memory : workload_working_set(workload) / 100 * percentages[i];
        report->capacities[i] = capacity;
        error = simulate_belady(workload, capacity, &report->results[i][BELADY]);
        for (enum cache_policy_kind kind = 0; kind < CACHE_POLICY_KINDS && !error; kind++)
            error = simulate_policy(workload, kind, capacity, &report->results[i][kind]);
    }
    return error;
}

static const char *policy_name(uint32_t policy)
{
    return policy == BELADY ? "belady" : cache_policy_name(policy);
}

static double ratio(uint64_t part, uint64_t whole)
{
    return whole ? (double)part / (double)whole : 1;
}

static enum error print_json(const struct report *report)
{
    json_t *rows = json_array();
    bool failed = false;
    for (uint32_t i = 0; i < report->size_count; i++) {
        for (uint32_t policy = 0; policy <= BELADY; policy++) {
            const struct simulation *result = &report->results[i][policy];
            json_t *row =
                json_pack("{sI ss sI sf sf}", "memory_bytes", (json_int_t)report->capacities[i],
                          "policy", policy_name(policy), "hits", (json_int_t)result->hits,
                          "hit_ratio", ratio(result->hits, result->requests), "byte_hit_ratio",
                          ratio(result->hit_bytes, result->bytes));
            failed |= json_array_append_new(rows, row) != 0;
        }
    }
    const struct workload *workload = &report->workload;
    json_t *all = json_pack("{sI sI sI sI sI so}", "requests", (json_int_t)workload->request_count,
                            "objects", (json_int_t)workload->object_count, "working_set_bytes",
                            (json_int_t)workload_working_set(workload), "uncacheable_lines",
                            (json_int_t)report->uncacheable, "unreadable_lines",
                            (json_int_t)report->unreadable, "results", rows);
    failed |= !all;
    if (!failed)
        request_print_json(all, stdout);
    json_decref(all);
    return failed ? ERROR_NO_MEMORY : ERROR_NONE;
}

static enum error print_table(const struct report *report)
{
    static const struct table_column columns[] = {
        {"MEMORY", TABLE_RIGHT},         {"POLICY", TABLE_LEFT},     {"HIT RATIO", TABLE_RIGHT},
        {"BYTE HIT RATIO", TABLE_RIGHT}, {"OF BELADY", TABLE_RIGHT},
    };
    const struct workload *workload = &report->workload;
    char bytes[TABLE_BYTES_SIZE];
    struct table table;
    if (table_init(&table, columns, COUNT_OF(columns)) != ERROR_NONE)
        return ERROR_NO_MEMORY;
    printf("%" PRIu32 " requests for %" PRIu32 " objects of %s in all; %" PRIu64
           " uncacheable requests skipped\n\n",
           workload->request_count, workload->object_count,
           table_bytes(workload_working_set(workload), bytes), report->uncacheable);
    for (uint32_t i = 0; i < report->size_count; i++) {
        for (uint32_t policy = 0; policy <= BELADY; policy++) {
            const struct simulation *result = &report->results[i][policy];
            table_cell(&table, table_bytes(report->capacities[i], bytes));
            table_cell(&table, policy_name(policy));
            table_cell_format(&table, "%.2f%%", 100 * ratio(result->hits, result->requests));
            table_cell_format(&table, "%.2f%%", 100 * ratio(result->hit_bytes, result->bytes));
            table_cell_format(&table, "%.1f%%",
                              100 * ratio(result->hits, report->results[i][BELADY].hits));
        }
    }
    enum error error = table_print(&table, stdout);
    table_fini(&table);
    return error;
}

static enum cli_exit cache_simulate(const struct invocation *invocation)
{
    const struct options *options = invocation->options;
    uint64_t memory = options_number(options, &option_memory);
    if (options_given(options, &option_memory) && (memory == 0 || memory > INT64_MAX))
        return CLI_FAIL(CLI_USAGE, "--memory needs a size, such as 256MiB\n");
    struct report report = {0};
    enum cli_exit result = read_trace(invocation->arguments[0], &report);
    if (result == CLI_OK && report.unreadable > 0)
        fprintf(stderr,
                "weirctl: warning: skipped %" PRIu64 " unreadable lines, first line %" PRIu64 "\n",
                report.unreadable, report.first_unreadable);
    if (result == CLI_OK &&
        (simulate(&report, memory) != ERROR_NONE ||
         (options_given(options, &option_json) ? print_json : print_table)(&report) != ERROR_NONE))
        result = fail(invocation->arguments[0], "out of memory", NULL);
    workload_fini(&report.workload);
    return result;
}

const struct command cache_simulate_commands[] = {
    {
        .words = {"cache", "simulate"},
        .arguments = {ARGUMENT_PATH},
        .usage = "FILE",
        .help = "compare eviction policies on an access log or a trace (`-`: stdin)",
        .example = "weirctl cache simulate access.log --memory 256MiB",
        .options = {&option_json, &option_memory},
        .target = TARGET_FILES,
        .run = cache_simulate,
    },
    {.words = {NULL}},
};
