// Reading configuration texts in tests.
#pragma once

#include "base/config/config.h"

// Returns the configuration of node `n`. Fails the test if the text has errors.
struct config *read_valid(const char *text);

// Returns the text with `path` set to `value`, or deleted if that is NULL. The caller frees it.
char *edited_text(const char *text, const char *path, const char *value);

// Fails the test unless both texts give the same configuration.
void assert_same_config(const char *text, const char *expected);

// Fails the test unless the text has exactly one error (or, if it is valid, one warning) and that
// contains `expected`. With NULL, the text must be valid and have no warning.
void assert_reported(const char *text, enum error result, const char *expected);

// The same for each row of an array of {text, expected}.
#define ASSERT_EACH_REPORTED(rows, result) \
    assert_rows_reported(rows, sizeof(rows) / sizeof((rows)[0]), result)
void assert_rows_reported(const char *const (*rows)[2], size_t count, enum error result);
