// The web application firewall of one configuration: its compiled rules, and a policy for each
// route. It is immutable, and any thread may use or release it.
#pragma once

#include "base/config/config.h"
#include "base/containers/intern.h"
#include "dataplane/stream/filter/waf/engine/waf.h"

struct firewall_policy {
    struct firewall_policy *next;
    const struct config_route_waf *settings;
    struct waf_policy *engine; // owned
};

struct firewall {
    struct intern_entry references;
    const struct config *config;             // one reference
    struct waf_rules *rules;                 // one reference
    struct firewall_policy *policies;        // owned; routes with equal settings share one
    const struct firewall_policy **by_route; // owned; NULL where the firewall is off
    uint64_t max_body_bytes;                 // the largest `max-body-size` of the configuration
};

// Sets NULL if no route has the firewall.
// ERROR_NO_MEMORY; ERROR_INVALID with a message of up to ERRBUF_SIZE bytes.
enum error firewall_create(const struct config *config, struct firewall **firewall, char *errbuf);
void firewall_release(struct firewall *firewall); // NULL is allowed

// Reports to `reader` why firewall_create() would fail, and which rules are not loaded.
void firewall_validate(const struct config *config, struct reader *reader);
