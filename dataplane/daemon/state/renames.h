// Carries the state of servers across a reload that renames them, and reports what is discarded.
// base/config/model/renames.h has the rule. Main thread.
#pragma once

#include "dataplane/daemon/services.h"

// The hooks of a service. Between the first and either other one, `daemon->health.context` tells
// the planes which state the new configuration starts with.
enum error renames_prepare(struct daemon *daemon, struct service_change *change, char *errbuf);
enum error renames_commit(struct daemon *daemon, struct service_change *change, char *errbuf);
void renames_cancel(struct daemon *daemon, struct service_change *change);

// Adds warnings to a reload's result about the state that the reload has discarded.
void renames_report(struct daemon *daemon, json_t *result);
// Adds the same warnings to the result of a dry run of `config`.
void renames_forecast(const struct daemon *daemon, const struct config *config, json_t *result);
