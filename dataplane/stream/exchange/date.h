// The Date header of Weir's own responses (RFC 9110 section 6.6.1). Each worker formats it once per
// second.
#pragma once

#include "dataplane/stream/http/date.h"

#define DATE_VALUE_AT 6U

struct current_date {
    uint64_t began_ns; // the monotonic time at which this second began
    int64_t time_s;
    char line[DATE_VALUE_AT + HTTP_DATE_SIZE + 3]; // with CRLF and a terminator
};

// `now_ns` is the monotonic time of this iteration. The result belongs to the thread.
const struct current_date *current_date(uint64_t now_ns);
