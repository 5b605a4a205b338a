// The table of keepalived's keywords, and the order of the translation.
#include "controlplane/import/keepalived/keepalived_priv.h"

static const struct import_directive directives[] = {
    {"virtual_server, virtual_server_group, protocol, ops", IMPORT_TRANSLATED, "`vips`", NULL},
    {"real_server, weight, sorry_server", IMPORT_TRANSLATED, "`pools[].members`", NULL},
    {"lvs_method, lb_kind", IMPORT_TRANSLATED, "`forward`", NULL},
    {"lvs_sched, lb_algo, sh-port, mh-port", IMPORT_TRANSLATED,
     "`balancer`, for `rr`, `wrr`, `lc`, `wlc`, `sh`, `mh`, `fo` and `twos`", NULL},
    {"persistence_timeout, persistence_granularity", IMPORT_TRANSLATED, "`affinity`", NULL},
    {"uthreshold", IMPORT_TRANSLATED, "A `concurrent` rate limit with `key: server`", NULL},
    {"lvs_timeouts", IMPORT_TRANSLATED, "`node.flows`", NULL},
    {"HTTP_GET, SSL_GET, TCP_CHECK, UDP_CHECK, SMTP_CHECK, DNS_CHECK, MISC_CHECK, url",
     IMPORT_TRANSLATED, "`health`. All servers of a pool share one check with one URL", NULL},
    {"path, status_code, digest, regex, virtualhost, payload, require_reply, misc_path, "
     "misc_timeout, connect_port, connect_timeout, delay_loop, delay_before_retry, retry, "
     "nb_get_retry",
     IMPORT_TRANSLATED, "Keys of `health`", NULL},
    {"vrrp_instance, vrrp_sync_group, interface, virtual_router_id, advert_int, "
     "virtual_ipaddress, virtual_ipaddress_excluded",
     IMPORT_TRANSLATED, "`vrrp`. All addresses move together", NULL},
    {"priority, nopreempt, preempt_delay", IMPORT_TRANSLATED,
     "`vrrp.priority`, `preempt` and `preempt-delay`, from the first instance", NULL},
    {"unicast_peer, unicast_src_ip", IMPORT_TRANSLATED, "`vrrp.peers`, from the first instance",
     NULL},
    {"vrrp_script, track_script, track_interface, script, interval, timeout, rise, fall",
     IMPORT_TRANSLATED, "`vrrp.track`. A positive weight is added to `vrrp.priority`", NULL},
    {"notify, notify_master, notify_backup, notify_fault, notify_stop", IMPORT_TRANSLATED,
     "`vrrp.notify`", NULL},
    {"script_user, user", IMPORT_TRANSLATED, "`node.user`, for the scripts of `vrrp`", NULL},
    {"state, preempt", IMPORT_HARMLESS, "the priorities decide which node is active", NULL},
    {"enable_script_security", IMPORT_HARMLESS, "Weir runs scripts only from its own directories",
     NULL},
    {"authentication, version, vrrp_version", IMPORT_HARMLESS,
     "Weir uses VRRP version 3, which has no password", NULL},
    {"garp_*, vrrp_garp_*, vrrp_gna_interval, vrrp_skip_check_adv_addr, vrrp_strict, "
     "vrrp_iptables, vrrp_mcast_group4, vrrp_mcast_group6, mcast_src_ip, accept",
     IMPORT_HARMLESS, "Weir writes keepalived's own settings", NULL},
    {"router_id, lvs_id, max_auto_priority, "
     "process_names, dynamic_interfaces, vrrp_priority, checker_priority, vrrp_no_swap, "
     "checker_no_swap, lvs_flush*, debug, log_all_failures, nat_mask",
     IMPORT_HARMLESS, "it concerns only keepalived's processes", NULL},
    {"notification_email*, smtp_*, enable_snmp*, enable_traps, snmp_*, enable_dbus",
     IMPORT_HARMLESS, "use the metrics and their alert rules", NULL},
    {"alpha", IMPORT_UNSUPPORTED, "a server gets connections until its first check has failed",
     NULL},
    {"warmup, omega, ha_suspend, fast_recovery, http_protocol, enable_sni, helo_name",
     IMPORT_HARMLESS, "Weir starts and sends its checks in its own way", NULL},
    {"inhibit_on_failure, sorry_server_inhibit, sh-fallback, mh-fallback", IMPORT_HARMLESS,
     "a failed server always keeps its TCP connections, and gets no new ones", NULL},
    {"lthreshold", IMPORT_HARMLESS, "a server is used again as soon as it is below its limit",
     NULL},
    {"vrrp_track_*, track_*, init_fail", IMPORT_UNSUPPORTED,
     "write a script that checks it, and add that to `vrrp.track`", NULL},
    {"notify_*, quorum*, hysteresis", IMPORT_UNSUPPORTED,
     "Weir has no quorum of servers, and runs a program only when the node's role changes", NULL},
    {"unicast_*, use_vmac, vmac_*", IMPORT_UNSUPPORTED,
     "advertisements have the default TTL and the node's own MAC address", NULL},
    {"lvs_sync_daemon*", IMPORT_UNSUPPORTED, "add `flow-sync` with the addresses of both nodes",
     NULL},
    {"static_*, virtual_routes, virtual_rules", IMPORT_UNSUPPORTED,
     "add them to `ports`, or to the host's network configuration", NULL},
    {"net_namespace", IMPORT_HARMLESS, "start Weir in that namespace", NULL},
    {"fwmark, persistence_engine, PING_CHECK, BFD_CHECK, FILE_CHECK, misc_dynamic, bindto, bind_*",
     IMPORT_UNSUPPORTED, "Weir has no equivalent", NULL},
    {.names = NULL},
};

