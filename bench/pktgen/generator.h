// The generator's shell: one thread that sends a trial's packets, receives what comes back, and
// answers its neighbours meanwhile.
#pragma once

#include <stdbool.h>

#include "bench/pktgen/handshakes.h"
#include "bench/pktgen/options.h"
#include "bench/pktgen/report.h"
#include "dataplane/packet/port/port.h"

#define GENERATOR_BURST 32u // packets in hand besides those in queues

// RFC 2544 section 23: two seconds for what is still under way, and five for the device to settle
// before the next trial.
#define GENERATOR_RESIDUAL_SECONDS 2
#define GENERATOR_SETTLE_SECONDS   5

struct generator {
    struct options options;
    struct port *tx; // borrowed
    struct port *rx; // borrowed; may be tx
    struct frames frames;
    struct handshakes handshakes;
    uint16_t trial;  // the last one's; packets of another are not counted
    bool began;      // there was one
    bool in_series;  // trials follow one another: what one left must not disturb the next
    uint64_t looked; // when the devices were last asked for packets

    // For --expect.
    struct damage damage; // since the last report, including warm-up and failed trials
    uint32_t sample_every, since_sample; // frames
};

// Waits for the links of NICs, and flaps the sender's if the options say so. Returns false after
// printing the reason, or if the generator was told to stop.
bool generator_prepare_links(const struct generator *generator);

// Learns the next hop's MAC address, if it is to be asked for. False when it is not known, which is
// said unless the generator was told to stop.
bool generator_resolve(struct generator *generator);

// Announces the server, and sends single packets until one comes back. After a few seconds without
// one, it prints a warning and returns.
void generator_probe(struct generator *generator);

// Sends frames at `rate` packets a second for `seconds`, and waits for what is under way.
struct result generator_run(struct generator *generator, uint64_t rate, uint32_t seconds);

// A signal's handler: whatever runs ends soon.
void generator_stop(int signal);
bool generator_is_stopping(void);
