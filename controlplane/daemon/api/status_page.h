// The API routes behind the status page. All browsers share one cached copy of each result, so the
// cost for both daemons does not grow with the number of open pages.
#pragma once

#include "controlplane/api/api.h"
#include "controlplane/daemon/node/plane.h"
#include "controlplane/drain/drain.h"

struct status_page;

// All borrowed. `socket` is the data plane's.
struct status_page *status_page_create(const char *socket, const struct plane *plane,
                                       const struct drains *drains);
// Requests that still wait get no response. NULL is allowed.
void status_page_destroy(struct status_page *page);

// Call in every iteration of the loop, after api_turn(). Returns when it needs the next one.
uint64_t status_page_turn(struct status_page *page, uint64_t now_ns);

// Route handlers. Their context is a struct controlplane.
void get_page_file(void *context, const struct api_request *request, struct api_answer *answer);
void get_caller(void *context, const struct api_request *request, struct api_answer *answer);
void get_traffic(void *context, const struct api_request *request, struct api_answer *answer);
void get_history(void *context, const struct api_request *request, struct api_answer *answer);
void get_table(void *context, const struct api_request *request, struct api_answer *answer);
