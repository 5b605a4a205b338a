// Errors that cross a room's door. A function that can fail returns `enum error`: ERROR_NONE (0) or
// one negative value below; outputs are its last arguments and are written only on success.
// What a person reads (which file, which line, what to do) is said where the error is reported.
#pragma once

#include <stddef.h>

// X(name, value, text)
#define ERROR_LIST(X)                          \
    X(ERROR_NONE, 0, "success")                \
    X(ERROR_INVALID, -1, "invalid value")      \
    X(ERROR_TRUNCATED, -2, "truncated input")  \
    X(ERROR_TOO_LARGE, -3, "limit exceeded")   \
    X(ERROR_NO_MEMORY, -4, "out of memory")    \
    X(ERROR_FULL, -5, "no free space")         \
    X(ERROR_EMPTY, -6, "empty")                \
    X(ERROR_EXISTS, -7, "already exists")      \
    X(ERROR_NOT_FOUND, -8, "not found")        \
    X(ERROR_UNSUPPORTED, -9, "not supported")  \
    X(ERROR_SYSTEM, -10, "system call failed") \
    X(ERROR_DEVICE, -11, "device error")       \
    X(ERROR_TIMEOUT, -12, "timed out")         \
    X(ERROR_REFUSED, -13, "refused")           \
    X(ERROR_CLOSED, -14, "closed by peer")     \
    X(ERROR_PERMISSION, -15, "not permitted")  \
    X(ERROR_NO_SPACE, -16, "disk full")

enum error {
#define ERROR_ENUMERATOR(name, value, text) name = value,
    ERROR_LIST(ERROR_ENUMERATOR)
#undef ERROR_ENUMERATOR
};

// Takes a message for a person. A longer one is cut.
#define ERRBUF_SIZE 512
typedef char error_buffer[ERRBUF_SIZE];

// The text of an error, static storage; "unknown error" for a value that is none of the above.
const char *error_text(enum error error);

// Writes a sentence for a person to `why` (`size` bytes, terminated), and returns the error.
__attribute__((format(printf, 4, 5))) enum error
error_explain(char *why, size_t size, enum error error, const char *format, ...);
