# Unit tests mirror the tree: tests/unit/<dir>/<name>_test.c tests <dir>/<name>.c.
#
# A row of `unit_tests` has these keys:
#   dir        where its files are, and so the module that they cover
#   shared     the NAME_test.c files that share the program <dir>_tests: see tests/runner.h
#   separate   in place of `shared`: files that each get a program, <dir>_<name>_test
#   program    another name for the shared program
#   rigs       further sources of the program
#   prefix     a test is named <prefix><name>
#   threads    the files that share memory between threads: the thread sanitizer runs them too
#   overrides  for single files, another test `name`, `timeout` or `is_parallel`
# `deps`, `c_args`, `c_pch` and `link_args` go to executable(); `env`, `depends` and `timeout` go to
# test().

source_root = meson.project_source_root()
source_env = {'WEIR_SOURCE_ROOT': source_root}
reference = source_root / 'docs/reference'

# This directory mirrors the tree, so it must stay out of the include path: a rig's header would
# hide the product's header of the same name.
rig_libs = {}
foreach name, rig : {
  'cache_rig': {'sources': ['dataplane/cache/rig.c'], 'deps': [cache_dep, cmocka_dep]},
  'conversation': {'sources': ['dataplane/stream/http/conversation.c'], 'deps': [http_dep]},
  'kafka_sample': {'sources': ['storage/kafka/groups_lab.c', 'storage/kafka/sample.c'],
    'deps': [kafka_dep]},
  'samples': {'sources': ['storage/record/samples.c'], 'deps': [record_dep, cmocka_dep]},
}
  rig_libs += {name: declare_dependency(dependencies: rig['deps'],
    link_with: static_library(name, rig['sources'], dependencies: rig['deps'],
      implicit_include_directories: false))}
endforeach
cache_rig_dep = rig_libs['cache_rig']
lossy_disk_dep = declare_dependency(sources: files('controlplane/cluster/lossy_disk.c'),
  dependencies: [cluster_dep])

