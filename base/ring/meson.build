ring_lib = static_library('ring', 'file_call.c', 'ring.c', 'setup.c',
  include_directories: root, dependencies: [base_dep, uring_dep])
ring_dep = declare_dependency(
  link_with: ring_lib, include_directories: root, dependencies: [base_dep, uring_dep])
