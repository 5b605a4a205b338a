balance_lib = static_library('balance',
  'affinity.c',
  'forecast.c',
  'groups.c',
  'tokens.c',
  include_directories: root, dependencies: [balancers_dep])
balance_dep = declare_dependency(
  link_with: balance_lib, include_directories: root, dependencies: [balancers_dep])
