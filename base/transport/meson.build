transport_lib = static_library('transport',
  'buffer.c',
  'client_hello.c',
  'handshake_queue.c',
  'listener.c',
  'scratch.c',
  'socket.c',
  'socket_splice.c',
  'splice.c',
  'tls.c',
  'tls_context.c',
  'tls_files.c',
  'tls_sni.c',
  'tls_tickets.c',
  'transport.c',
  'websocket.c',
  include_directories: root, dependencies: [ring_dep, config_dep, openssl_dep])
transport_dep = declare_dependency(
  link_with: transport_lib, include_directories: root, dependencies: [ring_dep, config_dep, openssl_dep])
