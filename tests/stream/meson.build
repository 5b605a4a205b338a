# The stream plane with the tests as both ends. Its workers are threads: the thread sanitizer runs
# these, too.
stream_rig_lib = static_library('stream_rig', 'stream_rig.c', 'rig_clock.c',
  include_directories: root, dependencies: [streams_dep, cmocka_dep])
stream_rig_dep = declare_dependency(
  link_with: stream_rig_lib, include_directories: root, dependencies: [streams_dep, cmocka_dep],
  link_args: '-Wl,--wrap=clock_monotonic_ns,--wrap=clock_realtime_ns,--wrap=clock_coarse_ns')
content_lib = static_library('content', 'content.c', dependencies: stream_rig_dep)
frames_lib = static_library('frames', 'frames.c', dependencies: stream_rig_dep)
waf_rig_lib = static_library('waf_rig', 'waf_rig.c', dependencies: stream_rig_dep)
quic_client_lib = static_library('quic_client', 'quic_client.c', dependencies: stream_rig_dep)

# A row has the modules that the test covers.
shared = {
  'affinity': 'dataplane/stream/upstream dataplane/balance base/placement',
  'auth_forward': 'dataplane/stream/filter/auth',
  'auth_guard': 'dataplane/stream/filter/auth dataplane/stream/exchange',
  'auth_keys': 'dataplane/stream/filter/auth base/keys',
  'auth_basic': 'dataplane/stream/filter/auth',
  'ban': 'dataplane/ban dataplane/stream/proxy',
  'breaker': 'dataplane/stream/upstream dataplane/resilience',
  'buffering': 'dataplane/stream/exchange dataplane/stream/body',
  'cgi': 'dataplane/stream/upstream dataplane/stream/exchange dataplane/stream/forward',
  'choice': 'dataplane/stream/upstream dataplane/balance',
  'compression': 'dataplane/stream/compress dataplane/stream/exchange dataplane/stream/body',
  'compressor': 'dataplane/stream/compress',
  'cors': 'dataplane/stream/filter',
  'error_pages': 'dataplane/stream/exchange dataplane/stream/body',
  'esi': 'dataplane/stream/body/esi',
  'exchange': 'dataplane/stream/exchange dataplane/stream/forward dataplane/stream/http1 dataplane/stream/proxy dataplane/stream/upstream',
  'failover': 'dataplane/stream/upstream dataplane/resilience',
  'faults': 'dataplane/stream/exchange dataplane/stream/proxy dataplane/stream/upstream dataplane/stream/worker',
  'file_copies': 'dataplane/stream/files',
  'file_pipes': 'dataplane/stream/files',
  'files': 'dataplane/stream/files',
  'grpc': 'dataplane/stream/http2 dataplane/stream/upstream dataplane/stream/exchange',
  'guards': 'dataplane/stream/exchange dataplane/stream/route dataplane/stream/filter',
  'health': 'dataplane/stream/upstream dataplane/stream/worker',
  'http2_frames': 'dataplane/stream/http2 dataplane/stream/proxy',
  'http2_requests': 'dataplane/stream/http2 dataplane/stream/proxy dataplane/stream/exchange',
  'http2_sharing': 'dataplane/stream/http2 dataplane/stream/upstream',
  'http2_tunnels': 'dataplane/stream/http2 dataplane/stream/proxy',
  'http2_upstream': 'dataplane/stream/http2 dataplane/stream/upstream',
  'http2_upstream_flow': 'dataplane/stream/http2 dataplane/stream/upstream',
  'http3': 'dataplane/stream/http3 dataplane/stream/proxy',
  'identity': 'dataplane/stream/filter/auth dataplane/stream/filter/rate_limit dataplane/stream/observe',
  'interop': 'dataplane/stream/http dataplane/stream/http1 dataplane/stream/proxy dataplane/stream/upstream',
  'judge': 'dataplane/stream/worker',
  'limits': 'dataplane/stream/proxy dataplane/stream/exchange dataplane/stream/upstream',
  'liveness': 'base/transport dataplane/stream/upstream dataplane/stream/http2',
  'login_cache': 'dataplane/stream/filter/auth',
  'memory': 'dataplane/stream/worker dataplane/stream/proxy base/transport',
  'migrate': 'dataplane/stream/proxy dataplane/stream/exchange dataplane/stream/upstream',
  'mirror': 'dataplane/stream/exchange dataplane/stream/forward',
  'moves': 'dataplane/stream/exchange dataplane/stream/filter dataplane/stream/forward',
  'observe': 'dataplane/stream/observe dataplane/stream/features dataplane/stream/proxy',
  'pressure': 'dataplane/stream/exchange dataplane/stream/proxy base/transport',
  'purge_limits': 'dataplane/stream/cache',
  'rate_limit': 'dataplane/stream/filter/rate_limit',
  'replace': 'dataplane/stream/body/replace',
  'reroute': 'dataplane/stream/exchange dataplane/stream/route',
  'restart': 'dataplane/stream/proxy dataplane/stream/exchange dataplane/stream/upstream',
  'restart_wait': 'dataplane/stream/upstream dataplane/stream/cache',
  'retry_status': 'dataplane/stream/upstream dataplane/resilience',
  'rewriting': 'dataplane/stream/filter dataplane/stream/route',
  'room': 'dataplane/stream/upstream dataplane/stream/proxy',
  'route_limits': 'dataplane/stream/filter dataplane/stream/exchange',
  'splice': 'base/transport dataplane/stream/exchange',
  'sticky': 'dataplane/stream/filter dataplane/stream/upstream',
  'terms': 'dataplane/stream/proxy',
  'tls': 'base/transport dataplane/stream/proxy',
  'told': 'dataplane/stream/filter dataplane/stream/proxy',
  'transparency': 'dataplane/stream/exchange dataplane/stream/cache dataplane/stream/compress dataplane/stream/filter',
  'versions': 'dataplane/stream/proxy dataplane/stream/http1 dataplane/stream/http2 dataplane/stream/http3',
  'waf': 'dataplane/stream/filter/waf dataplane/regex',
  'waf_reroute': 'dataplane/stream/filter/waf',
  'waiting': 'dataplane/stream/upstream',
  'waiting_room': 'dataplane/stream/filter/waiting_room',
  'warm': 'dataplane/stream/upstream',
  'wire': 'dataplane/stream/proxy dataplane/stream/http1 base/transport',
}
sources = []
foreach name : shared.keys()
  sources += name + '_test.c'
