replacer_lib = static_library('replacer',
  'replacer.c',
  include_directories: root, dependencies: http_dep)
replacer_dep = declare_dependency(
  link_with: replacer_lib, include_directories: root, dependencies: http_dep)
