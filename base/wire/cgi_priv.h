// The constants of FastCGI section 8.
#pragma once

#include "base/wire/cgi.h"

#define FCGI_VERSION    1
#define FCGI_REQUEST_ID 1 // a connection carries one request at a time

enum fastcgi_type {
    FCGI_BEGIN_REQUEST = 1,
    FCGI_END_REQUEST = 3,
    FCGI_PARAMS = 4,
    FCGI_STDIN = 5,
    FCGI_STDOUT = 6,
    FCGI_STDERR = 7,
};
