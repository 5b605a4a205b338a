api_lib = static_library('api',
  'address.c',
  'answer.c',
  'api.c',
  'brake.c',
  'caller.c',
  'describe.c',
  'exchange.c',
  'gzip.c',
  'helper.c',
  'send.c',
  'tls.c',
  include_directories: root,
  dependencies: [rights_dep, ipc_dep, transport_dep, gnutls_dep, microhttpd_dep, zlib_dep,
    thread_dep])
api_dep = declare_dependency(
  link_with: api_lib, include_directories: root, dependencies: [rights_dep, ipc_dep])
