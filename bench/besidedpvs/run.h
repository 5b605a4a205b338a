// Runs the commands of bench/beside-dpvs in the subject's packet worker, and times the subject.
//
// A command is a line on standard input: FORWARD SCRIPT COUNT RATE. hosts.h explains the first
// three. RATE is in scripts per second, and 0 is unlimited. The result is a line on standard
// output: "nic: " and a JSON object with `error`, or with the `slices` of the run, as pairs of
// packets and nanoseconds.
//
// The clock stops while the hosts check a batch, wait for the rate, and write the next batch. The
// worker is held up in its driver meanwhile. So it never idles, and all its time counts, timers and
// expiry included.
#pragma once

#include "bench/besidedpvs/nic.h"

// Called when the subject has received its whole batch. Returns false if it has yet to send some of
// it. Otherwise the sent frames are consumed, and the next batch is posted.
bool run_exchange(struct nic_port ports[NIC_PORTS]);
