tracing_deps = [observe_dep, transport_dep, curl_dep, thread_dep]
tracing_lib = static_library('tracing',
  'collector.c',
  'exporter.c',
  'otlp.c',
  'traceparent.c',
  c_args: ['-DWEIR_VERSION="' + meson.project_version() + '"'],
  include_directories: root, dependencies: tracing_deps)
tracing_dep = declare_dependency(
  link_with: tracing_lib, include_directories: root, dependencies: tracing_deps)
