// The reason why a daemon could not create a file or open it.
#pragma once

// As strerror(), with the remedy for a read-only path under systemd and for a right that the
// daemon's user lacks. The text is valid until the thread's next call.
const char *write_error_text(int error);
