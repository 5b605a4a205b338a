http3_deps = [transport_dep, http_dep, http_filter_dep, observe_dep, quic_deps]
http3_lib = static_library('http3',
  'alt_svc.c',
  'callbacks.c',
  'cid.c',
  'control.c',
  'dispatch.c',
  'field_count.c',
  'headers.c',
  'link.c',
  'node.c',
  'output.c',
  'service.c',
  'session.c',
  'socket_options.c',
  'stream.c',
  'stream_send.c',
  'tls.c',
  'udp.c',
  'upkeep.c',
  'worker.c',
  include_directories: root, dependencies: http3_deps)
http3_dep = declare_dependency(
  link_with: http3_lib, include_directories: root, dependencies: http3_deps)
