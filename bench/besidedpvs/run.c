#include "bench/besidedpvs/run.h"

#include <poll.h>
#include <rte_cycles.h>
#include <rte_pause.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "bench/besidedpvs/hosts.h"

#define SLICES           40U
#define EMPTY_POLLS_LOST 1000U // after so many, the subject has dropped what it did not send

static struct {
    bool active;
    uint64_t count, rate;
    uint64_t began_tsc, resumed_tsc;
    uint32_t outstanding; // the TCP segments in the current batch
    uint32_t empty_polls;
    struct {
        uint64_t packets, cycles;
    } slices[SLICES + 1]; // the last one begins when the last script does, and is not reported
} run;

static void finish(const char *error)
{
    run.active = false;
    run.outstanding = 0;
    flockfile(stdout);
    if (error) {
        printf("\nnic: {\"error\": \"%s\"}\n", error);
    } else {
        printf("\nnic: {\"slices\": [");
        for (uint32_t i = 0; i < SLICES; i++)
            printf("%s[%" PRIu64 ", %.0f]", i ? ", " : "", run.slices[i].packets,
                   1e9 * (double)run.slices[i].cycles / (double)rte_get_tsc_hz());
        printf("]}\n");
    }
    fflush(stdout);
    funlockfile(stdout);
}

static void read_command(void)
{
    struct pollfd input = {.fd = STDIN_FILENO, .events = POLLIN};
    char line[128];
    if (poll(&input, 1, 1) != 1 || !fgets(line, sizeof(line), stdin))
        return;
    char *rest = line;
    const char *forward = strsep(&rest, " "), *script = strsep(&rest, " ");
    memset(&run, 0, sizeof(run));
    if (rest) {
        run.count = strtoull(rest, &rest, 10);
        run.rate = strtoull(rest, NULL, 10);
    }
    run.active = run.count > 0 && hosts_begin(forward, script, run.count);
    run.began_tsc = rte_rdtsc();
    if (!run.active)
        finish("invalid command");
}

static void wait_for_rate(void)
{
    if (run.rate == 0)
        return;
    const uint64_t due = run.began_tsc + hosts_started() * (rte_get_tsc_hz() / run.rate);
    while (rte_rdtsc() < due)
        rte_pause();
}

bool run_exchange(struct nic_port ports[NIC_PORTS])
{
    if (ports[NIC_FRONT].tx_count + ports[NIC_BACK].tx_count < run.outstanding &&
        ++run.empty_polls < EMPTY_POLLS_LOST)
        return false;
    const uint64_t cycles = rte_rdtsc_precise() - run.resumed_tsc;
    run.empty_polls = 0;
    const char *error = hosts_receive(ports);
    if (!run.active) {
        read_command();
    } else if (error) {
        finish(error);
    } else {
        const uint64_t slice = hosts_started() * SLICES / run.count;
        run.slices[slice].packets += run.outstanding;
        run.slices[slice].cycles += cycles;
        if (hosts_are_done())
            finish(NULL);
    }
    if (run.active) {
        wait_for_rate();
        run.outstanding = hosts_send(ports);
    }
    run.resumed_tsc = rte_rdtsc_precise();
    return true;
}
