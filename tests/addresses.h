// Addresses from their text, which must be valid.
#pragma once

#include "base/wire/ip.h"
#include "tests/test.h"

static inline struct ip_address address_of(const char *text)
{
    struct ip_address address;
    assert_int_equal(ip_parse(text, &address), ERROR_NONE);
    return address;
}
