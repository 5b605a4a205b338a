# One fuzz target a parser: <name>_fuzz.c with LLVMFuzzerTestOneInput(), and its corpus in
# corpus/<name>/. With -Dfuzzer=true (clang), each target is a libFuzzer program. Otherwise all
# targets share the program `replay`, and the tests run each corpus through its target.

exchange_peer_dep = declare_dependency(sources: 'exchange_peer.c',
  link_args: '-Wl,--wrap=transport_turn')

# A row has the dependencies and the modules that the target covers.
fuzz_targets = {
  'accept_encoding': [[compress_dep], 'dataplane/stream/compress'],
  'access_record': [[observe_dep, jansson_dep], 'dataplane/stream/observe'],
  'acme_response': [[acme_dep], 'controlplane/acme'],
  'audit_log': [[rights_dep], 'controlplane/rights'],
  'backup': [[cluster_dep, commit_dep, coordination_dep, drain_dep, purge_dep, rights_dep], 'controlplane/cluster'],
  'bird_output': [[doctor_dep], 'controlplane/doctor'],
  'block_list': [[ban_dep], 'dataplane/ban'],
  'cache_rules': [[cache_rules_dep, config_dep], 'dataplane/stream/cache/rules'],
  'cache_trace': [[simulator_dep], 'controlplane/simulator'],
  'cache_url': [[daemon_requests_dep], 'dataplane/cache dataplane/stream/cache'],
  'purge_parse': [[http_cache_dep], 'dataplane/stream/cache'],
  'cache_disk': [[cache_dep, disk_dep], 'dataplane/cache'],
  'cgi_response': [[base_dep], 'base/wire'],
  'cluster_state': [[acme_dep, cluster_dep, commit_dep, drain_dep, health_dep, purge_dep, rights_dep], 'controlplane/cluster controlplane/commit controlplane/acme controlplane/rights'],
  'cluster_message': [[cluster_dep], 'controlplane/cluster'],
  'commit_text': [[commit_dep], 'controlplane/commit'],
  'config_assemble': [[config_dep], 'base/config'],
  'config_edit': [[config_dep], 'base/config'],
  'config_migrate': [[config_dep], 'base/config'],
  'config_read': [[config_dep], 'base/config'],
  'config_secrets': [[config_dep], 'base/config'],
  'coordination': [[coordination_dep], 'controlplane/coordination'],
  'cross': [[wire_dep, frame_dep], 'dataplane/packet/wire'],
  'discovery_file': [[config_dep], 'base/config'],
  'dns_message': [[resolver_dep], 'base/resolver'],
  'resolv_conf': [[resolver_dep], 'base/resolver'],
  'hosts_file': [[resolver_dep], 'base/resolver'],
  'file_path': [[files_dep], 'dataplane/stream/files'],
  'monitor_request': [[daemon_requests_dep], 'dataplane/daemon/privilege'],
  'media_types': [[http_dep], 'dataplane/stream/http'],
  'fragments': [[stage_dep], 'dataplane/packet/parts/fragment'],
  'grpc_fields': [[http_dep], 'dataplane/stream/http'],
  'gue': [[member_dep], 'member'],
  'health_news': [[health_dep], 'controlplane/health'],
  'htpasswd': [[htpasswd_dep], 'dataplane/stream/filter/auth/credentials'],
  'http2_upstream': [[stream_rig_dep, declare_dependency(link_with: frames_lib)], 'dataplane/stream/http2 dataplane/stream/upstream'],
  'http2': [[http2_dep], 'dataplane/stream/http2'],
  'http3': [[stream_rig_dep, declare_dependency(link_with: quic_client_lib)], 'dataplane/stream/http3'],
  'http_chunks': [[http_dep], 'dataplane/stream/http'],
  'http_conditional': [[http_dep], 'dataplane/stream/http'],
  'http_head': [[http_dep], 'dataplane/stream/http'],
  'http_repair': [[http_dep], 'dataplane/stream/http'],
  'icmp_error': [[wire_dep, frame_dep], 'dataplane/packet/wire'],
  'import_haproxy': [[import_dep], 'controlplane/import/haproxy'],
  'import_keepalived': [[import_dep], 'controlplane/import/keepalived'],
  'import_nginx': [[import_dep], 'controlplane/import/nginx'],
  'ipc_frame': [[ipc_dep], 'base/ipc'],
  'join_token': [[cluster_dep], 'controlplane/cluster'],
  'journal_read': [[lossy_disk_dep], 'controlplane/cluster'],
  'jwk_set': [[jwt_dep], 'dataplane/stream/filter/auth/credentials'],
  'jwt': [[jwt_dep], 'dataplane/stream/filter/auth/credentials'],
  'path_readings': [[route_stream_dep], 'dataplane/stream/route'],
  'plane_state': [[worker_dep], 'dataplane/packet/worker/handover'],
  'postgres': [[postgres_dep], 'dataplane/stream/proxy/postgres/messages'],
  'preread': [[transport_dep], 'base/transport base/wire'],
  'probe_answer': [[health_dep], 'controlplane/health'],
  'probe_grpc': [[health_dep], 'controlplane/health'],
  'esi': [[esi_dep], 'dataplane/stream/body/esi/parser'],
  'exchange': [[stream_rig_dep, exchange_peer_dep], 'dataplane/stream/exchange dataplane/stream/proxy dataplane/stream/upstream'],
  'replacer': [[replacer_dep], 'dataplane/stream/body/replace/matcher'],
  'retarget': [[http_dep], 'dataplane/stream/http'],
  'unit_settings': [[base_dep], 'base/os'],
  'field_count': [[http3_dep], 'dataplane/stream/http3'],
  'quic_lb': [[base_dep], 'base/wire'],
  'record_batch': [[record_dep], 'storage/record'],
  'transfer_record': [[transfer_dep], 'storage/transfer'],
  'kafka_groups': [[kafka_dep], 'storage/kafka'],
  'kafka_request': [[kafka_dep], 'storage/kafka'],
  'kafka_topic_config': [[kafka_dep], 'storage/kafka'],
  'kafka_transactions': [[kafka_client_dep], 'storage/kafka'],
  'key_file': [[keys_dep], 'base/keys'],
  'network_file': [[config_dep], 'base/config'],
  'list_reader': [[base_dep], 'base/bytes'],
  'log_image': [[disk_dep], 'storage/log storage/record'],
  'required_literals': [[route_stream_dep], 'dataplane/stream/route'],
  'sasl': [[log_service_dep], 'dataplane/log'],
  'signature': [[keys_dep], 'base/keys'],
  'stats_reader': [[cli_dep, metrics_dep], 'base/stats controlplane/metrics'],
  'store_reply': [[ratelimit_dep], 'dataplane/stream/filter/rate_limit/limiter'],
  'url_list': [[cli_dep], 'controlplane/cli/commands/cache'],
  'stored_file': [[file_store_dep], 'controlplane/store'],
  'syn_cookie': [[wire_dep], 'dataplane/packet/wire'],
  'template': [[route_stream_dep], 'dataplane/stream/route'],
  'sync_datagram': [[sync_dep], 'dataplane/sync'],
  'trace_filter': [[trace_dep], 'dataplane/packet/trace'],
  'trace_request': [[daemon_requests_dep, trace_dep], 'dataplane/daemon/control dataplane/packet/trace'],
  'traceparent': [[tracing_dep], 'dataplane/stream/filter/tracing/export'],
  'otlp_response': [[tracing_dep], 'dataplane/stream/filter/tracing/export'],
  'vlan': [[wire_dep], 'dataplane/packet/wire'],
  'waf_parse': [[waf_decode_dep, jansson_dep], 'dataplane/stream/filter/waf/engine/decode'],
  'waf_rules': [[http_filter_dep], 'dataplane/stream/filter/waf'],
  'waf_shortcuts': [[waf_dep], 'dataplane/stream/filter/waf/engine'],
  'waf_transform': [[waf_decode_dep], 'dataplane/stream/filter/waf/engine/decode'],
  'waiting_ticket': [[http_filter_dep], 'dataplane/stream/filter/waiting_room'],
  'pktgen_receive': [[pktgen_dep], 'bench/pktgen'],
  'packet_parse': [[wire_dep, frame_dep], 'dataplane/packet/wire'],
  'stream': [[wire_dep, frame_dep], 'dataplane/packet/wire'],
}

if get_option('fuzzer')
  foreach name, row : fuzz_targets
    executable(name + '_fuzz', name + '_fuzz.c', dependencies: row[0],
      c_args: ['-fsanitize=fuzzer'], link_args: ['-fsanitize=fuzzer'])
  endforeach
  subdir_done()
endif

sources = ['replay.c']
all_deps = [runner_dep]
foreach name, row : fuzz_targets
  sources += name + '_fuzz.c'
  all_deps += row[0]
endforeach
replay = executable('replay', sources, dependencies: all_deps)
foreach name, row : fuzz_targets
  tests += {'name': name + '_replay', 'program': replay, 'covers': row[1], 'suite': ['fuzz'],
    'args': [name, meson.current_source_dir() / 'corpus' / name], 'timeout': 120}
endforeach
