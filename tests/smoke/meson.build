# Real traffic through real programs, in network namespaces of each test's own. Exit 77 (not root,
# no namespaces) is a skip.

# A wait in a lab lasts up to so many times what it says (lab.py); a test does, too.
patience = 3

# Seconds, the longest first: as many labs stand at a time as there are processors.
labs = {
  'exercises': 300,
  'change': 140,
  'status_page': 120,
  'log': 100,
  'bgp': 100,
  'forward': 100,
  'tunnels': 100,
  'fullnat': 80,
  'introduce': 80,
  'ports': 80,
  'limits': 80,
  'balance': 60,
  'start': 60,
  'errors': 60,
  'explain': 60,
  'pktgen': 60,
  'kernel': 60,
  'http': 60,
  'rewriting': 40,
  'http_load': 60,
  'tls': 60,
  'rate_limit_store': 100,
  'resilience': 40,
  'cache_disk': 60,
  'cache_splice': 40,
  'flood': 60,
  'syn_proxy': 60,
  'bonds': 60,
  'access': 60,
  'ban': 60,
  'log_access': 60,
  'stream_access': 60,
  'log_slow': 60,
  'log_clients': 60,
  'log_crash': 60,
  'log_current': 60,
  'log_device': 60,
  'log_faults': 60,
  'topic': 60,
  'members': 60,
  'outages': 80,
  'nodes': 80,
  'cluster': 40,
  'cluster_pages': 40,
  'cluster_setup': 80,
  'control_upgrade': 40,
  'operations': 80,
  'cache_control': 80,
  'lab': 40,
  'tunnel_mtu': 40,
  'control': 40,
  'health': 60,
  'discovery': 40,
  'doctor': 40,
  'read_only': 40,
  'rights': 40,
  'compression': 30,
  'content': 40,
  'tracing': 60,
  'observability': 60,
  'packages': 20,
  'manual': 40,
}
# These take two processors, or compare the whole machine before and after.
alone = {
  'workers': 60,
  'rate_limit': 40,
  'l4_limits': 60,
  'dead_server': 60,
  'cache_soak': 100,
  'end_to_end': 100,
  'macro': 100,
  'demo': 60,
  'first_run': 400,
}
# `lab` is what sanitizers leave out: what has no program of Weir in it, what is measured, what
# mostly waits for others' programs, and what the tests of tests/packet and tests/storage walk
# through under them anyway.
unsanitized = [
  'exercises', 'packages', 'manual', 'first_run',
  'lab', 'macro', 'end_to_end', 'pktgen', 'demo', 'log_clients', 'log_crash', 'log_slow',
  'log_current', 'observability',
  'balance', 'explain', 'fullnat', 'introduce', 'log', 'log_access', 'ports', 'tunnels',
]
foreach name, seconds : labs + alone
  test(name, python,
    args: ['-B', files(name + '_test.py'), meson.project_build_root()],
    env: {'WEIR_PATIENCE': patience.to_string()},
    suite: ['smoke'] + (name in unsanitized ? ['lab'] : []),
    is_parallel: name not in alone, timeout: patience * seconds)
endforeach
