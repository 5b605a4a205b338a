# Real traffic through real programs, in network namespaces of each test's own. Exit 77 (not root,
# no namespaces) is a skip.

# A wait in a lab lasts up to so many times what it says (lab.py); a test does, too.
patience = 3

# The tables give the seconds that a test takes on a busy machine. The longest start first.
# `make test` runs these. What guards security or stored data belongs here, even if it is slow.
gate = {
  'change/busy_node': 150,
  'reload/keys': 40,
  'control/cluster_setup': 130,
  'stream/waf_differential': 100,
  'control/acme': 90,
  'packet/handover': 90,
  'stream/upgrade': 80,
  'stream/postgres': 70,
  'control/operations': 50,
  'control/includes': 30,
  'control/ownership': 40,
  'control/stored_files': 50,
  'log/log_transfer': 50,
  'stream/cache_control': 50,
  'stream/cache_soak': 50,
  'control/members': 40,
  'control/going_back': 40,
  'control/outages': 30,
  'log/log_crash': 30,
  'project/soak': 60,
  'control/api_texts': 10,
  'stream/guards': 90,
  'stream/import_generated': 60,
  'log/log': 60,
  'stream/http3': 60,
  'log/log_auth': 50,
  'packet/bonds': 50,
  'log/log_device': 40,
  'log/queue': 40,
  'packet/fullnat': 40,
  'packet/introduce': 40,
  'packet/standby': 40,
  'stream/cache_clients': 40,
  'stream/waf': 40,
  'control/ban': 30,
  'control/health': 42,
  'control/node_status': 30,
  'control/scripts': 30,
  'log/log_faults': 30,
  'log/log_transactions': 30,
  'log/work': 30,
  'packet/errors': 30,
  'packet/flood': 30,
  'packet/forward': 30,
  'packet/http3_port': 30,
  'packet/l4_limits': 30,
  'packet/ports': 30,
  'packet/syn_proxy': 30,
  'project/lab': 30,
  'stream/cache_disk': 30,
  'stream/combinations': 30,
  'stream/grpc': 30,
  'stream/http2': 30,
  'stream/rate_limit_store': 30,
  'stream/tls': 30,
  'control/cluster': 20,
  'control/cluster_pages': 20,
  'control/control': 20,
  'control/doctor': 20,
  'control/nodes': 20,
  'control/updates': 20,
  'log/log_copies': 20,
  'log/log_current': 20,
  'log/topic': 20,
  'packet/dead_server': 20,
  'packet/explain': 20,
  'packet/kernel': 20,
  'packet/l4_guide': 20,
  'packet/limits': 20,
  'stream/cors': 20,
  'stream/http': 20,
  'stream/import_haproxy': 20,
  'stream/large_responses': 20,
  'stream/postgres_failover': 20,
  'stream/stream_workers': 20,
  'stream/tracing': 20,
  'stream/waiting_room': 20,
  'control/control_upgrade': 10,
  'stream/stalls': 10,
  'control/discovery': 10,
  'control/observability': 10,
  'control/read_only': 10,
  'control/rights': 10,
  'control/run': 10,
  'log/log_access': 10,
  'packet/access': 10,
  'packet/quic_lb': 10,
  'packet/tunnel_mtu': 10,
  'project/packages': 10,
  'stream/auth_basic': 10,
  'stream/auth_forward': 10,
  'stream/auth_identity': 10,
  'stream/auth_jwt': 10,
  'stream/auth_keys': 10,
  'stream/cache_purge': 10,
  'stream/cache_splice': 10,
  'stream/cgi': 10,
  'stream/compression': 10,
  'stream/cut': 10,
  'stream/content': 10,
  'stream/database': 10,
  'stream/esi': 10,
  'stream/http2_upstream': 10,
  'stream/https_guide': 10,
  'stream/import_nginx': 10,
  'stream/many_hosts': 10,
  'stream/privileges': 20,
  'stream/rate_limit': 10,
  'stream/reroute': 10,
  'stream/rewriting': 10,
  'stream/stream_access': 10,
  'stream/tls_chain': 10,
  'stream/tls_trust': 10,
}
# `make test-long` and the release check run these: benchmarks, exercises, case studies and other
# costly scenarios.
long = {
  'change/busy_node_long': 1500,
  'reload/keys_long': 1200,
  'stream/deadlines': 110,
  'project/first_run': 270,
  'project/exercises': 260,
  'control/status_page': 220,
  'project/macro': 190,
  'project/manual': 110,
  'project/cases': 180,
  'project/shared_writes': 200,
  'packet/change': 70,
  'packet/start': 70,
  'packet/flow_sync': 90,
  'packet/balance': 50,
  'packet/bgp': 50,
  'packet/tunnels': 50,
  'packet/via_vip': 50,
  'packet/vrrp': 50,
  'packet/vrrp_election': 40,
  'log/log_clients': 40,
  'packet/workers': 40,
  'stream/guards_servers': 60,
  'stream/http_load': 40,
  'packet/flow_sync_bgp': 30,
  'packet/pktgen': 30,
  'packet/qualify': 240,
  'project/demo': 30,
  'project/end_to_end': 30,
  'project/macro_etcd': 30,
  'stream/resilience': 30,
  'log/log_slow': 20,
}
# These need the whole machine. They run before all others, so that they wait for none to end.
alone = [
  'soak', # loads all CPUs
  'end_to_end', # polls on two CPUs at the highest priority
  'macro_etcd', # a busy machine causes elections
  'api_texts', # a node must validate the largest file before a deadline
  'demo', # compares the machine's mounts before and after
]
# A build with sanitizers leaves these out. They measure or compile.
plain = ['cases', 'end_to_end', 'exercises', 'first_run', 'macro', 'macro_etcd', 'pktgen',
  'qualify', 'shared_writes']
