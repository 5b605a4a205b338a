// The clients, the servers and the router behind the simulated NIC. They play TCP connections
// through the subject, check every segment that it forwards, and answer ARP. Their random numbers
// have a fixed seed, so every subject gets the same segments from the clients.
#pragma once

#include "bench/besidedpvs/nic.h"

// Prepares to play a script `count` times. Returns false if an argument is invalid.
//
// `forward` is direct, ipip, nat or fullnat, or io for a subject that only moves frames from one
// port to the other. Segments from servers pass the subject only with nat and fullnat.
//
// A script has a letter for each segment: S for SYN, A for ACK, D for data, F for FIN. Capitals are
// from the client. A script that begins with S opens a new connection. The script "D" sends one
// segment, in either direction, on a random one of the connections that the last script with a
// handshake and no FIN has left open.
bool hosts_begin(const char *forward, const char *script, uint64_t count);

// Posts the next batch, and returns the number of its TCP segments.
uint32_t hosts_send(struct nic_port ports[NIC_PORTS]);

// Takes the frames that the subject has sent. Returns NULL if each segment of the batch has arrived
// once, and correctly rewritten. Otherwise returns what is wrong.
const char *hosts_receive(struct nic_port ports[NIC_PORTS]);

uint64_t hosts_started(void);
bool hosts_are_done(void);
