base_lib = static_library('base',
  'cgi_request.c',
  'cgi_response.c',
  'check.c',
  'clock.c',
  'crc32c.c',
  'epoch.c',
  'error.c',
  'escape.c',
  'file.c',
  'gue.c',
  'heap.c',
  'helper_pool.c',
  'histogram.c',
  'host.c',
  'intern.c',
  'ip.c',
  'keepalived.c',
  'log.c',
  'log_format.c',
  'mailbox.c',
  'memory.c',
  'nearest.c',
  'notify.c',
  'pages.c',
  'pool.c',
  'proxy_header.c',
  'random.c',
  'reclaim.c',
  'registry.c',
  'sandbox.c',
  'siphash.c',
  'stats.c',
  'stats_reader.c',
  'timer.c',
  include_directories: root,
  dependencies: [thread_dep, isal_dep])
base_dep = declare_dependency(
  link_with: base_lib, include_directories: root, dependencies: [thread_dep, isal_dep])

# A library of its own, so that only its users link OpenSSL.
scram_lib = static_library('scram', 'scram.c', include_directories: root, dependencies: [openssl_dep])

# A library of its own, so that a commit relinks only the programs that print it.
version_dep = declare_dependency(link_with: static_library('version',
  vcs_tag(input: 'version.c.in', output: 'version.c', fallback: 'unknown',
    command: ['git', 'rev-parse', '--short=8', 'HEAD']),
  c_args: ['-DWEIR_VERSION="@0@"'.format(meson.project_version())],
  include_directories: root))