# These check memory use or repeat more often without sanitizers, so they run in both builds.
both = ['http_load', 'large_responses', 'log_copies', 'outages', 'soak']

count_copies = []
if not sanitized
  count_copies = shared_module('count_copies', 'count_copies.c', override_options: ['b_lto=false'])
endif

# Valgrind cannot run AVX-512, which a native build may use.
shared_writes = []
valgrind_dep = dependency('valgrind', required: false, include_type: 'system')
if valgrind_dep.found() and get_option('cpu') == 'x86-64-v3' and not sanitized
  shared_writes = executable('shared-writes-amd64-linux', 'shared_writes.c',
    dependencies: valgrind_dep,
    c_args: ['-DVGA_amd64', '-DVGO_linux', '-DVGP_amd64_linux', '-fno-stack-protector', '-fno-lto'],
    link_args: ['-fuse-ld=bfd', '-static', '-nostdlib', '-Wl,-u,_start',
      '-L' + valgrind_dep.get_variable('libdir') / 'valgrind', '-lcoregrind-amd64-linux',
      '-lvex-amd64-linux', '-lgcc', '-lgcc-sup-amd64-linux',
      '-Wl,-Ttext-segment=' + valgrind_dep.get_variable('valt_load_address'),
      '-Wl,--wrap=vgModuleLocal_get_linux_syscall_entry'], pie: false)
endif

# meson rebuilds only what a test depends on. Every test depends on the daemons and on weirctl.
programs = [weir_dataplane, weir_controlplane, weirctl]
other_programs = {
  'end_to_end': pktgen,
  'exercises': [pktgen, macro_programs],
  'large_responses': count_copies,
  'log_copies': count_copies,
  'macro': macro_programs,
  'pktgen': pktgen,
  'qualify': pktgen,
  'shared_writes': [shared_writes, macro_programs],
  'soak': weir_member,
  'syn_proxy': pktgen,
  'tunnel_mtu': weir_member,
  'tunnels': weir_member,
  'via_vip': weir_member,
}

foreach path, seconds : gate + long
  name = fs.name(path)
  if sanitized and name in plain
    continue
  endif
  test(name, python,
    args: ['-B', files(path + '_test.py'), meson.project_build_root()],
    depends: [programs, other_programs.get(name, [])],
    env: {'WEIR_PATIENCE': patience.to_string(), 'PYTHONPATH': meson.current_source_dir()},
    suite: ['smoke'] + (path in long ? ['long'] : []) + (name in plain + both ? [] : ['sanitized']),
    is_parallel: name not in alone, priority: seconds + (name in alone ? 10000 : 0),
    timeout: patience * (60 + 2 * seconds))
endforeach
