// The services of all filters (dataplane/stream/filter/service.h), as the daemon sees them. Main
// thread. Where a function takes `streams`, that is NULL if the stream plane does not run.
#pragma once

#include "dataplane/stream/filter/service.h"

struct compiled;
struct streams;

// These two enumerate what all services have. They return NULL after the last one.
const struct service_view *filter_services_view_at(uint32_t index);
const char *filter_services_state_file_at(uint32_t index);

// Answers with the view at `index`.
void filter_services_show(const struct streams *streams, const struct config *config,
                          struct limit_viewer packet_limits, uint32_t index,
                          const json_t *arguments, struct ipc_reply *reply);

// Returns a new object with those members of an upgrade's state that services have saved.
json_t *filter_services_pick_saved(const json_t *object);
// Replaces each descriptor in such an object by the result of `map`. `saved` may be NULL.
void filter_services_map_descriptors(json_t *saved, int (*map)(void *context, int fd),
                                     void *context);

void filter_services_check(const struct config *config, bool is_dry_run, struct reader *reader);
bool filter_services_load_rule_files(const struct config *config);
// Reports on `compiled`, or on the running configuration if that is NULL.
void filter_services_report(const struct streams *streams, const struct compiled *compiled,
                            const struct service_report *report);