unit_tests = [
  {'dir': 'base', 'prefix': 'base_', 'deps': [base_dep],
    'shared': ['backoff', 'error', 'log', 'timestamp'],
    'threads': ['log']},
  {'dir': 'base/bytes', 'deps': [base_dep],
    'shared': ['base64', 'byte_writer', 'byteorder', 'cursor', 'list_reader', 'nearest', 'utf8',
      'varint']},
  {'dir': 'base/containers', 'deps': [base_dep],
    'shared': ['datagram_link', 'intern', 'mailbox', 'pool', 'registry', 'timer'],
    'threads': ['datagram_link', 'intern', 'mailbox']},
  {'dir': 'base/hash', 'deps': [base_dep],
    'shared': ['crc32c', 'random', 'siphash']},
  {'dir': 'base/os', 'deps': [base_dep],
    'shared': ['descriptors', 'file', 'file_stamp', 'helper_pool', 'host', 'netlink', 'numa',
      'pages', 'reap', 'sandbox', 'scheduling'],
    'threads': ['helper_pool']},
  {'dir': 'base/stats', 'deps': [base_dep],
    'shared': ['histogram', 'stats'],
    'threads': ['stats']},
  {'dir': 'base/wire', 'prefix': 'base_', 'deps': [base_dep],
    'shared': ['gue', 'ip', 'proxy_header', 'quic_lb']},
  # A program of its own, because it sets options of the address sanitizer.
  {'dir': 'base', 'prefix': 'base_', 'deps': [base_dep],
    'separate': ['memory']},
  {'dir': 'base/config', 'prefix': 'config_',
    'deps': [config_dep, eviction_dep], 'env': source_env,
    'rigs': ['base/config/generate.c', 'base/config/texts.c'],
    'shared': ['acme', 'advice', 'anchors', 'authentication', 'balancers', 'cache', 'cgi', 'content',
      'cors', 'defaults', 'devices', 'diff', 'discover', 'edit', 'generated', 'guards', 'health', 'identity',
      'log_users', 'migrate', 'network_files', 'node_paths', 'nodes', 'ownership', 'postgres',
      'print', 'quic_lb', 'rate_limits', 'read', 'renames', 'replace', 'routes', 'short_forms',
      'secrets', 'spelling', 'stored', 'transfer', 'validate', 'vrrp', 'warn', 'wide', 'within']},
  {'dir': 'base/eviction', 'deps': [eviction_dep],
    'separate': ['policy'], 'overrides': {'policy': {'name': 'eviction'}}},
  {'dir': 'base/ipc', 'prefix': 'ipc_', 'deps': [ipc_dep],
    'shared': ['client', 'frame', 'purge_request', 'server'],
    'threads': ['client', 'frame', 'purge_request', 'server']},
  {'dir': 'base/keys', 'prefix': 'base_', 'deps': [keys_dep, openssl_dep],
    'separate': ['keys']},
  {'dir': 'base/monitor', 'deps': [monitor_dep, ring_dep],
    'separate': ['monitor', 'syscall_filter']},
  {'dir': 'base/resolver', 'prefix': 'resolver_', 'deps': [resolver_dep],
    'shared': ['message', 'resolver']},
  {'dir': 'base/ring', 'prefix': 'base_', 'deps': [ring_dep],
    'separate': ['ring']},
  {'dir': 'base/transport', 'prefix': 'transport_', 'deps': [transport_dep],
    'shared': ['client_hello', 'descriptor_queue', 'gather', 'handshake_queue', 'listener',
      'scratch', 'socket', 'socket_quiet', 'splice', 'tls']},
  {'dir': 'base/transport', 'prefix': 'transport_', 'deps': [transport_dep],
    'separate': ['socket_state'], 'link_args': ['-Wl,--wrap=malloc'], 'timeout': 120},

  {'dir': 'storage/device', 'deps': [device_dep],
    'shared': ['cache', 'file'],
    'overrides': {'cache': {'name': 'cache_device'}, 'file': {'name': 'file_device'}}},
  {'dir': 'storage/kafka', 'prefix': 'kafka_',
    'deps': [rig_libs['kafka_sample']], 'env': source_env,
    'shared': ['frames', 'group_members', 'group_offsets', 'group_random', 'manual', 'read', 'scan',
      'versions', 'write']},
  {'dir': 'storage/record', 'prefix': 'record_',
    'deps': [rig_libs['samples']], 'env': source_env,
    'shared': ['batch', 'batch_builder', 'batch_walk', 'compression', 'record']},
  {'dir': 'storage/transfer', 'prefix': 'transfer_', 'timeout': 240,
    'deps': [transfer_dep, small_log_dep], 'rigs': ['storage/transfer/rig.c'],
    'shared': ['delay', 'forwarder', 'target_settings']},

  {'dir': 'base/balance', 'deps': [balancers_dep], 'timeout': 120,
    'shared': ['costs', 'failover', 'least_connections', 'maglev', 'ring', 'round_robin',
      'source_hash', 'shared', 'two_choices', 'warmup', 'weighted_round_robin']},
  {'dir': 'base/placement', 'prefix': 'placement_', 'deps': [placement_dep],
    'timeout': 240, 'shared': ['model', 'moves', 'placement']},
  {'dir': 'dataplane/balance', 'deps': [balance_dep], 'timeout': 120,
    'shared': ['affinity', 'affinity_threads', 'forecast', 'groups', 'tokens'],
    'threads': ['affinity_threads']},
  {'dir': 'dataplane/ban', 'prefix': 'ban_', 'deps': [ban_dep],
    'separate': ['bans', 'block_list'], 'threads': ['bans']},
  {'dir': 'dataplane/bgp', 'prefix': 'bgp_', 'deps': [bgp_dep],
    'separate': ['policy']},
  {'dir': 'dataplane/cache', 'prefix': 'cache_core_', 'timeout': 300,
    'deps': [cache_rig_dep, transport_dep],
    'shared': ['arena', 'fetch', 'memory', 'model', 'object', 'purge', 'retire', 'splice',
      'stream'],
    'threads': ['model']},
  # The EAL starts once a process.
  {'dir': 'dataplane/daemon/control', 'prefix': 'daemon_', 'timeout': 60,
    'deps': [daemon_requests_dep],
    'separate': ['requests']},
  {'dir': 'dataplane/daemon/control', 'prefix': 'daemon_',
    'deps': [worker_dep, ipc_dep],
    'separate': ['show']},
  {'dir': 'dataplane/limit', 'prefix': 'limit_', 'deps': [limit_dep],
    'shared': ['algorithms', 'credit', 'table', 'threads'], 'threads': ['threads']},
  {'dir': 'dataplane/resilience', 'prefix': 'resilience_',
    'deps': [resilience_dep],
    'shared': ['blame', 'breaker', 'budget', 'deadline', 'ejection', 'health', 'latency',
      'retry', 'waiting', 'warmth', 'window']},
  {'dir': 'dataplane/sync', 'prefix': 'sync_', 'deps': [sync_dep],
    'separate': ['link']},
  {'dir': 'dataplane/vrrp', 'prefix': 'vrrp_core_', 'deps': [vrrp_dep],
    'separate': ['election']},

  {'dir': 'dataplane/packet/access', 'prefix': 'packet_', 'timeout': 120,
    'deps': [access_dep, config_dep],
    'separate': ['access']},
  {'dir': 'dataplane/packet/flow', 'timeout': 120,
    'deps': [flow_dep], 'rigs': ['dataplane/packet/flow/flow_keys.c'],
    'shared': ['flow', 'flow_model', 'probation', 'recall']},
  {'dir': 'dataplane/packet/local', 'deps': [local_dep],
    'separate': ['adoption', 'local']},
  # Those with the EAL take devices and namespaces; each is a process of its own, as the EAL starts
  # once. They exit with 77 (skipped) where the machine does not let them.
  {'dir': 'dataplane/packet/port', 'timeout': 60,
    'deps': [port_dep], 'c_pch': dpdk_pch,
    'shared': ['device', 'offloads', 'pci', 'port', 'punt', 'spread', 'system', 'vlans']},
  # Two ends of a cable: net_ring on rings of the test's own.
  {'dir': 'dataplane/packet/port', 'timeout': 60,
    'deps': [port_dep, cc.find_library('rte_net_ring')],
    'separate': ['bond']},
  {'dir': 'dataplane/packet/port', 'timeout': 60, 'deps': [port_dep],
    'link_args': ['-Wl,--wrap=rte_eth_dev_info_get', '-Wl,--wrap=rte_eth_dev_configure',
      '-Wl,--wrap=rte_eth_dev_vlan_filter', '-Wl,--wrap=rte_eth_dev_default_mac_addr_set',
      '-Wl,--wrap=rte_eth_fec_get', '-Wl,--wrap=rte_eth_fec_set',
      '-Wl,--wrap=rte_eth_dev_flow_ctrl_get', '-Wl,--wrap=rte_eth_dev_flow_ctrl_set',
      '-Wl,--wrap=rte_eth_rx_queue_setup', '-Wl,--wrap=rte_eth_tx_queue_setup'],
    'separate': ['drivers']},
  {'dir': 'dataplane/packet/route', 'deps': [route_dep],
    'shared': ['neighbour', 'neighbour_stress', 'neighbour_table', 'route'],
    'threads': ['neighbour_stress']},
  {'dir': 'dataplane/packet/stage', 'deps': [stage_dep], 'c_pch': dpdk_pch,
    'shared': ['endpoint', 'fragments', 'handoff', 'handshakes', 'meter', 'tcp', 'udp'],
    'threads': ['handoff'], 'overrides': {'handoff': {'timeout': 60}}},
  # DPDK's own Toeplitz hashes are what ours is held against.
  {'dir': 'dataplane/packet/steer', 'deps': [steer_dep, dpdk_dep],
    'c_args': ['-DALLOW_EXPERIMENTAL_API'],
    'separate': ['steer']},
  # Filters and the facts that they ask for.
  {'dir': 'dataplane/packet/trace', 'deps': [trace_dep, frame_dep],
    'separate': ['filter']},
  {'dir': 'dataplane/packet/trace', 'deps': [trace_dep],
    'separate': ['talkers']},
  {'dir': 'dataplane/packet/wire', 'deps': [wire_dep, frame_dep],
    'env': source_env,
    'shared': ['checksum', 'cross', 'drop', 'echo', 'fast_rewrite', 'icmp_error', 'mss',
      'neighbourhood', 'parse', 'rewrite', 'stream', 'tunnel', 'vlan']},
  {'dir': 'dataplane/packet/worker',
    'deps': [worker_dep, frame_dep], 'c_pch': dpdk_pch,
    'shared': ['epoch', 'idle', 'many_workers', 'marks', 'paths', 'plane', 'sweep'],
    'threads': ['epoch', 'plane'],
    'overrides': {
      # 2 GiB of packet buffers: it does not run beside other tests.
      'many_workers': {'timeout': 240, 'is_parallel': false},
      # It runs the workers' threads. The EAL starts once a process.
      'plane': {'timeout': 120}}},
  {'dir': 'dataplane/packet/worker', 'timeout': 240, 'deps': [worker_dep],
    'link_args': ['-Wl,--wrap=rte_eth_dev_info_get', '-Wl,--wrap=rte_eth_dev_set_mc_addr_list',
      '-Wl,--wrap=rte_eth_dev_callback_register', '-Wl,--wrap=rte_eth_dev_reset'],
    'separate': ['multicast']},
  {'dir': 'dataplane/packet/worker', 'timeout': 240, 'deps': [worker_dep],
    'link_args': ['-Wl,--wrap=rte_eth_dev_callback_register,--wrap=rte_eth_dev_reset',
      '-Wl,--wrap=port_spread'],
    'separate': ['resets']},

  {'dir': 'dataplane/stream/cache', 'prefix': 'cache_',
    'deps': [cache_rig_dep, http_cache_dep],
    'shared': ['catch_up', 'forecast', 'purge_parse']},
  {'dir': 'dataplane/stream/cache/rules', 'prefix': 'cache_rules_',
    'deps': [cache_rules_dep, config_dep],
    'rigs': ['dataplane/stream/cache/rules/scene.c', 'base/config/texts.c'],
    # The last columns of the tables are optional.
    'c_args': ['-Wno-missing-field-initializers'],
    'shared': ['freshness', 'key', 'reply', 'storable', 'vary']},
  {'dir': 'dataplane/stream/compress', 'deps': [compress_dep, zlib_dep],
    'separate': ['encoder', 'gunzip']},
  {'dir': 'dataplane/stream/exchange', 'deps': [exchange_dep],
    'separate': ['claim']},
  {'dir': 'dataplane/stream/body/esi/parser', 'prefix': 'parser_', 'deps': [esi_dep],
    'separate': ['esi']},
  {'dir': 'dataplane/stream/body/replace/matcher', 'deps': [replacer_dep],
    'separate': ['replacer']},
  {'dir': 'dataplane/stream/filter', 'deps': [http_filter_dep],
    'separate': ['header_edits', 'waiting_room'], 'threads': ['waiting_room'],
    'overrides': {'waiting_room': {'name': 'waiting_room_core'}}},
  {'dir': 'dataplane/stream/filter/auth/credentials', 'deps': [jwt_dep],
    'separate': ['jwt']},
  {'dir': 'dataplane/stream/filter/rate_limit/limiter', 'prefix': 'limiter_',
    'deps': [ratelimit_dep],
    'separate': ['store']},
  {'dir': 'dataplane/stream/filter/tracing/export', 'deps': [tracing_dep],
    'separate': ['traceparent']},
  {'dir': 'dataplane/stream/filter/waf/engine', 'prefix': 'waf_', 'timeout': 120,
    'deps': [waf_dep],
    'separate': ['engine', 'shortcuts']},
  {'dir': 'dataplane/stream/filter/waf/engine/decode', 'prefix': 'waf_',
    'deps': [waf_decode_dep],
    'shared': ['parse', 'transform']},
  {'dir': 'dataplane/stream/http', 'prefix': 'http_',
    'deps': [rig_libs['conversation']],
    'shared': ['body', 'conditional', 'date', 'fault', 'field', 'forwarded', 'grpc', 'message',
      'parse', 'path', 'receive_window', 'scan', 'smuggling', 'write']},
  {'dir': 'dataplane/stream/http2', 'prefix': 'http2_', 'deps': [http2_dep],
    'separate': ['request']},
  {'dir': 'dataplane/log', 'deps': [log_service_dep],
    'shared': ['log_worker', 'sasl'], 'threads': ['log_worker']},
  {'dir': 'dataplane/stream/observe',
    'deps': [observe_dep, jansson_dep, small_log_dep],
    'env': {'ERRORS_PAGE': reference / 'http-errors.md'},
    'shared': ['access_log', 'access_record', 'access_topic', 'latencies', 'ledger', 'recent',
      'refusal'],
    'threads': ['access_log', 'latencies'], 'overrides': {'access_log': {'timeout': 120}}},
  {'dir': 'dataplane/stream/proxy/postgres/messages', 'prefix': 'postgres_',
    'deps': [postgres_dep],
    'separate': ['messages']},
  {'dir': 'dataplane/stream/route', 'prefix': 'route_',
    'deps': [route_stream_dep, config_dep],
    'shared': ['cgi_path', 'expand', 'index', 'location', 'lookup', 'regex', 'review', 'route',
      'spelling'],
    'overrides': {'route': {'name': 'route_stream'}}},
  {'dir': 'dataplane/stream/upstream', 'prefix': 'upstream_', 'deps': [upstream_dep],
    'separate': ['sharing']},
  {'dir': 'dataplane/stream/worker', 'deps': [streams_dep],
    'shared': ['expiry', 'listen_sockets']},

  {'dir': 'controlplane/acme', 'prefix': 'acme_',
    'deps': [acme_dep, openssl_dep],
    'separate': ['limit', 'state', 'wish']},
  {'dir': 'controlplane/api', 'prefix': 'api_',
    'deps': [api_dep, gnutls_dep],
    'shared': ['api', 'brake', 'caller', 'tls'], 'threads': ['api']},
  {'dir': 'controlplane/ban', 'prefix': 'cluster_',
    'deps': [cluster_ban_dep],
    'separate': ['ban']},
  {'dir': 'controlplane/cli', 'prefix': 'cli_', 'deps': [cli_dep],
    'env': {'WEIRCTL_PAGE': reference / 'weirctl.md',
      'WEIRCTL_JSON_PAGE': reference / 'weirctl-json.md',
      'WEIRCTL_SOURCES': source_root / 'controlplane/cli'},
    'shared': ['client', 'command', 'consume', 'options', 'pcapng', 'rates', 'screen', 'stages',
      'table', 'terminal', 'url_list', 'view', 'view_cluster', 'view_log', 'view_stream']},
  # Those that run the program itself.
  {'dir': 'controlplane/cli', 'prefix': 'weirctl_',
    'program': 'weirctl_tests', 'deps': [cli_dep, commit_dep],
    'env': {'WEIRCTL': weirctl.full_path()}, 'depends': weirctl,
    'shared': ['config', 'context', 'shell', 'weirctl'],
    'overrides': {'weirctl': {'name': 'weirctl'}}},
  {'dir': 'controlplane/cluster', 'prefix': 'cluster_', 'timeout': 60,
    'deps': [lossy_disk_dep], 'rigs': ['controlplane/cluster/keeper.c'],
    # Each journal reserves more memory than it uses: filling it would keep members waiting.
    'env': {'MALLOC_PERTURB_': '0'},
    'shared': ['clock_vote', 'identity', 'inbox', 'journal', 'journal_crash', 'journal_files',
      'machines', 'member', 'message', 'peers', 'replica']},
  {'dir': 'controlplane/commit', 'prefix': 'commit_', 'deps': [commit_dep],
    'shared': ['commit', 'history', 'judge', 'manifest', 'next', 'protections']},
  {'dir': 'controlplane/coordination', 'prefix': 'coordination_',
    'deps': [coordination_dep], 'env': {'COORDINATION_PAGE': reference / 'api.md'},
    'shared': ['arguments', 'changes', 'keys', 'leases', 'locks', 'snapshot', 'tree']},
  {'dir': 'dataplane/discovery', 'prefix': 'discovery_',
    'deps': [discovery_dep],
    'shared': ['discovery', 'merge']},
  {'dir': 'controlplane/doctor', 'deps': [doctor_dep],
    'separate': ['doctor'], 'overrides': {'doctor': {'name': 'doctor_checks'}}},
  {'dir': 'controlplane/drain', 'deps': [drain_dep],
    'separate': ['drain']},
  {'dir': 'controlplane/health', 'prefix': 'health_',
    'deps': [health_dep, curl_dep],
    'shared': ['judge', 'postgres', 'probe_grpc', 'share', 'targets']},
  # A program of its own, because it replaces connect().
  {'dir': 'controlplane/health', 'prefix': 'health_',
    'deps': [health_dep, curl_dep],
    'separate': ['probe']},
  {'dir': 'controlplane/metrics', 'deps': [metrics_dep],
    'separate': ['metrics']},
  {'dir': 'controlplane/purge', 'deps': [purge_dep, cluster_dep],
    'separate': ['purge']},
  {'dir': 'controlplane/rights', 'prefix': 'rights_',
    'deps': [rights_dep],
    'separate': ['audit', 'tokens']},
  {'dir': 'controlplane/rights', 'prefix': 'rights_',
    'deps': [rights_dep, acme_dep, cluster_ban_dep, cluster_dep, commit_dep, coordination_dep,
      drain_dep, purge_dep],
    'separate': ['methods']},
  {'dir': 'controlplane/simulator', 'prefix': 'cache_',
    'deps': [simulator_dep],
    'separate': ['simulator']},
  {'dir': 'controlplane/web', 'deps': [web_dep],
    'separate': ['web']},

  {'dir': 'bench/pktgen', 'prefix': 'pktgen_', 'deps': [pktgen_dep, frame_dep],
    'shared': ['expect', 'frames', 'latency', 'options', 'patterns', 'receiver', 'report',
      'search']},
  {'dir': 'member', 'prefix': 'member_', 'deps': [member_dep, frame_dep],
    'shared': ['connection', 'decide', 'flows', 'hops', 'privileges', 'sockets', 'udp']},
]

