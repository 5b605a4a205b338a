// `weirctl top`: live rates from the data plane's statistics segment, which it maps. Reading costs
// the data plane nothing; only an idle one is asked now and then whether it still lives.
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <time.h>
#include <unistd.h>

#include "base/os/clock.h"
#include "base/stats/stats.h"
#include "controlplane/cli/client/request.h"
#include "controlplane/cli/command.h"
#include "controlplane/cli/commands/node/rates.h"
#include "controlplane/cli/view/screen.h"

#define TERMINAL_ROWS_DEFAULT    24
#define TERMINAL_COLUMNS_DEFAULT 80
#define TERMINAL_ROWS_AROUND     6 // headings, the line, the remark below, the cursor

static const struct option_rule option_interval = {"--interval", "INTERVAL", OPTION_DURATION, 1000,
                                                   .help = "time between lines [1s]"};

enum top_form {
    TOP_SCREEN, // a terminal, redrawn
    TOP_LINES,
    TOP_JSON,
};

#define PLANES_MAX 3

// `plane` NULL: the only one.
static enum cli_exit map_segment(struct ipc_client *client, const char *plane,
                                 struct stats_reader **reader)
{
    json_t *answer;
    int fd;
    enum cli_exit result =
        request_call(client, "statistics", json_pack("{ss*}", "plane", plane), &answer, &fd);
    if (result != CLI_OK)
        return result;
    json_decref(answer);
    if (fd < 0)
        return request_not_understood("statistics");
    enum error error = stats_reader_open(fd, reader);
    close(fd);
    if (error == ERROR_NO_MEMORY)
        return request_no_memory();
    return error ? request_not_understood("statistics") : CLI_OK;
}

struct segments {
    struct stats_reader *readers[PLANES_MAX]; // owned
    size_t count;
};

// Those of all planes that run.
static enum cli_exit map_segments(struct ipc_client *client, struct segments *segments)
{
    json_t *status;
    enum cli_exit result = request_call(client, "show.status", NULL, &status, NULL);
    if (result != CLI_OK)
        return result;
    const json_t *planes = json_object_get(status, "planes");
    size_t count = planes ? json_array_size(planes) : 1;
    for (size_t i = 0; i < count && i < PLANES_MAX && result == CLI_OK; i++) {
        result = map_segment(client, json_string_value(json_array_get(planes, i)),
                             &segments->readers[i]);
        segments->count += result == CLI_OK;
    }
    json_decref(status);
    if (result == CLI_OK && segments->count == 0)
        result = request_not_understood("show.status");
    return result;
}

// What of the terminal is ours. LINES in the environment leaves the rows above to who set it.
static void terminal_size(size_t *rows, size_t *columns)
{
    struct winsize size;
    bool known = ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) == 0;
    *rows = known && size.ws_row > 0 ? size.ws_row : TERMINAL_ROWS_DEFAULT;
    *columns = known && size.ws_col > 0 ? size.ws_col : TERMINAL_COLUMNS_DEFAULT;
    const char *lines = getenv("LINES");
    size_t ours = lines ? strtoul(lines, NULL, 10) : 0;
    if (ours > 0 && ours < *rows)
        *rows = ours;
}

static enum error paint(const struct rates *rates, struct screen *screen)
{
    char *text = NULL;
    size_t length, rows, columns;
    FILE *frame = open_memstream(&text, &length);
    if (!frame)
        return ERROR_NO_MEMORY;
    terminal_size(&rows, &columns);
    if (rates_print_headings(rates, frame))
        rates_print_line(rates, frame);
    fputc('\n', frame);
    size_t left = rows > TERMINAL_ROWS_AROUND ? rows - TERMINAL_ROWS_AROUND : 1;
    enum error error = rates_print_table(rates, left, frame);
    if (fclose(frame) != 0)
        error = ERROR_NO_MEMORY;
    if (!error)
        screen_paint(screen, text, rows, columns, stdout);
    free(text);
    return error;
}

static enum cli_exit print(const struct rates *rates, enum top_form form, struct screen *screen)
{
    enum error error = ERROR_NONE;
    if (form == TOP_SCREEN)
        error = paint(rates, screen);
    else if (form == TOP_JSON)
        error = rates_print_json(rates, stdout);
    else
        rates_print_line(rates, stdout);
    return error ? request_no_memory() : CLI_OK;
}

// A dead data plane's segment stays mapped and never changes; so does an idle one's.
static enum cli_exit check_alive(struct ipc_client *client)
{
    json_t *answer;
    enum cli_exit result = request_call(client, "show.status", NULL, &answer, NULL);
    if (result == CLI_OK)
        json_decref(answer);
    return result;
}

static void wait_until(uint64_t ns)
{
    struct timespec until = {.tv_sec = (time_t)(ns / NANOSECONDS_PER_SECOND),
                             .tv_nsec = (long)(ns % NANOSECONDS_PER_SECOND)};
    while (clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &until, NULL) == EINTR)
        ;
}

// `count` looks at the rates, or no end where it is 0.
static enum cli_exit watch(struct ipc_client *client, struct rates *rates, enum top_form form,
                           uint64_t interval_ns, uint64_t count)
{
    if (form == TOP_LINES && !rates_print_headings(rates, stdout))
        return request_not_understood("statistics");
    fflush(stdout);
    struct screen screen = {.painted = 0};
    uint64_t next_ns = clock_monotonic_ns();
    for (uint64_t i = 0; count == 0 || i < count; i++) {
        next_ns += interval_ns;
        wait_until(next_ns);
        enum cli_exit result = CLI_OK;
        if (!rates_turn(rates, clock_monotonic_ns()))
            result = check_alive(client);
        if (result == CLI_OK)
            result = print(rates, form, &screen);
        if (result != CLI_OK)
            return result;
        if (fflush(stdout) != 0)
            break; // main() tells
    }
    return CLI_OK;
}

static enum cli_exit top_run(const struct invocation *invocation)
{
    const struct options *options = invocation->options;
    uint64_t interval_ns = options_number(options, &option_interval) * NANOSECONDS_PER_MILLISECOND;
    enum top_form form = TOP_LINES;
    if (options_given(options, &option_json))
        form = TOP_JSON;
    else if (isatty(STDOUT_FILENO) && !options_given(options, &option_count))
        form = TOP_SCREEN;

    struct ipc_client *client;
    struct segments segments = {.count = 0};
    struct rates *rates = NULL;
    enum cli_exit result = request_open(options, &client);
    if (result != CLI_OK)
        return result;
    result = map_segments(client, &segments);
    if (result == CLI_OK &&
        rates_create((const struct stats_reader *const *)segments.readers, segments.count,
                     clock_monotonic_ns(), &rates) != ERROR_NONE)
        result = request_no_memory();
    if (rates) {
        result = watch(client, rates, form, interval_ns, options_number(options, &option_count));
        rates_destroy(rates);
    }
    while (segments.count > 0)
        stats_reader_close(segments.readers[--segments.count]);
    ipc_client_close(client);
    return result;
}

const struct command top_commands[] = {
    {
        .words = {"top"},
        .help = "print live rates from shared memory, one line per interval",
        .example = "weirctl top --count 10 --interval 500ms",
        .options = {&option_json, &option_count, &option_interval},
        .run = top_run,
    },
    {.words = {NULL}},
};
