# The layers, from the lowest.
kafka_sources = []
subdir('protocol')
subdir('topics')
subdir('request')
subdir('groups')
subdir('transactions')
subdir('data')
subdir('admin')

kafka_lib = static_library('kafka', kafka_sources,
  'broker.c',
  include_directories: root, dependencies: [store_dep])
kafka_dep = declare_dependency(
  link_with: kafka_lib, include_directories: root, dependencies: [store_dep])
