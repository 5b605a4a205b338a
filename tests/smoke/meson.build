# Real traffic through real programs, in network namespaces of each test's own. Exit 77 (not root,
# no namespaces) is a skip.

# A wait in a lab lasts up to so many times what it says (lab.py); a test does, too.
patience = 3

# A row has the seconds that a test takes on a busy machine, and the modules that it covers. The
# longest tests start first.
# `make test` runs these. What guards security or stored data belongs here, even if it is slow.
gate = {
  'change/busy_node': [150, 'dataplane/daemon/upgrade dataplane/daemon/state dataplane/daemon/services.c dataplane/stream/worker'],
  'faults/fault_sweep': [60, 'base/os base/ring base/transport base/ipc tests/smoke/inject_faults.c'],
  'reload/keys': [40, 'base/config dataplane/daemon/config dataplane/stream/worker'],
  'reload/removed': [15, 'controlplane/daemon/health dataplane/stream/observe dataplane/stream/worker dataplane/packet/worker'],
  'control/incidents': [175, 'configs/observability dataplane/stream/observe dataplane/stream/upstream dataplane/daemon/control dataplane/packet/port'],
  'control/cluster_setup': [130, 'controlplane/cli/commands/cluster controlplane/daemon/offline'],
  'stream/waf_differential': [100, 'dataplane/stream/filter/waf'],
  'control/acme': [90, 'controlplane/acme controlplane/daemon/sync'],
  'packet/handover': [90, 'dataplane/packet/worker dataplane/daemon/upgrade'],
  'stream/upgrade': [80, 'dataplane/daemon/upgrade dataplane/listen'],
  'stream/upgrade_disk': [25, 'dataplane/daemon/upgrade dataplane/daemon/state dataplane/daemon/log'],
  'stream/postgres': [70, 'dataplane/stream/proxy/postgres controlplane/health/postgres'],
  'control/operations': [50, 'controlplane/drain controlplane/daemon/node controlplane/daemon/offline controlplane/cli/commands/cluster'],
  'control/includes': [30, 'base/config controlplane/cli/commands/config dataplane/daemon/config'],
  'control/local_ca': [30, 'controlplane/acme controlplane/daemon/sync dataplane/daemon/state'],
  'control/hosts': [15, 'dataplane/listen dataplane/vrrp base/config/value.c base/os/pattern.c base/transport/accept/server_socket.c'],
  'control/network_files': [15, 'base/config dataplane/daemon/config'],
  'control/ownership': [40, 'controlplane/daemon/node dataplane/daemon/config controlplane/cli/commands/config'],
  'control/stored_files': [50, 'controlplane/store controlplane/daemon/node controlplane/cli/commands/config'],
  'log/log_transfer': [50, 'storage/transfer'],
  'stream/cache_control': [50, 'dataplane/stream/cache controlplane/purge controlplane/cli/commands/cache'],
  'stream/cache_soak': [50, 'dataplane/cache dataplane/stream/cache'],
  'control/members': [40, 'controlplane/cluster controlplane/coordination'],
  'control/going_back': [40, 'controlplane/cluster controlplane/commit controlplane/daemon/node'],
  'packet/host_interface': [30, 'base/config/device.c dataplane/daemon/network controlplane/doctor'],
  'control/outages': [30, 'controlplane/cluster controlplane/daemon'],
  'faults/broken_journal': [12, 'controlplane/cluster controlplane/daemon/node'],
  'control/health_distance': [10, 'controlplane/health'],
  'control/regions': [35, 'controlplane/cluster controlplane/daemon/node controlplane/cli/client'],
  'log/log_crash': [30, 'storage/log storage/device'],
  'project/soak': [60, 'tests/soak'],
  'stream/causes': [15, 'dataplane/stream/upstream dataplane/stream/observe base/transport'],
  'control/api_texts': [10, 'controlplane/api controlplane/daemon/api'],
  'stream/guards': [90, 'dataplane/stream/route dataplane/stream/exchange'],
  'stream/import_generated': [60, 'controlplane/import'],
  'log/log': [60, 'storage/kafka storage/log dataplane/log'],
  'stream/http3': [60, 'dataplane/stream/http3'],
  'log/log_auth': [50, 'storage/kafka dataplane/log'],
  'packet/bonds': [50, 'dataplane/packet/port'],
  'log/log_device': [40, 'storage/device storage/log dataplane/daemon/log'],
  'log/log_recovery': [25, 'storage/device storage/log dataplane/log dataplane/daemon/log'],
  'log/queue': [40, 'storage/kafka controlplane/cli/commands/log dataplane/daemon/log'],
  'packet/fullnat': [40, 'dataplane/packet/parts/nat dataplane/packet/local'],
  'packet/introduce': [40, 'dataplane/packet/parts/nat dataplane/packet/wire'],
  'packet/standby': [40, 'dataplane/packet/parts/select dataplane/balance'],
  'project/recipes': [120, 'docs/recipes base/config dataplane/stream/route controlplane/cli/commands/node'],
  'packet/one_address': [20, 'dataplane/packet/port base/config/validate controlplane/import/nginx'],
  'stream/cache_clients': [40, 'dataplane/stream/cache'],
  'stream/waf': [40, 'dataplane/stream/filter/waf controlplane/cli/commands/stream'],
  'control/ban': [30, 'dataplane/ban controlplane/ban dataplane/packet/parts/ban controlplane/cli/commands/traffic'],
  'control/health': [42, 'controlplane/health controlplane/daemon/health dataplane/daemon/state'],
  'control/node_status': [30, 'controlplane/daemon/node controlplane/cli/commands/node dataplane/daemon/control'],
  'control/scripts': [30, 'controlplane/cli controlplane/commit controlplane/daemon/api controlplane/daemon/node'],
  'log/log_faults': [30, 'storage/kafka dataplane/log'],
  'log/log_transactions': [30, 'storage/kafka'],
  'log/work': [30, 'controlplane/cli/commands/log'],
  'packet/errors': [30, 'dataplane/packet/parts/icmp dataplane/packet/parts/fragment'],
  'packet/flood': [30, 'dataplane/packet/parts/admission dataplane/packet/flow'],
  'packet/forward': [30, 'dataplane/packet/stage dataplane/packet/tables dataplane/packet/context dataplane/packet/parts/forward'],
  'packet/http3_port': [30, 'dataplane/stream/http3 dataplane/packet/parts/host'],
  'packet/l4_limits': [30, 'dataplane/packet/parts/limit dataplane/limit'],
  'packet/ports': [30, 'dataplane/packet/port'],
  'packet/syn_proxy': [30, 'dataplane/packet/parts/syn_proxy'],
  'project/lab': [30, 'tests/smoke/lab.py'],
  'stream/cache_disk': [30, 'dataplane/cache/disk'],
  'stream/combinations': [30, 'dataplane/stream/exchange dataplane/stream/filter tests/soak/combinations.py'],
  'stream/grpc': [30, 'dataplane/stream/http2 dataplane/stream/upstream'],
  'stream/http2': [30, 'dataplane/stream/http2 dataplane/stream/proxy'],
  'stream/rate_limit_store': [30, 'dataplane/stream/filter/rate_limit'],
  'stream/tls': [30, 'base/transport dataplane/stream/proxy'],
  'control/cluster': [20, 'controlplane/cluster controlplane/coordination controlplane/cli/commands/cluster'],
  'control/cluster_pages': [20, 'controlplane/cli docs/topics/monitoring.md docs/topics/draining.md docs/topics/controlplane.md docs/reference/api.md'],
  'control/control': [20, 'controlplane/daemon controlplane/metrics controlplane/api configs/weir-controlplane.service.in'],
  'control/clocks': [20, 'controlplane/cluster dataplane/log dataplane/stream/filter/waiting_room tests/smoke/shift_clock.c'],
  'control/drain_expiry': [40, 'controlplane/drain controlplane/daemon/sync dataplane/daemon/state tests/smoke/shift_clock.c'],
  'control/doctor': [20, 'controlplane/doctor'],
  'control/nodes': [20, 'controlplane/commit controlplane/health controlplane/daemon/node'],
  'control/updates': [20, 'controlplane/daemon/node controlplane/daemon/api controlplane/commit'],
  'log/log_copies': [20, 'storage/kafka dataplane/log tests/smoke/count_copies.c'],
  'log/log_current': [20, 'storage/kafka storage/record dataplane/daemon/config'],
  'log/topic': [20, 'controlplane/cli/commands/log dataplane/daemon/log'],
  'packet/dead_server': [20, 'dataplane/packet/parts/ending dataplane/packet/parts/lifetime'],
  'packet/explain': [20, 'dataplane/daemon/control dataplane/packet/trace dataplane/packet/parts/observe controlplane/cli/commands/packet'],
  'packet/kernel': [20, 'dataplane/packet/parts/host dataplane/packet/port dataplane/packet/route'],
  'packet/l4_guide': [20, 'dataplane/packet/worker controlplane/cli/commands/packet'],
  'packet/limits': [20, 'dataplane/packet/flow dataplane/packet/parts/admission'],
  'stream/cors': [20, 'dataplane/stream/filter'],
  'stream/http': [20, 'dataplane/stream/proxy dataplane/stream/http dataplane/stream/http1 dataplane/stream/upstream'],
  'stream/import_haproxy': [20, 'controlplane/import/haproxy'],
  'stream/large_responses': [20, 'dataplane/stream/files base/transport tests/smoke/count_copies.c'],
  'stream/postgres_failover': [20, 'controlplane/health/postgres controlplane/daemon/health'],
  'stream/stream_workers': [20, 'dataplane/stream/worker dataplane/listen'],
  'stream/tracing': [20, 'dataplane/stream/filter/tracing'],
  'stream/waiting_room': [20, 'dataplane/stream/filter/waiting_room controlplane/cli/commands/traffic'],
  'control/control_upgrade': [10, 'controlplane/cluster controlplane/commit'],
  'stream/wakeups': [20, 'dataplane/daemon dataplane/stream/observe base/os/wakeup.c tests/smoke/no_timeouts.c'],
  'stream/stalls': [10, 'dataplane/daemon dataplane/stream/worker'],
  'stream/host_names': [40, 'dataplane/stream/worker base/resolver'],
  'control/discovery': [20, 'dataplane/discovery base/resolver'],
  'control/server_updates': [30, 'dataplane/discovery dataplane/stream/upstream dataplane/stream/worker'],
  'control/observability': [10, 'controlplane/metrics dataplane/stream/observe configs/observability'],
  'control/read_only': [10, 'dataplane/daemon/config dataplane/daemon/privilege'],
  'control/rights': [10, 'controlplane/rights controlplane/api'],
  'control/run': [10, 'controlplane/cli/commands/node dataplane/daemon'],
  'log/log_access': [10, 'dataplane/stream/observe'],
  'packet/access': [10, 'dataplane/packet/access'],
  'packet/quic_lb': [10, 'dataplane/packet/parts/quic'],
  'packet/tunnel_mtu': [10, 'dataplane/packet/parts/icmp member'],
  'project/maintainer_scripts': [20, 'tools/debian'],
  'project/packages': [10, 'tools/install-packages packages.txt'],
  'stream/auth_basic': [10, 'dataplane/stream/filter/auth'],
  'stream/auth_forward': [10, 'dataplane/stream/filter/auth'],
  'stream/auth_identity': [10, 'dataplane/stream/filter/auth'],
  'stream/auth_jwt': [10, 'dataplane/stream/filter/auth'],
  'stream/auth_keys': [10, 'dataplane/stream/filter/auth base/keys controlplane/cli/commands/stream'],
  'stream/cache_purge': [10, 'dataplane/stream/cache controlplane/purge'],
  'stream/distance': [20, 'base/transport dataplane/stream/upstream dataplane/stream/filter/rate_limit'],
  'stream/cache_distance': [10, 'dataplane/stream/cache'],
  'stream/cache_splice': [10, 'dataplane/cache base/transport'],
  'stream/cgi': [10, 'dataplane/stream/upstream dataplane/stream/exchange'],
  'stream/compression': [10, 'dataplane/stream/compress'],
  'stream/cut': [10, 'dataplane/stream/proxy base/transport'],
  'stream/content': [10, 'dataplane/stream/files dataplane/stream/exchange'],
  'stream/database': [10, 'dataplane/stream/upstream dataplane/stream/proxy controlplane/health'],
  'stream/esi': [10, 'dataplane/stream/body/esi'],
  'stream/http2_upstream': [10, 'dataplane/stream/upstream dataplane/stream/http2'],
  'stream/https_guide': [10, 'dataplane/stream/proxy controlplane/cli'],
  'stream/import_nginx': [10, 'controlplane/import/nginx controlplane/cli/commands/config/import.c'],
  'stream/many_hosts': [10, 'dataplane/stream/route base/config'],
  'stream/memory_use': [20, 'base/config base/os dataplane/cache dataplane/stream/compress dataplane/stream/observe'],
  'stream/privileges': [20, 'dataplane/daemon/privilege base/monitor controlplane/daemon/privileges.c'],
  'stream/rate_limit': [10, 'dataplane/stream/filter/rate_limit dataplane/limit'],
  'stream/scarcity': [50, 'base/os base/ring base/transport controlplane/api dataplane/stream/upstream dataplane/stream/files'],
  'stream/fairness': [50, 'base/transport dataplane/stream/proxy dataplane/stream/exchange'],
  'stream/reroute': [10, 'dataplane/stream/exchange dataplane/stream/route'],
  'stream/restart_wait': [10, 'dataplane/stream/upstream'],
  'stream/log_values': [20, 'dataplane/stream/observe dataplane/stream/filter'],
  'stream/rewriting': [10, 'dataplane/stream/route dataplane/stream/filter'],
  'stream/short_forms': [10, 'base/config controlplane/cli'],
  'stream/stream_access': [10, 'dataplane/stream/proxy dataplane/listen'],
  'stream/terms': [10, 'base/transport dataplane/stream/proxy dataplane/log'],
  'stream/tls_chain': [10, 'base/transport'],
  'stream/tls_trust': [10, 'base/transport dataplane/stream/upstream'],
}
# `make test-long` and the release check run these: benchmarks, exercises, case studies and other
# costly scenarios.
long = {
  'stream/upgrade_stall_long': [70, 'dataplane/daemon/upgrade dataplane/daemon/log dataplane/cache'],
  'change/busy_node_long': [600, 'dataplane/daemon/upgrade dataplane/daemon/state dataplane/stream/worker'],
  'change/busy_stalled_long': [1000, 'dataplane/daemon/upgrade dataplane/daemon/state dataplane/stream/worker'],
  'change/busy_workers_long': [900, 'dataplane/daemon/upgrade dataplane/daemon/state dataplane/stream/worker'],
  'faults/fault_sweep_long': [900, 'base/os base/ring base/transport base/ipc tests/smoke/inject_faults.c'],
  'reload/keys_long': [1200, 'base/config dataplane/daemon/config dataplane/stream/worker'],
  'stream/deadlines': [110, 'dataplane/daemon'],
  'project/first_run': [270, 'tools/demo configs/starter.yaml Makefile'],
  'project/exercises': [320, 'bench/exercise bench/exercises docs/exercises'],
  'control/status_page': [280, 'controlplane/web controlplane/daemon/api'],
  'project/macro': [190, 'bench/macro'],
  'project/macro_features': [90, 'bench/macro/features bench/macro/feature_rows'],
  'project/manual': [110, 'tools/build-docs tools/metrics-page'],
  'project/cases': [400, 'bench/case bench/cases configs/cases docs/cases'],
  'project/course': [60, 'docs/course.md tools/demo'],
  'project/shared_writes': [200, 'dataplane/stream/worker dataplane/packet/worker tests/smoke/shared_writes.c'],
  'packet/change': [70, 'dataplane/packet/worker dataplane/packet/tables'],
  'packet/start': [70, 'dataplane/daemon dataplane/packet/port configs/weir-dataplane.service.in'],
  'packet/flow_sync': [90, 'dataplane/sync dataplane/packet/parts/sync'],
  'packet/balance': [50, 'base/balance dataplane/packet/parts/select'],
  'packet/bgp': [50, 'dataplane/bgp dataplane/daemon/network'],
  'packet/tunnels': [50, 'dataplane/packet/parts/forward member'],
  'packet/via_vip': [50, 'controlplane/health dataplane/packet/parts/host'],
  'packet/vrrp': [50, 'dataplane/vrrp dataplane/daemon/network'],
  'packet/vrrp_election': [40, 'dataplane/vrrp dataplane/daemon/network'],
  'log/log_clients': [40, 'storage/kafka'],
  'packet/workers': [40, 'dataplane/packet/steer dataplane/packet/worker'],
  'stream/guards_servers': [60, 'dataplane/stream/route dataplane/stream/exchange'],
  'control/discovery_recipes': [40, 'dataplane/discovery base/resolver'],
  'stream/object_store': [40, 'dataplane/stream/cache dataplane/stream/filter'],
  'stream/http_load': [40, 'dataplane/stream/proxy dataplane/stream/upstream'],
  'packet/flow_sync_bgp': [30, 'dataplane/sync dataplane/bgp'],
  'packet/pktgen': [60, 'bench/pktgen'],
  'packet/qualify': [240, 'bench/qualify'],
  'project/assignments': [10, 'bench/case bench/cases configs/cases docs/cases'],
  'project/claims': [10, 'bench/exercise bench/exercises docs/exercises'],
  'project/beside_dpvs': [20, 'bench/beside-dpvs bench/besidedpvs'],
  'project/demo': [60, 'tools/demo tools/demo-relay tools/demo-server tools/demo-visitors configs/demo.yaml'],
  'project/end_to_end': [30, 'bench/end-to-end bench/endtoend'],
  'project/macro_etcd': [30, 'bench/macro/controlplane'],
  'stream/resilience': [30, 'dataplane/resilience dataplane/stream/upstream'],
  'log/log_slow': [20, 'dataplane/log'],
}
# These need the whole machine. They run before all others, so that they wait for none to end.
alone = [
  'soak', # loads all CPUs
  'end_to_end', # polls on two CPUs at the highest priority
  'beside_dpvs', # polls on one CPU at the highest priority
  'macro_etcd', # a busy machine causes elections
  'api_texts', # a node must validate the largest file before a deadline
  'demo', # compares the machine's mounts before and after
  'busy_workers_long', # a failing upgrade of 64 workers must end before the ports' deadline
]
# A build with sanitizers leaves these out. They measure or compile.
plain = ['assignments', 'beside_dpvs', 'cases', 'claims', 'course', 'end_to_end', 'exercises',
  'first_run', 'macro', 'macro_etcd', 'macro_features', 'pktgen', 'qualify', 'shared_writes']
