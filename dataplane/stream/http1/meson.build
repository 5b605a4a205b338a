http1_deps = [transport_dep, http_dep]
http1_lib = static_library('http1',
  'framing.c',
  'head.c',
  'trailers.c',
  include_directories: root, dependencies: http1_deps)
http1_dep = declare_dependency(
  link_with: http1_lib, include_directories: root, dependencies: http1_deps)
