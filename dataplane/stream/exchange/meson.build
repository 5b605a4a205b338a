exchange_deps = [http_filter_dep, route_stream_dep]
exchange_lib = static_library('exchange',
  'acme_reply.c',
  'admit.c',
  'body_queue.c',
  'buffered_request.c',
  'buffered_response.c',
  'cgi_variables.c',
  'claim.c',
  'compressed_body.c',
  'error_pages.c',
  'error_reply.c',
  'exchange.c',
  'filter_fetch.c',
  'forward.c',
  'grpc_reply.c',
  'local_reply.c',
  'metrics.c',
  'mirror.c',
  'reroute.c',
  'subrequest.c',
  include_directories: root, dependencies: exchange_deps)
exchange_dep = declare_dependency(
  link_with: exchange_lib, include_directories: root, dependencies: exchange_deps)
