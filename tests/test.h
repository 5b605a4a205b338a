// cmocka with what it wants included before it. Every unit test starts here.
#pragma once

// clang-format off
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
// clang-format on

#include "tests/runner.h"

// Sanitizers take several times as long: where chance decides what is run, one in so many is enough
// under them.
#if __has_feature(address_sanitizer) || __has_feature(thread_sanitizer)
#define TEST_SHARE 4u
#else
#define TEST_SHARE 1u
#endif
