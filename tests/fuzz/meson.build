# One fuzz target a parser: <name>_fuzz.c with LLVMFuzzerTestOneInput(), and its corpus in
# corpus/<name>/. With -Dfuzzer=true (clang), each target is a libFuzzer program. Otherwise all
# targets share the program `replay`, and the tests run each corpus through its target.
fuzz_targets = {
  'accept_encoding': [compress_dep],
  'access_record': [observe_dep, jansson_dep],
  'acme_response': [acme_dep],
  'audit_log': [rights_dep],
  'backup': [cluster_dep, commit_dep, coordination_dep, drain_dep, purge_dep, rights_dep],
  'bird_output': [doctor_dep],
  'block_list': [ban_dep],
  'cache_rules': [cache_rules_dep, config_dep],
  'cache_trace': [simulator_dep],
  'cache_url': [daemon_requests_dep],
  'purge_parse': [http_cache_dep],
  'cache_disk': [cache_dep, disk_dep],
  'cgi_response': [base_dep],
  'cluster_state': [acme_dep, cluster_dep, commit_dep, drain_dep, health_dep, purge_dep,
    rights_dep],
  'cluster_message': [cluster_dep],
  'commit_text': [commit_dep],
  'config_edit': [config_dep],
  'config_read': [config_dep],
  'config_secrets': [config_dep],
  'coordination': [coordination_dep],
  'cross': [wire_dep, frame_dep],
  'discovery_file': [config_dep],
  'dns_message': [resolver_dep],
  'hosts_file': [resolver_dep],
  'file_path': [files_dep],
  'monitor_request': [daemon_requests_dep],
  'media_types': [http_dep],
  'fragments': [stage_dep],
  'grpc_fields': [http_dep],
  'gue': [member_dep],
  'health_news': [health_dep],
  'htpasswd': [htpasswd_dep],
  'http2_upstream': [stream_rig_dep, declare_dependency(link_with: frames_lib)],
  'http2': [http2_dep],
  'http3': [stream_rig_dep, declare_dependency(link_with: quic_client_lib)],
  'http_chunks': [http_dep],
  'http_conditional': [http_dep],
  'http_head': [http_dep],
  'http_repair': [http_dep],
  'icmp_error': [wire_dep, frame_dep],
  'import_haproxy': [import_dep],
  'import_keepalived': [import_dep],
  'import_nginx': [import_dep],
  'ipc_frame': [ipc_dep],
  'join_token': [cluster_dep],
  'journal_read': [lossy_disk_dep],
  'jwk_set': [jwt_dep],
  'jwt': [jwt_dep],
  'path_readings': [route_stream_dep],
  'plane_state': [worker_dep],
  'postgres': [postgres_dep],
  'preread': [transport_dep],
  'probe_answer': [health_dep],
  'probe_grpc': [health_dep],
  'esi': [esi_dep],
  'exchange': [stream_rig_dep, declare_dependency(sources: 'exchange_peer.c',
    link_args: '-Wl,--wrap=transport_turn')],
  'retarget': [http_dep],
  'unit_settings': [base_dep],
  'field_count': [http3_dep],
  'quic_lb': [base_dep],
  'record_batch': [record_dep],
  'transfer_record': [transfer_dep],
  'kafka_groups': [kafka_dep],
  'kafka_request': [kafka_dep],
  'kafka_topic_config': [kafka_dep],
  'kafka_transactions': [kafka_client_dep],
  'key_file': [keys_dep],
  'list_reader': [base_dep],
  'log_image': [disk_dep],
  'required_literals': [route_stream_dep],
  'sasl': [stream_kafka_dep],
  'signature': [keys_dep],
  'stats_reader': [cli_dep, metrics_dep],
  'store_reply': [ratelimit_dep],
  'url_list': [cli_dep],
  'stored_file': [file_store_dep],
  'syn_cookie': [wire_dep],
  'template': [route_stream_dep],
  'sync_datagram': [sync_dep],
  'trace_filter': [trace_dep],
  'trace_request': [daemon_requests_dep, trace_dep],
  'traceparent': [tracing_dep],
  'otlp_response': [tracing_dep],
  'vlan': [wire_dep],
  'waf_parse': [waf_decode_dep, jansson_dep],
  'waf_rules': [http_filter_dep],
  'waf_shortcuts': [waf_dep],
  'waf_transform': [waf_decode_dep],
  'waiting_ticket': [http_filter_dep],
  'pktgen_receive': [pktgen_dep],
  'packet_parse': [wire_dep, frame_dep],
  'stream': [wire_dep, frame_dep],
}

if get_option('fuzzer')
  foreach name, deps : fuzz_targets
    executable(name + '_fuzz', name + '_fuzz.c', dependencies: deps,
      c_args: ['-fsanitize=fuzzer'], link_args: ['-fsanitize=fuzzer'])
  endforeach
  subdir_done()
endif

sources = ['replay.c']
all_deps = [runner_dep]
foreach name, deps : fuzz_targets
  sources += name + '_fuzz.c'
  all_deps += deps
endforeach
replay = executable('replay', sources, dependencies: all_deps)
foreach name : fuzz_targets.keys()
  test(name + '_replay', replay, args: [name, meson.current_source_dir() / 'corpus' / name],
    suite: ['fuzz'], timeout: 120)
endforeach
