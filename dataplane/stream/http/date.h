// HTTP-date (RFC 9110 section 5.6.7). Times are seconds since 1970.
#pragma once

#include "base/bytes/span.h"

#define HTTP_DATE_SIZE 29U // "Sun, 06 Nov 1994 08:49:37 GMT"

// Parses any of the three formats. Names are case-insensitive, as RFC 9111 section 4.2 asks.
// `now_s` decides the century of a two-digit year.
bool http_date_parse(struct span text, int64_t now_s, int64_t *time_s);

// Writes IMF-fixdate, without a terminator. The time is clamped to the years 1970 to 9999.
void http_date_format(int64_t time_s, char out[static HTTP_DATE_SIZE]);
