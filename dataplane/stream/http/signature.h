// Recognizes requests whose Authorization signs other headers, as those for S3 do. A proxy that
// edits a signed header gets the request refused.
#pragma once

#include "dataplane/stream/http/message.h"

// The request must have Authorization.
bool http_authorization_is_signature(const struct http_message *request);

// A request that is wrongly taken for signed loses only compression and some use of the cache.
static inline bool http_signs_headers(const struct http_message *request)
{
    return http_has(request, HTTP_AUTHORIZATION) && http_authorization_is_signature(request);
}
