// What routing and the filters read of a cross-origin request (Fetch standard, section 3.2).
#pragma once

#include "base/config/model/model.h"
#include "dataplane/stream/http/message.h"

// Returns the method that a preflight announces, or an empty span for any other request.
struct span cors_announced_method(const struct http_message *request);

// Lists the header names that a preflight announces.
#define CORS_ANNOUNCED_HEADERS "access-control-request-headers"

// Returns the request's Origin, or an empty span unless it has exactly one.
struct span cors_origin(const struct http_message *request);

// Returns true if an entry of `origins` other than `*` matches.
bool cors_names_origin(const struct config_cors *cors, struct span origin);
