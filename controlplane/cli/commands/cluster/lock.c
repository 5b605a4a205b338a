// `weirctl lock NAME -- COMMAND`: holds a lock of the cluster's while a program runs.
//
// The lock hangs on a lease, which is renewed at a third of its time. While no renewal is answered,
// others may get the lock once that time is over, as docs/topics/coordination.md has it; so the
// program gets SIGTERM earlier, and the guard kills it before that time.
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#include "base/ipc/json_get.h"
#include "base/os/clock.h"
#include "controlplane/cli/client/client.h"
#include "controlplane/cli/client/request.h"
#include "controlplane/cli/command.h"
#include "controlplane/cli/commands/cluster/lock_guard.h"

#define LOOK_NS    (250 * NANOSECONDS_PER_MILLISECOND)
#define OF_SIGNALS 128 // exit status, as of a shell: plus the signal's number

static const struct option_rule option_value = {
    "--value", "TEXT", OPTION_TEXT, .help = "value that identifies the holder [host name]"};
static const struct option_rule option_no_wait = {"--no-wait", .help = "fail if the lock is held"};

struct holder {
    struct client *client;
    const char *name;
    json_int_t lease, token;
    uint64_t ttl_ns;
    uint64_t renewed_ns; // when the last renewal that was answered was asked for
    uint64_t due_ns;     // when the next step is
    bool lost;
    int guard_fd;         // -1: no program runs
    uint64_t deadline_ns; // when the guard kills the program
    sigset_t signals, signals_before;
};

// The rest of the TTL is for the kernel to end the processes.
static uint64_t deadline_of(const struct holder *holder)
{
    return holder->renewed_ns + holder->ttl_ns * 11 / 12;
}

// Sends the deadline to the guard, and a signal to the program unless `number` is 0.
static void update_guard(const struct holder *holder, int number)
{
    if (holder->guard_fd >= 0)
        lock_guard_update(holder->guard_fd, holder->deadline_ns, number);
}

static bool is_overdue(const struct holder *holder)
{
    return holder->guard_fd >= 0 && clock_monotonic_ns() >= holder->deadline_ns;
}

static void lose(struct holder *holder, const char *why)
{
    fprintf(stderr, "weirctl: the lock %s is lost: %s\n", holder->name, why);
    holder->lost = true;
    holder->due_ns = UINT64_MAX;
    uint64_t soon_ns = clock_monotonic_ns() + holder->ttl_ns / 6;
    holder->deadline_ns = soon_ns < holder->deadline_ns ? soon_ns : holder->deadline_ns;
    update_guard(holder, SIGTERM);
}

static void renew(struct holder *holder)
{
    uint64_t asked_ns = clock_monotonic_ns();
    json_t *arguments = json_pack("{s:I}", "lease", holder->lease), *answer;
    const struct client_request request = {
        .method = "lease.renew",
        .arguments = arguments,
        .timeout_ms = (uint32_t)(holder->ttl_ns / 6 / NANOSECONDS_PER_MILLISECOND)};
    enum error error = client_try(holder->client, &request, &answer);
    bool is_over = error == ERROR_REFUSED && client_has_code(answer, "not-found");
    json_decref(answer);
    json_decref(arguments);
    if (!error && !is_overdue(holder)) {
        holder->renewed_ns = asked_ns;
        holder->deadline_ns = deadline_of(holder);
        update_guard(holder, 0);
        holder->due_ns = asked_ns + holder->ttl_ns / 3;
    } else if (is_over) {
        lose(holder, "its lease expired or was revoked");
    } else if (clock_monotonic_ns() >= holder->renewed_ns + holder->ttl_ns * 2 / 3) {
        lose(holder, "the lease could not be renewed in time");
    } else {
        holder->due_ns = clock_monotonic_ns() + holder->ttl_ns / 12;
    }
}

// Does what is due, and then waits for a signal, `most_ns` at most. Returns its number, or 0.
static int turn(struct holder *holder, uint64_t most_ns)
{
    if (clock_monotonic_ns() >= holder->due_ns)
        renew(holder);
    uint64_t now_ns = clock_monotonic_ns();
    uint64_t left_ns = holder->due_ns > now_ns ? holder->due_ns - now_ns : 0;
    left_ns = left_ns < most_ns ? left_ns : most_ns;
    const struct timespec wait = {.tv_sec = (time_t)(left_ns / NANOSECONDS_PER_SECOND),
                                  .tv_nsec = (long)(left_ns % NANOSECONDS_PER_SECOND)};
    int number = sigtimedwait(&holder->signals, NULL, &wait);
    return number > 0 ? number : 0;
}

static enum cli_exit grant(struct holder *holder, uint64_t ttl_ms)
{
    json_t *answer;
    holder->renewed_ns = clock_monotonic_ns();
    enum cli_exit outcome = client_change(
        holder->client, "lease.grant", json_pack("{s:I}", "ttl_ms", (json_int_t)ttl_ms), &answer);
    if (outcome != CLI_OK)
        return outcome;
    holder->lease = get_integer(answer, "lease");
    holder->ttl_ns = ttl_ms * NANOSECONDS_PER_MILLISECOND;
    holder->due_ns = holder->renewed_ns + holder->ttl_ns / 3;
    json_decref(answer);
    return holder->lease > 0 ? CLI_OK : request_not_understood("lease.grant");
}

