log_service_deps = [listen_dep, kafka_dep, transfer_dep]
log_service_lib = static_library('log_service',
  'accounts.c',
  'clients.c',
  'log_counters.c',
  'log_lag.c',
  'log_transfer.c',
  'log_worker.c',
  'login.c',
  'request_memory.c',
  'sasl.c',
  include_directories: root, dependencies: log_service_deps)
log_service_dep = declare_dependency(
  link_with: log_service_lib, include_directories: root, dependencies: log_service_deps)
