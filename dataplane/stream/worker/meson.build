streams_lib = static_library('streams',
  'cache_upkeep.c',
  'expiry.c',
  'failover.c',
  'handover.c',
  'heap.c',
  'judge.c',
  'listen_sockets.c',
  'memory.c',
  'names.c',
  'server_health.c',
  'services.c',
  'states.c',
  'streams.c',
  'view.c',
  'worker.c',
  include_directories: root, dependencies: [proxy_dep, resolver_dep, transfer_dep])
streams_dep = declare_dependency(
  link_with: streams_lib, include_directories: root, dependencies: [proxy_dep])
