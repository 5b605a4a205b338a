esi_lib = static_library('esi',
  'parser.c',
  'request.c',
  include_directories: root, dependencies: http_dep)
esi_dep = declare_dependency(link_with: esi_lib, include_directories: root, dependencies: http_dep)
