ring_lib = static_library('ring', 'alarm.c', 'file_call.c', 'quiet_send.c', 'ring.c', 'setup.c',
  include_directories: root, dependencies: [base_dep, uring_dep])
ring_dep = declare_dependency(
  link_with: ring_lib, include_directories: root, dependencies: [base_dep, uring_dep])