endforeach
program = executable('tests', sources, 'guards_rig.c', 'http2_client.c',
  link_with: [content_lib, frames_lib, quic_client_lib, waf_rig_lib],
  dependencies: [stream_rig_dep, jansson_dep, zlib_dep, zstd_dep, dependency('libbrotlidec'),
    runner_dep])
options = {'suite': ['unit', 'stream', 'threads'], 'timeout': 120}
foreach name, covers : shared
  tests += options + {'name': name + '_stream', 'program': program, 'args': name, 'covers': covers}
endforeach

# cache_trace.c and content.c define the same names.
shared = {
  'cache': 'dataplane/stream/cache dataplane/cache',
  'cache_authentication': 'dataplane/stream/cache dataplane/stream/filter/auth',
  'cache_collapse': 'dataplane/stream/cache dataplane/cache',
  'cache_guesses': 'dataplane/stream/cache dataplane/cache',
  'cache_invalidate': 'dataplane/stream/cache dataplane/cache',
  'cache_micro': 'dataplane/stream/cache dataplane/cache',
  'cache_post': 'dataplane/stream/cache',
  'cache_shield': 'dataplane/stream/cache dataplane/cache',
  'cache_signed': 'dataplane/stream/cache dataplane/stream/http',
  'cache_slices': 'dataplane/stream/cache dataplane/cache',
  'matching': 'dataplane/regex dataplane/stream/route dataplane/stream/filter',
}
sources = []
foreach name : shared.keys()
  sources += name + '_test.c'
endforeach
program = executable('cache_tests', sources, 'cache_body.c', 'cache_trace.c',
  dependencies: [stream_rig_dep, runner_dep])
foreach name, covers : shared
  tests += options + {'name': name + '_stream', 'program': program, 'args': name, 'covers': covers}
endforeach

# Each of these replaces a function, and so is a program of its own.
foreach name, row : {
  'http2_upstream_edges': ['nghttp2_session_mem_recv', 'dataplane/stream/http2 dataplane/stream/upstream'],
  'hung_mount': ['ring_open', 'dataplane/stream/files'],
  'node': ['transport_wake', 'dataplane/stream/upstream dataplane/stream/worker dataplane/resilience'],
  'server_pool': ['ring_connect', 'dataplane/stream/upstream'],
}
  program = executable(name + '_stream_test', name + '_test.c',
    link_with: [content_lib, frames_lib], dependencies: stream_rig_dep,
    link_args: '-Wl,--wrap=' + row[0])
  tests += options + {'name': name + '_stream', 'program': program, 'covers': row[1]}
endforeach

waf_failures = executable('waf_failures_stream_test', 'waf_failures_test.c',
  link_with: [content_lib, waf_rig_lib], dependencies: stream_rig_dep,
  link_args: ['-Wl,--wrap=buffers_allocate,--wrap=expressions_scan,--wrap=fcntl64',
    '-Wl,--wrap=helper_job_submit,--wrap=madvise,--wrap=waf_scratch_create',
    '-Wl,--wrap=hs_compile_multi,--wrap=waf_rules_are_compiling'])
cache_races = executable('cache_races_stream_test', 'cache_races_test.c', 'cache_body.c',
  'cache_trace.c', dependencies: stream_rig_dep, link_args: '-Wl,--wrap=cache_slice_hold_secure')
# The failure matrix runs in simulated time, in one thread.
outage = executable('outage_stream_test', 'outage_test.c', 'outage.c',
  dependencies: [proxy_dep, cmocka_dep])
foreach name, row : {
  'cache_races': [{'program': cache_races}, 'dataplane/stream/cache dataplane/cache'],
  'outage': [{'program': outage, 'suite': ['unit', 'stream']}, 'dataplane/stream/upstream dataplane/resilience'],
  'waf_failures': [{'program': waf_failures}, 'dataplane/stream/filter/waf'],
}
  tests += options + row[0] + {'name': name + '_stream', 'covers': row[1]}
endforeach
