body_deps = [esi_dep, exchange_dep, replacer_dep]
body_lib = static_library('body',
  'body_queue.c',
  'buffer.c',
  'buffered_request.c',
  'compress.c',
  'esi/fragment.c',
  'esi/headers.c',
  'esi/page.c',
  'esi/part.c',
  'filters.c',
  'intercept.c',
  'multipart.c',
  'replace/replace.c',
  'source.c',
  'transform.c',
  include_directories: root, dependencies: body_deps)
body_dep = declare_dependency(
  link_with: body_lib, include_directories: root, dependencies: body_deps)