static void translate_timeouts(struct import *import, const struct keepalived_statement *timeouts)
{
    static const char *const keys[][2] = {
        {"tcp", "tcp-established"}, {"tcpfin", "tcp-closing"}, {"udp", "udp"}};
    json_t *flows = import_map(import_map(import->output, "node"), "flows");
    JSON_FOR_EACH (vip, import_list(import->output, "vips")) {
        if (strcmp(get_text(vip, "protocol"), "udp") == 0)
            import_set(flows, "udp", "5m"); // the default of IPVS
    }
    for (uint32_t i = 1; timeouts && i < timeouts->word_count; i += 2) {
        uint64_t timeout_ms = keepalived_number(import, timeouts, i + 1, 1000, 0);
        for (size_t j = 0; timeout_ms > 0 && j < COUNT_OF(keys); j++) {
            if (strcmp(timeouts->words[i], keys[j][0]) == 0)
                import_set_duration(flows, keys[j][1], timeout_ms);
        }
    }
}

// These have an effect only through another statement, or only in the first instance.
static bool is_idle(const struct keepalived_statement *statement)
{
    static const char *const keywords[] = {
        "delay_loop",  "delay_before_retry", "retry",        "virtual_server_group",
        "vrrp_script", "script_user",        "user",         "priority",
        "nopreempt",   "preempt_delay",      "unicast_peer", "unicast_src_ip"};
    if (string_is_listed(statement->words[0], keywords, COUNT_OF(keywords), strcmp))
        return true;
    const char *number = keepalived_word(statement, 1); // a quorum of one server is the default
    return strcmp(statement->words[0], "quorum") == 0 &&
           (strcmp(number, "0") == 0 || strcmp(number, "1") == 0);
}

static void report_unused(struct import *import, const struct keepalived_statement *block)
{
    for (const struct keepalived_statement *child = block->children; child; child = child->next) {
        if (child->used)
            report_unused(import, child);
        else if (is_idle(child))
            keepalived_report(import, child, IMPORT_HARMLESS, "nothing uses it");
        else if (strcmp(child->words[0], "url") == 0)
            keepalived_report(import, child, IMPORT_UNSUPPORTED, "Weir checks only the first URL");
        else
            import_report_unused(import, child->place, child->words[0]);
    }
}

static void translate(struct import *import, struct import_file *files)
{
    const struct keepalived_statement *root = keepalived_parse(import, files);
    const struct keepalived_statement *global = keepalived_child(root, "global_defs");
    keepalived_translate_services(import, root);
    keepalived_translate_network(import, root);
    bool has_vips = json_array_size(import_list(import->output, "vips")) > 0;
    json_array_append_new(
        import_list(import_map(import->output, has_vips ? "node" : "stream"), "cores"),
        json_integer(0));
    if (has_vips)
        translate_timeouts(import, keepalived_child(global, "lvs_timeouts"));
    report_unused(import, root);
}

const struct importer keepalived_importer = {
    .name = "keepalived",
    .directory_pattern = "*.conf",
    .directives = directives,
    .translate = translate,
};
