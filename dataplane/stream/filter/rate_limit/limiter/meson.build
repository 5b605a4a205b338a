ratelimit_deps = [ban_dep, limit_dep, config_dep, http_dep, observe_dep, route_stream_dep,
  transport_dep, resolver_dep]
ratelimit_lib = static_library('ratelimit',
  'admit.c',
  'handover.c',
  'key.c',
  'limits.c',
  'prefetch.c',
  'store_connection.c',
  'store_pending.c',
  'store_protocol.c',
  'store_script.c',
  'store_session.c',
  'store_settings.c',
  'sync.c',
  include_directories: root, dependencies: ratelimit_deps + [hiredis_dep])
ratelimit_dep = declare_dependency(
  link_with: ratelimit_lib, include_directories: root, dependencies: ratelimit_deps)
