store_sources = files('check.c', 'overlay.c', 'store.c', 'write.c')
subdir('format')
subdir('journal')
subdir('partitions')
subdir('maintenance')
store_lib = static_library('log_store', store_sources,
  include_directories: root, dependencies: [device_dep, record_dep])
store_dep = declare_dependency(
  link_with: store_lib, include_directories: root, dependencies: [device_dep, record_dep])
