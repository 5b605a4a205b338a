// How weirctl ends. Scripts rely on the numbers: docs/reference/weirctl.md and `weirctl help` name
// them.
#pragma once

#include <stdio.h>

enum cli_exit {
    CLI_OK = 0,
    CLI_REFUSED = 1,     // the request was refused, and nothing has changed
    CLI_USAGE = 2,       // the command line is wrong
    CLI_UNREACHABLE = 3, // no usable response, or no quorum: a change may have been applied
    CLI_LOCAL = 4,       // this side failed: output cannot be written, no memory, no log to read
    CLI_DAMAGED = 5,     // what was checked is damaged
    CLI_BEHIND = 6,      // it is done, but not every data plane has taken it over
    CLI_WARNINGS = 7,    // `doctor` found warnings, and no errors; `import` left something out
    CLI_ERRORS = 8,      // `doctor` found errors; the output of `import` is invalid
};

// Prints a message, whose format is a literal, and yields `code`.
#define CLI_FAIL(code, ...) (fprintf(stderr, "weirctl: " __VA_ARGS__), (code))
