// The clocks of the code under test. They follow the real ones, but a test can skip time or stop
// it. The linker's --wrap puts them in the place of base/os/clock.h.
#pragma once

#include <stdint.h>

// Advances both clocks. A worker notices it in its next iteration.
void rig_clock_skip_ms(uint32_t time_ms);

// Stops the clocks, so that no timeout expires because the machine is slow. Call it before the rig
// is opened. Only rig_outlast_ms() then moves them, until the rig is closed.
void rig_clock_stop(void);

// Lets the clocks run, and sets the time of day back to the real one. No worker may be running.
void rig_clock_reset(void);