# These check memory use or repeat more often without sanitizers, so they run in both builds.
both = ['http_load', 'large_responses', 'log_copies', 'memory_use', 'outages', 'soak']

count_copies = []
if not sanitized
  count_copies = shared_module('count_copies', 'count_copies.c', override_options: ['b_lto=false'])
endif

shift_clock = shared_module('shift_clock', 'shift_clock.c',
  override_options: ['b_lto=false', 'b_sanitize=none'])

no_timeouts = shared_module('no_timeouts', 'no_timeouts.c',
  override_options: ['b_lto=false', 'b_sanitize=none'])

shared_writes = []
if has_valgrind_tools
  shared_writes = executable('shared-writes-amd64-linux', 'shared_writes.c',
    dependencies: valgrind_tool_dep, link_args: valgrind_tool_link_args, pie: false)
endif

# Copies of the daemons, from the same objects, whose calls the fault sweep can fail.
wraps = ['-Wl,--wrap=log_write']
foreach line : fs.read('inject_faults.c').split('\n')
  if line.startswith('WRAP')
    wraps += '-Wl,--wrap=' + line.split('(')[1].split(',')[0]
  endif
endforeach
faulty_daemons = []
foreach name, row : {
  'dataplane': [weir_dataplane, [daemon_requests_dep, version_dep, jemalloc_dep]],
  'controlplane': [weir_controlplane, controlplane_deps],
}
  faulty_daemons += executable('faulty-' + name, 'inject_faults.c', include_directories: root,
    objects: row[0].extract_all_objects(recursive: false), dependencies: row[1], link_args: wraps)
