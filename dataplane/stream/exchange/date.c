#include "dataplane/stream/exchange/date.h"

#include "base/os/clock.h"

const struct current_date *current_date(uint64_t now_ns)
{
    static _Thread_local struct current_date date = {.line =
                                                         "Date: Thu, 01 Jan 1970 00:00:00 GMT\r\n"};
    if (now_ns - date.began_ns >= NANOSECONDS_PER_SECOND || date.time_s == 0) {
        uint64_t real_ns = clock_realtime_ns();
        date.began_ns = now_ns - (real_ns % NANOSECONDS_PER_SECOND);
        date.time_s = (int64_t)(real_ns / NANOSECONDS_PER_SECOND);
        http_date_format(date.time_s, date.line + DATE_VALUE_AT);
    }
    return &date;
}