// Takes the lock, or a place in its queue; asking again makes no second one.
static enum cli_exit acquire(struct holder *holder, const char *value, bool waits)
{
    json_t *arguments = json_pack("{s:s, s:I, s:s, s:b}", "lock", holder->name, "lease",
                                  holder->lease, "value", value, "wait", waits);
    if (!arguments)
        return request_not_utf8();
    json_t *answer;
    enum cli_exit outcome = client_look(holder->client, "lock.acquire", arguments, &answer);
    if (outcome != CLI_OK)
        return outcome;
    holder->token = get_integer(answer, "token");
    json_decref(answer);
    return CLI_OK;
}

// Whether it is this one's turn.
static void look(struct holder *holder)
{
    json_t *answer, *arguments = json_pack("{s:s}", "lock", holder->name);
    const struct client_request request = {
        .method = "lock.get",
        .arguments = arguments,
        .timeout_ms = (uint32_t)(holder->ttl_ns / 6 / NANOSECONDS_PER_MILLISECOND)};
    enum error error = client_try(holder->client, &request, &answer);
    if (!error && get_integer(answer, "lease") == holder->lease)
        holder->token = get_integer(answer, "token");
    json_decref(answer);
    json_decref(arguments);
}

static enum cli_exit wait_for_lock(struct holder *holder, const struct options *options)
{
    char host[256] = "";
    gethostname(host, sizeof(host) - 1);
    const char *value =
        options_given(options, &option_value) ? options_text(options, &option_value) : host;
    enum cli_exit outcome = acquire(holder, value, !options_given(options, &option_no_wait));
    // A slow response can leave too little of the lease to start the program on.
    while (outcome == CLI_OK && (holder->token == 0 || clock_monotonic_ns() >= holder->due_ns)) {
        int number = turn(holder, holder->token == 0 ? LOOK_NS : 0);
        if (holder->lost)
            return CLI_UNREACHABLE;
        if (number > 0 && number != SIGCHLD)
            return (enum cli_exit)(OF_SIGNALS + number);
        look(holder);
    }
    return outcome;
}

static enum cli_exit run(struct holder *holder, const char *const *words)
{
    char token[24];
    snprintf(token, sizeof(token), "%lld", holder->token);
    setenv("WEIR_TOKEN", token, 1);
    holder->deadline_ns = deadline_of(holder);
    // On a terminal the program stays in the foreground, where it may read.
    const struct lock_job job = {.words = words,
                                 .signal_mask = &holder->signals_before,
                                 .is_grouped = !isatty(STDIN_FILENO),
                                 .deadline_ns = holder->deadline_ns};
    pid_t guard = lock_guard_start(&job, &holder->guard_fd);
    if (guard < 0)
        return request_no_memory();
    int code = 0;
    while (!lock_guard_has_ended(guard, &code)) {
        int number = turn(holder, UINT64_MAX);
        // A terminal interrupts all of its foreground itself.
        if (number > 0 && number != SIGCHLD && (job.is_grouped || number != SIGINT))
            update_guard(holder, number);
    }
    if (!holder->lost && is_overdue(holder))
        lose(holder, "the lease could not be renewed in time");
    close(holder->guard_fd);
    return holder->lost ? CLI_UNREACHABLE : (enum cli_exit)code;
}

// Ends as the program does (with 128 and the signal, where one ended it), or with CLI_UNREACHABLE
// where the lock was lost before.
static enum cli_exit lock_run(const struct invocation *invocation)
{
    const struct options *options = invocation->options;
    if (!options_check_lease_ttl(options))
        return request_bad_ttl();
    struct holder holder = {.name = invocation->arguments[0], .guard_fd = -1};
    static const int numbers[] = {SIGCHLD, SIGINT, SIGTERM, SIGHUP};
    sigemptyset(&holder.signals);
    for (size_t i = 0; i < sizeof(numbers) / sizeof(numbers[0]); i++)
        sigaddset(&holder.signals, numbers[i]);
    sigprocmask(SIG_BLOCK, &holder.signals, &holder.signals_before);
    signal(SIGCHLD, SIG_DFL); // who started this one may ignore it, and there would be no status

    enum cli_exit outcome = client_open(options, &holder.client);
    if (outcome != CLI_OK)
        return outcome;
    outcome = grant(&holder, options_number(options, &option_ttl));
    if (outcome == CLI_OK) {
        outcome = wait_for_lock(&holder, options);
        if (outcome == CLI_OK)
            outcome = run(&holder, invocation->program);
        json_t *answer;
        if (!holder.lost &&
            client_change(holder.client, "lease.revoke", json_pack("{s:I}", "lease", holder.lease),
                          &answer) == CLI_OK)
            json_decref(answer);
    }
    client_close(holder.client);
    return outcome;
}

const struct command lock_commands[] = {
    {
        .words = {"lock"},
        .arguments = {ARGUMENT_LOCK, ARGUMENT_PROGRAM},
        .usage = "NAME -- COMMAND",
        .help = "run a program while holding a lock; $WEIR_TOKEN is the fencing token",
        .example = "weirctl lock nightly --no-wait -- /usr/local/bin/report --all",
        .options = {&option_controlplane, &option_ttl, &option_value, &option_no_wait},
        .run = lock_run,
    },
    {
        .words = {"elect"},
        .arguments = {ARGUMENT_LOCK, ARGUMENT_PROGRAM},
        .usage = "NAME -- COMMAND",
        .help = "campaign in an election and run a program while leader",
        .example = "weirctl elect primary --value 10.2.0.11:5432 -- /usr/local/bin/serve",
        .options = {&option_controlplane, &option_ttl, &option_value},
        .run = lock_run,
    },
    {.words = {NULL}},
};
