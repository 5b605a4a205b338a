# Prometheus alert rules for Weir: list this file under `rule_files`. See docs/topics/monitoring.md.
# A rule for a feature that is not configured never fires. WeirUnreachable expects the job `weir`.
groups:
  - name: weir-node
    rules:
      - alert: WeirUnreachable
        expr: up{job="weir"} == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "Prometheus cannot scrape {{ $labels.instance }}."
          description: Check weir-controlplane, and its --listen address.
      - alert: WeirDataPlaneDown
        expr: weir_up == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The data plane of {{ $labels.instance }} is not running."
          description: Run `weirctl cluster`, and see journalctl -u weir-dataplane.
      - alert: WeirUpdateRefused
        expr: weir_config_update_refused > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} refuses a revision."
          description: Run `weirctl config history`.
      - alert: WeirReloadFailed
        expr: weir_config_last_reload_failed > 0 unless weir_config_update_refused > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The last reload of {{ $labels.instance }} failed, so a restart may fail too."
          description: Run `weirctl show status`.
      - alert: WeirStateNotStored
        expr: weir_state_files_unwritten > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot store its state, so a restart would lose changes."
          description: Run `weirctl show status`.
      - alert: WeirDataPlaneWarning
        expr: >-
          weir_monitor_lost + weir_health_checker_missing + weir_acme_inactive > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A part of the configuration of {{ $labels.instance }} has no effect."
          description: Run `weirctl show status`.
      - alert: WeirCertificateExpiresSoon
        expr: |
          (weir_certificate_expiry_timestamp_seconds - time() < 1209600
            unless weir_certificate_expiry_timestamp_seconds - time()
              > weir_certificate_lifetime_seconds / 4)
          or (weir_controlplane_certificate_expiry_timestamp_seconds - time() < 1209600
            unless weir_controlplane_certificate_expiry_timestamp_seconds - time()
              > weir_controlplane_certificate_lifetime_seconds / 4)
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Certificate {{ $labels.certificate }} is overdue for renewal."
          description: Run `weirctl show certificates`. Renew it, then reload.
      - alert: WeirCertificateExpires
        expr: |
          (weir_certificate_expiry_timestamp_seconds - time() < 172800
            unless weir_certificate_expiry_timestamp_seconds - time()
              > weir_certificate_lifetime_seconds / 12)
          or (weir_controlplane_certificate_expiry_timestamp_seconds - time() < 172800
            unless weir_controlplane_certificate_expiry_timestamp_seconds - time()
              > weir_controlplane_certificate_lifetime_seconds / 12)
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Certificate {{ $labels.certificate }} is about to expire, or has expired."
          description: Run `weirctl show certificates`. Renew it, then reload.
      - alert: WeirAcmeFailing
        expr: weir_acme_failing == 1 or weir_acme_refused == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot obtain or apply an ACME certificate."
          description: Run `weirctl acme list`.
      - alert: WeirServerDown
        expr: |
          (weir_server_state{state="down"} > 0 or weir_member_state{state="down"} > 0)
          unless ignoring (state, address, role) weir_health_server_other_role
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Server {{ $labels.server }}{{ $labels.member }} is down."
          description: Run `weirctl show health`.
      # A deployment changes a server's state three or four times. The shorter window ends the alert
      # soon after the server has settled, and ignores a single burst. Drains alone do not count.
      - alert: WeirServerFlapping
        expr: |
          (increase(weir_server_state_changes_total[30m]) > 9.5
              and increase(weir_server_state_changes_total[10m]) > 0
            or increase(weir_member_state_changes_total[30m]) > 9.5
              and increase(weir_member_state_changes_total[10m]) > 0)
          and ignoring (address) changes(weir_health_server_up[30m]) > 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Server {{ $labels.server }}{{ $labels.member }} fails and recovers repeatedly."
          description: Run `weirctl show health`, and `weirctl show failures`.
      - alert: WeirNameUnresolved
        expr: weir_unresolved_names > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot resolve the name of a server."
          description: Its last addresses stay in use. Run `weirctl show status`.
      - alert: WeirDiscoveryStale
        expr: weir_discovery_stale_sources + weir_discovery_alarmed_sources > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Discovery keeps an old list of servers."
          description: Run `weirctl show discovery`.
  - name: weir-stream
    rules:
      # A route or a listener is judged from twenty requests in five minutes on.
      - alert: WeirHighErrorRate
        expr: |
          (sum without (party) (increase(weir_route_errors_total{party!="client"}[5m]))
            / sum without (code) (increase(weir_route_requests_total[5m])) > 0.05
            and sum without (code) (increase(weir_route_requests_total[5m])) > 19.5)
          or (sum without (party) (increase(weir_listener_errors_total{party!="client"}[5m]))
            / sum without (code) (increase(weir_listener_requests_total[5m])) > 0.05
            and sum without (code) (increase(weir_listener_requests_total[5m])) > 19.5)
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "Over 5 % of the responses of {{ $labels.route }}{{ $labels.listener }} are 5xx."
          description: Run `weirctl show failures` for the party and the cause.
      - alert: WeirHighLatency
        expr: |
          (increase(weir_route_slow_requests_total[5m])
            / sum without (code) (increase(weir_route_requests_total[5m])) > 0.01
            and sum without (code) (increase(weir_route_requests_total[5m])) > 19.5)
          or (increase(weir_listener_slow_requests_total[5m])
            / sum without (code) (increase(weir_listener_requests_total[5m])) > 0.01
            and sum without (code) (increase(weir_listener_requests_total[5m])) > 19.5)
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Over 1 % of the requests of {{ $labels.route }}{{ $labels.listener }} are slow."
          description: Run `weirctl show failures`. Raise slow-threshold on a route of long polls.
      - alert: WeirServerFailing
        expr: |
          sum without (outcome) (
            increase(weir_server_requests_total{outcome!~"success|abandoned"}[5m])) > 4.5
          and sum without (outcome) (
            rate(weir_server_requests_total{outcome!~"success|abandoned"}[5m]))
            / sum without (outcome) (rate(weir_server_requests_total[5m])) > 0.05
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Server {{ $labels.backend }}/{{ $labels.server }} fails over 5 % of attempts."
          description: Run `weirctl show failures` for the party and the cause.
      - alert: WeirServerRefusesLogins
        expr: |
          increase(weir_server_refused_logins_total[5m]) > 19.5
          and increase(weir_server_accepted_logins_total[5m]) == 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Server {{ $labels.backend }}/{{ $labels.server }} refuses all logins."
          description: Run `weirctl show failures` for the party and the cause.
      - alert: WeirBackendDown
        expr: |
          weir_backend_state{state="down"} > 0
          unless on (job, instance, backend) weir_health_server_other_role{role="voter"}
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "All servers of backend {{ $labels.backend }} are down."
          description: Run `weirctl show backends`.
      - alert: WeirBackendOverloaded
        expr: rate(weir_refused_requests_total{reason=~"servers-full|waited-long"}[5m]) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} refuses requests because its servers are full."
          description: Run `weirctl show failures` for the party and the cause.
      - alert: WeirHostShortage
        expr: rate(weir_failed_attempts_total{cause=~"no-ports|no-descriptors"}[5m]) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} lacks local ports or file descriptors."
          description: Run `weirctl show failures` for the party and the cause.
      - alert: WeirClientCertificatesRefused
        expr: increase(weir_listener_refused_certificates_total[5m]) > 4.5
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Listener {{ $labels.listener }} refuses client certificates."
          description: Run `weirctl show failures` for the party and the cause.
      # Scans and floods fail too, so the rule requires that hardly anybody is served, or far fewer
      # than an hour before.
      - alert: WeirListenerFailing
        expr: |
          (increase(weir_listener_unserved_total[5m]) > 120
            and increase(weir_listener_served_total[5m]) < 19.5)
          or (increase(weir_listener_unserved_total[5m]) > 19.5
            and increase(weir_listener_unserved_total[5m])
              > increase(weir_listener_served_total[5m])
            and on (job, instance, listener) (
              increase(weir_listener_served_total[5m] offset 1h)
                > 19.5 + 4 * increase(weir_listener_served_total[5m])
              or ALERTS{alertname="WeirListenerFailing", alertstate="firing"}))
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Most clients of listener {{ $labels.listener }} fail before a request."
          description: Run `weirctl show failures` for the party and the cause.
      - alert: WeirBackendPanic
        expr: |
          weir_backend_panicking_workers > 0
          unless on (job, instance, backend) weir_health_server_other_role{role="voter"}
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "Backend {{ $labels.backend }} has too few healthy servers."
          description: Unhealthy servers get requests too. Run `weirctl show backends`.
      - alert: WeirConnectionLimitReached
        expr: >-
          rate(weir_stream_refused_total[5m]) > 0 or rate(weir_accept_pauses_total[2m]) > 0
            or rate(weir_controlplane_accept_pauses_total[2m]) > 0
            or sum without (listener) (rate(weir_listener_refused_total[5m])) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} refuses connections, or leaves them waiting."
          description: Run `weirctl show status`. Raise stream.connections, or the open file limit.
      - alert: WeirBudgetNearlyUsed
        expr: weir_budget_used > 0.9 * weir_budget_size
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The {{ $labels.daemon }} uses over 90 % of its {{ $labels.resource }}."
          description: >-
            Raise the host's limit, or delete unused consumer groups.
            `weirctl show status` has the data plane's budgets.
      - alert: WeirWorkersLate
        expr: |
          rate(weir_stream_late_seconds_total[5m]) > 0.1
          or rate(weir_worker_late_seconds_total[5m]) > 0.1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The {{ $labels.plane }} workers of {{ $labels.instance }} lack CPU time."
          description: >-
            Run `weirctl show failures`. Check the CPU quota, swapping, and other processes on the
            workers' CPUs.
      - alert: WeirThreadShortage
        expr: rate(weir_thread_shortages_total[5m]) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot start threads, so file access is slow."
          description: Run `weirctl show status`. Raise TasksMax, or the user's limit of processes.
      - alert: WeirStreamMemoryShort
        expr: weir_stream_memory_bytes > weir_stream_memory_limit_bytes / 2
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} uses more than half of stream.memory."
          description: Transfers slow down. Raise stream.memory before requests are refused.
      - alert: WeirStreamMemoryExhausted
        expr: rate(weir_refused_requests_total{reason="no-memory"}[5m]) > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} refuses requests for lack of memory."
          description: Raise stream.memory. A warning in the log names the source of the load.
      - alert: WeirKeysUnavailable
        expr: weir_authentication_keys_failing > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot fetch the keys of {{ $labels.authentication }}."
          description: >-
            Tokens with a new key are refused: run `weirctl show failures`. The data plane's log
            has the cause.
      - alert: WeirAccessLogLoss
        expr: rate(weir_access_log_lost_total[5m]) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} drops access log records."
          description: Check the destination of stream.access-log.
      - alert: WeirSpanLoss
        expr: |
          rate(weir_tracing_dropped_spans_total[5m])
          + rate(weir_tracing_failed_spans_total[5m]) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} loses spans."
          description: Check the collector, or raise stream.tracing.sample-one-in.
  - name: weir-packet
    rules:
      - alert: WeirPoolPanic
        expr: weir_pool_panics > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "Pool {{ $labels.pool }} has too few healthy servers."
          description: Unhealthy servers get flows too. Run `weirctl show pools`.
      - alert: WeirVipFailing
        expr: |
          increase(weir_vip_undeliverable_packets_total[5m])
            + increase(weir_vip_nat_syns_total[5m]) - increase(weir_vip_nat_replies_total[5m])
          > 19.5 + (increase(weir_vip_undeliverable_packets_total[5m])
            + increase(weir_vip_flows_created_total[5m])) / 10
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "VIP {{ $labels.vip }} fails over 10 % of its new clients."
          description: Run `weirctl show failures`, and `weirctl show drops --by-vip`.
      # Weir sees no replies of a DSR server, and the SYNs of a flood or a scan go nowhere either.
      # So the rule requires that most clients of a server in the same pool complete their
      # handshakes, or that they did an hour before, at a similar rate of new flows.
      - alert: WeirServerHandshakesFail
        expr: |
          increase(weir_member_flows_created_total[5m]) > 19.5
          and increase(weir_member_handshakes_total[5m]) == 0
          and increase(weir_member_reply_packets_total[5m]) == 0
          and on (job, instance, pool) (
            increase(weir_member_handshakes_total[5m])
              > clamp_min(increase(weir_member_flows_created_total[5m]) / 2, 19.5)
            or increase(weir_member_handshakes_total[5m] offset 1h)
                > clamp_min(increase(weir_member_flows_created_total[5m] offset 1h) / 2, 19.5)
              and increase(weir_member_flows_created_total[5m])
                / increase(weir_member_flows_created_total[5m] offset 1h) > 0.5 < 10
            or ALERTS{alertname="WeirServerHandshakesFail", alertstate="firing"})
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "No client completes a handshake with {{ $labels.pool }}/{{ $labels.member }}."
          description: >-
            Run `weirctl show handshakes`. A DSR or tunnel server needs the VIP on its loopback
            interface, and must not filter by reverse path. health.via-vip checks both.
      - alert: WeirLinkDown
        expr: weir_port_link_up == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Port {{ $labels.port }} has no link."
          description: Run `weirctl show ports`, and check the cable and the switch port.
      - alert: WeirPacketsMissed
        expr: |
          rate(weir_port_rx_missed_total[5m]) + rate(weir_port_rx_errors_total[5m])
          > rate(weir_port_rx_packets_total[5m]) / 1000
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Port {{ $labels.port }} loses over 0.1 % of its packets."
          description: Run `weirctl show ports`. RX-MISSED rises if a worker is too slow.
      - alert: WeirPacketsUndeliverable
        expr: |
          rate(weir_drops_packets_total{reason=~"no-member|no-route|neighbour-failed"}[5m]) > 0.05
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} drops packets: {{ $labels.reason }}."
          description: Run `weirctl show drops`.
      - alert: WeirLinkFlapping
        expr: increase(weir_port_link_downs_total[15m]) > 2
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The link of port {{ $labels.port }} went down repeatedly."
          description: Check the cable and the switch port.
      - alert: WeirSynFlood
        expr: weir_vip_under_attack_workers > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "VIP {{ $labels.vip }} is under a SYN flood."
          description: The SYN proxy is active. Run `weirctl show syn-proxy`.
      - alert: WeirPacketWorkersBusy
        expr: rate(weir_worker_busy_cycles_total[5m]) / rate(weir_worker_cycles_total[5m]) > 0.9
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The packet workers of {{ $labels.instance }} are over 90 % busy."
          description: Run `weirctl show drops`, and add CPUs to node.cores.
      - alert: WeirAddressNotAnnounced
        expr: max without (instance) (weir_bgp_announced) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "No node announces {{ $labels.address }}."
          description: Run `weirctl show bgp`.
      - alert: WeirVrrpSplitBrain
        expr: |
          count by (job, router_id, address) (
            weir_vrrp_router and on (job, instance) weir_vrrp_active == 1) > 1
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "Several nodes are active for {{ $labels.address }}."
          description: Run `weirctl show vrrp` on each. A firewall may drop VRRP between them.
      - alert: WeirVrrpNodeUnfit
        expr: |
          weir_vrrp_active + weir_vrrp_standby == 0
          unless on (job, instance) weir_node_drained == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is not active, and cannot take over."
          description: Run `weirctl show vrrp`.
      - alert: WeirFlowSyncFailing
        expr: |
          weir_flow_sync_missing_flows > 0
          and on (job, instance) weir_flow_sync_peers == 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} reaches no peer, so a failover would end its flows."
          description: Run `weirctl show flow-sync`.
  - name: weir-cache-and-limits
    rules:
      - alert: WeirCacheDiskFailed
        expr: weir_cache_disk_alarm > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The cache of {{ $labels.instance }} uses memory only."
          description: Its disk is out of service. Run `weirctl cache show`.
      - alert: WeirRateLimitStoreFailing
        expr: rate(weir_rate_limit_store_errors_total[5m]) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot use the rate-limit store."
          description: Each node limits on its own. Run `weirctl show rate-limits`.
  - name: weir-log
    rules:
      - alert: WeirLogFailed
        expr: weir_log_failed > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The log of {{ $labels.instance }} refuses writes."
          description: Its disk has failed. The data plane's log names the error.
      - alert: WeirLogUnavailable
        expr: weir_log_unavailable > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} runs without its log."
          description: Run `weirctl show status`.
      - alert: WeirLogRefusesClients
        expr: |
          sum by (job, instance) (increase(weir_log_errors_total[10m])
            or increase(weir_log_auth_refusals_total[10m])) > 9.5
          and on (job, instance) increase(weir_log_appended_records_total[10m]) == 0
          and on (job, instance) increase(weir_log_appended_records_total[1d]) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The log of {{ $labels.instance }} refuses requests, and gets no more records."
          description: Run `weirctl show failures` for the party and the cause.
      - alert: WeirLogAlmostFull
        expr: weir_log_disk_used_bytes / weir_log_disk_bytes > 0.9
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The log of {{ $labels.instance }} is over 90 % full."
          description: Lower the retention of its topics.
      - alert: WeirLogCorruption
        expr: increase(weir_log_rotten_bytes_total[1h]) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The log of {{ $labels.instance }} has corrupt data."
          description: Check the disk. The data plane logs the affected partitions.
      # In the last six hours, the group has advanced in five periods of five minutes or more, and
      # in more of them than it has left records waiting. That excludes a nightly job, and ends the
      # alert after three hours at the latest.
      - alert: WeirConsumerStopped
        expr: |
          delta(weir_log_group_lag_records[10m]) > 0
          and increase(weir_log_group_committed_records_total[10m]) == 0
          and count_over_time((increase(weir_log_group_committed_records_total[5m]) > 0)[6h:5m])
            > clamp_min(count_over_time((weir_log_group_lag_records > 0
              and increase(weir_log_group_committed_records_total[5m]) == 0)[6h:5m]), 4)
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "Group {{ $labels.group }} has stopped consuming {{ $labels.topic }}."
          description: Run `weirctl group list`, and check the consumers.
      - alert: WeirForwardingFails
        expr: weir_log_forward_failing > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Forwarder {{ $labels.forwarder }} does not deliver its records."
          description: Run `weirctl show forwarding`.
      - alert: WeirDelayedRecordsFail
        expr: weir_log_delay_failing > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not deliver delayed records."
          description: Run `weirctl show delays`.
      - alert: WeirForwardedTopicLosesRecords
        expr: weir_log_forward_lossy_topics > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The target of {{ $labels.forwarder }} may lose records: {{ $labels.setting }}."
          description: Run `weirctl show forwarding` on {{ $labels.instance }}, and fix the target.
  - name: weir-cluster
    rules:
      - alert: WeirClusterNoLeader
        expr: weir_cluster_has_leader == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} knows no leader, and cannot commit changes."
          description: Traffic is not affected. Run `weirctl cluster` for the missing nodes.
      - alert: WeirNodeFailed
        expr: |
          max by (job, node, state) (weir_cluster_node_state{state=~"down|stuck"}) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The data plane of node {{ $labels.node }} is {{ $labels.state }}."
          description: See journalctl -u weir-dataplane on that node.
      - alert: WeirNodeUnreachable
        expr: |
          max by (job, node, state) (weir_cluster_node_state{state="unreachable"}) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "A peer cannot reach node {{ $labels.node }}."
          description: Check its weir-controlplane, and the network between the nodes.
      - alert: WeirNodeOutOfDate
        expr: |
          max by (job, node, state) (weir_cluster_node_state{state=~"behind|refusing|edited"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Node {{ $labels.node }} does not run the cluster's configuration."
          description: Run `weirctl config history`.
      - alert: WeirNodeDiverged
        expr: |
          max by (job, node) (weir_cluster_node_state{state="diverged"}) > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "The state of node {{ $labels.node }} differs from that of other nodes."
          description: Remove the node from the cluster, and join it again with --force.
      - alert: WeirNodeClockWrong
        expr: |
          max by (job, node) (weir_cluster_node_state{state="wrong-clock"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The clock of node {{ $labels.node }} is not set, or differs from the cluster's."
          description: Run `weirctl cluster`, and check NTP.
      - alert: WeirClusterDiskFull
        expr: weir_cluster_disk_full > 0 or weir_cluster_disk_free_bytes < 1048576
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The state disk of {{ $labels.instance }} is full."
          description: Changes fail until there is space. Run `weirctl cluster`.
      - alert: WeirClusterDiskFailed
        expr: weir_cluster_disk_failed > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The state disk of {{ $labels.instance }} has failed."
          description: The node rejects changes. See the kernel's log, and repair the disk.
