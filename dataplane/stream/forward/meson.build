forward_deps = [body_dep]
forward_lib = static_library('forward',
  'cgi_variables.c',
  'filter_fetch.c',
  'forward.c',
  'mirror.c',
  'subrequest.c',
  include_directories: root, dependencies: forward_deps)
forward_dep = declare_dependency(
  link_with: forward_lib, include_directories: root, dependencies: forward_deps)
