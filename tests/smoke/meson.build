# Real traffic through real programs, in network namespaces of each test's own. Exit 77 (not root,
# no namespaces) is a skip.

# A wait in a lab lasts up to so many times what it says (lab.py); a test does, too.
patience = 3

# About how many seconds each takes on a busy machine. The longest start first.
labs = {
  'project/exercises': 220,
  'control/status_page': 200,
  'project/first_run': 200,
  'project/macro': 180,
  'stream/upgrade': 150,
  'control/cluster_setup': 120,
  'packet/change': 110,
  'log/log': 90,
  'packet/tunnels': 90,
  'control/observability': 70,
  'control/operations': 70,
  'log/log_auth': 70,
  'packet/handover': 70,
  'control/members': 60,
  'log/log_clients': 60,
  'packet/balance': 60,
  'packet/bgp': 60,
  'packet/start': 60,
  'packet/flow_sync': 60,
  'packet/flow_sync_bgp': 60,
  'packet/vrrp': 60,
  'packet/workers': 60,
  'stream/cache_control': 60,
  'control/health': 50,
  'stream/database': 50,
  'control/outages': 50,
  'log/log_crash': 50,
  'log/log_device': 50,
  'log/log_faults': 50,
  'log/log_transfer': 50,
  'packet/fullnat': 50,
  'packet/pktgen': 50,
  'packet/ports': 50,
  'packet/syn_proxy': 50,
  'control/control': 40,
  'control/node_status': 40,
  'control/nodes': 40,
  'log/log_current': 40,
  'log/log_slow': 40,
  'packet/errors': 40,
  'packet/explain': 40,
  'packet/flood': 40,
  'packet/introduce': 40,
  'packet/limits': 40,
  'stream/cache_soak': 40,
  'stream/http_load': 40,
  'stream/rate_limit_store': 40,
  'control/ban': 30,
  'control/updates': 30,
  'log/topic': 30,
  'packet/dead_server': 30,
  'packet/forward': 30,
  'packet/kernel': 30,
  'packet/standby': 30,
  'packet/l4_limits': 30,
  'project/manual': 30,
  'stream/grpc': 30,
  'stream/resilience': 30,
  'stream/tls': 30,
  'control/cluster_pages': 20,
  'log/log_access': 20,
  'log/work': 20,
  'packet/bonds': 20,
  'packet/l4_guide': 20,
  'stream/cache_disk': 20,
  'stream/http2': 20,
  'stream/https_guide': 20,
  'stream/tracing': 20,
  'control/cluster': 10,
  'control/control_upgrade': 10,
  'control/discovery': 10,
  'control/doctor': 10,
  'control/read_only': 10,
  'control/rights': 10,
  'packet/access': 10,
  'packet/tunnel_mtu': 10,
  'project/lab': 10,
  'project/packages': 10,
  'stream/auth_forward': 10,
  'stream/auth_identity': 10,
  'stream/auth_jwt': 10,
  'stream/auth_basic': 10,
  'stream/cache_splice': 10,
  'stream/cgi': 20,
  'stream/tls_trust': 10,
  'stream/compression': 10,
  'stream/content': 10,
  'stream/cors': 10,
  'stream/http': 10,
  'stream/http2_upstream': 10,
  'stream/rate_limit': 10,
  'stream/rewriting': 10,
  'stream/auth_keys': 10,
  'stream/stream_access': 10,
}
# These need the whole machine. They run before all others, so that they wait for none to end.
alone = {
  'project/soak': 60, # loads all CPUs, and clients must not time out
  'project/end_to_end': 30, # polls on two CPUs at the highest priority
  'project/macro_etcd': 30, # a busy machine causes elections
  'control/api_texts': 10, # a node must validate the largest file before a deadline
  'project/demo': 30, # compares the machine's mounts before and after
}
# `lab` is what sanitizers leave out: what has no program of Weir in it, what is measured, what
# mostly waits for others' programs, and what the tests of tests/packet and tests/storage walk
# through under them anyway.
unsanitized = [
  'exercises', 'packages', 'manual', 'first_run',
  'lab', 'macro', 'macro_etcd', 'end_to_end', 'pktgen', 'demo', 'log_clients', 'log_crash',
  'log_slow', 'log_current', 'observability', 'status_page', 'cors',
  'balance', 'explain', 'fullnat', 'introduce', 'log', 'log_access', 'ports', 'tunnels',
]
foreach path, seconds : labs + alone
  name = fs.name(path)
  test(name, python,
    args: ['-B', files(path + '_test.py'), meson.project_build_root()],
    env: {'WEIR_PATIENCE': patience.to_string(), 'PYTHONPATH': meson.current_source_dir()},
    suite: ['smoke'] + (name in unsanitized ? ['lab'] : []),
    is_parallel: path not in alone, priority: seconds + (path in alone ? 1000 : 0),
    timeout: patience * (60 + 2 * seconds))
endforeach
