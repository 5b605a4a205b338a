// Reports a daemon's state to systemd, for units of Type=notify. The protocol is one datagram to
// $NOTIFY_SOCKET (sd_notify(3)). Without that variable these functions do nothing.
#pragma once

#include <stdbool.h>
#include <stdint.h>

// Completes `systemctl start`. Call it when the daemon serves its clients.
void notify_ready(void);

void notify_stopping(void);

// Keeps systemd from killing a stopping process for this long, whatever TimeoutStopSec= says.
void notify_extend_timeout(uint64_t duration_ns);

// Makes another process of the unit its main process. This one can notify no more afterwards.
void notify_main_pid(int pid);

// Tells `weirctl run` whether a successor may take the place of this process if it crashes. systemd
// ignores the message.
void notify_upgrading(bool is_upgrading);
#define NOTIFY_UPGRADING "X_WEIR_UPGRADING="

// Sets the line that `systemctl status` shows, which also outlives a failed start.
void notify_status(const char *text);