foreach row : unit_tests
  is_shared = 'shared' in row
  programs = {} # the names of the test files of each
  if is_shared
    programs += {row.get('program', row['dir'].underscorify() + '_tests'): row['shared']}
  endif
  foreach name : row.get('separate', [])
    programs += {row['dir'].underscorify() + '_' + name + '_test': [name]}
  endforeach

  foreach program_name, names : programs
    sources = []
    foreach name : names
      sources += row['dir'] / name + '_test.c'
    endforeach
    program = executable(program_name, sources, row.get('rigs', []),
      dependencies: [row['deps'], is_shared ? runner_dep : cmocka_dep],
      c_args: row.get('c_args', []), c_pch: row.get('c_pch', []),
      link_args: row.get('link_args', []), implicit_include_directories: false)
    foreach name : names
      options = row + row.get('overrides', {}).get(name, {})
      threads = name in row.get('threads', []) ? ['threads'] : []
      tests += {'name': options.get('name', row.get('prefix', '') + name), 'program': program,
        'covers': row['dir'], 'args': is_shared ? [name] : [], 'suite': ['unit'] + threads,
        'env': row.get('env', {}), 'depends': row.get('depends', []),
        'timeout': options.get('timeout', 30), 'is_parallel': options.get('is_parallel', true)}
    endforeach
  endforeach
