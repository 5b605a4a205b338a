stream_kafka_lib = static_library('stream_kafka',
  'accounts.c',
  'clients.c',
  'login.c',
  'request_memory.c',
  'sasl.c',
  include_directories: root, dependencies: [transport_dep, kafka_dep])
stream_kafka_dep = declare_dependency(
  link_with: stream_kafka_lib, include_directories: root, dependencies: [transport_dep, kafka_dep])
