limit_lib = static_library('limit',
  'concurrent.c',
  'credit.c',
  'fixed_window.c',
  'leaky_bucket.c',
  'policer.c',
  'sliding_counter.c',
  'sliding_window.c',
  'table.c',
  'token_bucket.c',
  'top.c',
  c_args: host_machine.cpu_family() == 'x86_64' ? ['-mcx16'] : [],
  include_directories: root, dependencies: [base_dep])
limit_dep = declare_dependency(
  link_with: limit_lib, include_directories: root, dependencies: [base_dep])
