streams_lib = static_library('streams',
  'cache_upkeep.c',
  'expiry.c',
  'judge.c',
  'log_counters.c',
  'log_lag.c',
  'log_transfer.c',
  'log_worker.c',
  'names.c',
  'server_health.c',
  'socket.c',
  'streams.c',
  'view.c',
  'worker.c',
  include_directories: root, dependencies: [proxy_dep, stream_kafka_dep, resolver_dep,
    transfer_dep])
streams_dep = declare_dependency(
  link_with: streams_lib, include_directories: root, dependencies: [proxy_dep, stream_kafka_dep])
