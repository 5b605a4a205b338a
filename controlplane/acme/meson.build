acme_lib = static_library('acme',
  'certificate.c',
  'client.c',
  'dns_hook.c',
  'job.c',
  'jws.c',
  'order.c',
  'schedule.c',
  'state.c',
  'state_list.c',
  c_args: ['-DWEIR_VERSION="@0@"'.format(meson.project_version())],
  include_directories: root, dependencies: [curl_dep, ipc_dep, jansson_dep, keys_dep, openssl_dep])
acme_dep = declare_dependency(link_with: acme_lib, include_directories: root,
  dependencies: [ipc_dep, jansson_dep, keys_dep])
