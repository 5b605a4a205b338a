// Gives each stream worker its own OpenSSL library context, whose locks no other worker takes.
#pragma once

#include "base/transport/transport.h"

// Creates the library contexts, and applies openssl.cnf to each. Call it once, before the process
// has threads or drops privileges: loading that file also rewrites global state. Without this call,
// or with one worker, all threads use OpenSSL's default context.
void tls_workers_prepare(uint32_t worker_count);

// The worker's thread calls these, while its transport exists.
void tls_worker_start(struct transport *transport, uint32_t index);
void tls_worker_stop(void);
