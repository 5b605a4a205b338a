upstream_deps = [http1_dep, http2_dep, config_dep, balance_dep, resilience_dep, observe_dep]
upstream_lib = static_library('upstream',
  'backend.c',
  'backend_outcome.c',
  'backend_pick.c',
  'backend_state.c',
  'dispatch.c',
  'http1_request.c',
  'http1_response.c',
  'http2_request.c',
  'http2_response.c',
  'pin.c',
  'pool.c',
  'preconnect.c',
  'replay.c',
  'reset.c',
  'session.c',
  'surplus.c',
  'upstream.c',
  include_directories: root, dependencies: upstream_deps)
upstream_dep = declare_dependency(
  link_with: upstream_lib, include_directories: root, dependencies: upstream_deps)