endforeach

# meson rebuilds only what a test depends on. Every test depends on the daemons and on weirctl.
programs = [weir_dataplane, weir_controlplane, weirctl]
other_programs = {
  'beside_dpvs': simulated_nic,
  'clocks': shift_clock,
  'drain_expiry': shift_clock,
  'end_to_end': pktgen,
  'exercises': [pktgen, macro_programs, check_history],
  'incidents': shift_clock,
  'local_ca': shift_clock,
  'log_recovery': shift_clock,
  'broken_journal': faulty_daemons,
  'fault_sweep': faulty_daemons,
  'fault_sweep_long': faulty_daemons,
  'hosts': weir_member,
  'large_responses': count_copies,
  'log_copies': count_copies,
  'macro': macro_programs,
  'macro_features': macro_programs,
  'pktgen': pktgen,
  'qualify': pktgen,
  'shared_writes': [shared_writes, macro_programs],
  'soak': weir_member,
  'syn_proxy': pktgen,
  'tunnel_mtu': weir_member,
  'tunnels': weir_member,
  'via_vip': weir_member,
  'wakeups': no_timeouts,
}

foreach path, row : gate + long
  name = fs.name(path)
  seconds = row[0]
  if sanitized and name in plain
    continue
  endif
  suite = ['smoke'] + (path in long ? ['long'] : []) + (name in plain + both ? [] : ['sanitized'])
  tests += {'name': name, 'program': python, 'covers': row[1], 'suite': suite,
    'args': ['-B', files(path + '_test.py'), meson.project_build_root()],
    'depends': [programs, other_programs.get(name, [])],
    'env': {'WEIR_PATIENCE': patience.to_string(), 'PYTHONPATH': meson.current_source_dir()},
    'is_parallel': name not in alone, 'priority': seconds + (name in alone ? 10000 : 0),
    'timeout': patience * (60 + 2 * seconds)}
endforeach
