ipc_lib = static_library('ipc',
  'address.c',
  'arguments.c',
  'ban_request.c',
  'budgets.c',
  'client.c',
  'frame.c',
  'listener.c',
  'purge_request.c',
  'reply.c',
  'server.c',
  include_directories: root,
  dependencies: [base_dep, jansson_dep])
ipc_dep = declare_dependency(
  link_with: ipc_lib, include_directories: root, dependencies: [base_dep, jansson_dep])