endforeach

# It unpacks fixtures into a build directory of its own.
subdir('dataplane/cache/disk')

# Tests in other languages. A row has the script, its argument and its timeout.
kafka_peer = executable('kafka_peer', 'storage/kafka/peer.c',
  dependencies: rig_libs['kafka_sample'], implicit_include_directories: false)
foreach name, row : {
  'bench_headline': ['bench/headline_test.py', source_root, 30],
  'bench_runs': ['bench/run_test.py', source_root, 30],
  'cache_simulate': ['controlplane/simulator/command_test.py', weirctl, 30],
  'config_json_schema': ['base/config/json_schema_test.py', source_root, 30],
  'daemon_usage': ['dataplane/daemon/usage_test.py', weir_dataplane, 30],
  'generator_scripts': ['bench/scripts/scripts_test.py', source_root, 30],
  'kafka_clients': ['storage/kafka/clients_test.py', kafka_peer, 30],
  'pktgen_program': ['bench/pktgen/program_test.py', pktgen, 120],
  'qualify_verdicts': ['bench/qualify_test.py', [], 30],
  'weirctl_import_haproxy': ['controlplane/import/import_haproxy_test.py', weirctl, 120],
  'weirctl_import_keepalived': ['controlplane/import/import_keepalived_test.py', weirctl, 120],
  'weirctl_import_nginx': ['controlplane/import/import_nginx_test.py', weirctl, 120],
}
  tests += {'name': name, 'program': python, 'covers': fs.parent(row[0]), 'suite': ['unit'],
    'args': ['-B', files(row[0]), row[1]], 'timeout': row[2]}
endforeach
if man_pages.length() > 0
  tests += {'name': 'man_pages', 'program': python, 'covers': 'controlplane/cli',
    'args': [files('controlplane/cli/man_test.py'), man_pages], 'suite': ['unit', 'long']}
endif
node = find_program('node', required: false)
if node.found()
  tests += {'name': 'web_page', 'program': node, 'covers': 'controlplane/web',
    'args': files('controlplane/web/page_test.mjs'), 'suite': ['unit']}
endif
