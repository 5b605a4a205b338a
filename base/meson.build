seccomp_dep = dependency('libseccomp', version: '>=2.5', include_type: 'system')
mnl_dep = dependency('libmnl', version: '>=1.0.4', include_type: 'system')
# Base64, and AES for QUIC-LB: unlike OpenSSL's, its key schedule is immutable, so workers share it.
nettle_dep = dependency('nettle', version: '>=3.8', include_type: 'system')
uring_dep = dependency('liburing', version: '>=2.3', include_type: 'system')
# What Debian 12 has is all there is; 13 calls part of it old.
cares_dep = declare_dependency(compile_args: ['-DCARES_NO_DEPRECATED'],
  dependencies: dependency('libcares', version: '>=1.18', include_type: 'system'))
fyaml_dep = dependency('libfyaml', version: '>=0.7.12', include_type: 'system')

base_lib = static_library('base',
  'check.c',
  'error.c',
  'log.c',
  'log_format.c',
  'memory.c',
  'timestamp.c',
  'bytes/base64.c',
  'bytes/escape.c',
  'bytes/list_reader.c',
  'bytes/nearest.c',
  'containers/datagram_link.c',
  'containers/intern.c',
  'containers/mailbox.c',
  'containers/pool.c',
  'containers/registry.c',
  'containers/timer.c',
  'hash/crc32c.c',
  'hash/random.c',
  'hash/siphash.c',
  'hash/weak_digest.c',
  'os/acceptor.c',
  'os/clock.c',
  'os/descriptors.c',
  'os/file.c',
  'os/file_stamp.c',
  'os/headroom.c',
  'os/helper_pool.c',
  'os/host.c',
  'os/interface.c',
  'os/keepalived.c',
  'os/mapped_file.c',
  'os/monitor_client.c',
  'os/netlink.c',
  'os/notify.c',
  'os/numa.c',
  'os/pages.c',
  'os/pattern.c',
  'os/privilege.c',
  'os/reap.c',
  'os/reclaim.c',
  'os/sandbox.c',
  'os/scheduling.c',
  'os/script.c',
  'os/shortage.c',
  'os/stall.c',
  'os/state_store.c',
  'os/wakeup.c',
  'os/write_error.c',
  'stats/histogram.c',
  'stats/stats.c',
  'stats/stats_reader.c',
  'wire/cgi_request.c',
  'wire/cgi_response.c',
  'wire/gue.c',
  'wire/ip.c',
  'wire/proxy_header.c',
  'wire/quic_lb.c',
  include_directories: root,
  dependencies: [thread_dep, isal_dep, mnl_dep, nettle_dep])
base_dep = declare_dependency(
  link_with: base_lib, include_directories: root,
  dependencies: [thread_dep, isal_dep, mnl_dep, nettle_dep])

# A library of its own, so that only its users link OpenSSL.
scram_lib = static_library('scram', 'wire/scram.c', include_directories: root, dependencies: [openssl_dep])

# A library of its own, so that a commit relinks only the programs that print it.
version_dep = declare_dependency(link_with: static_library('version',
  vcs_tag(input: 'version.c.in', output: 'version.c', fallback: 'unknown',
    command: ['git', 'rev-parse', '--short=8', 'HEAD']),
  c_args: ['-DWEIR_VERSION="@0@"'.format(meson.project_version())],
  include_directories: root))

# A module links only the modules before it.
subdir('balance')
subdir('config')
subdir('eviction')
subdir('ipc')
subdir('keys')
subdir('monitor')
subdir('placement')
subdir('regex')
subdir('resolver')
subdir('ring')
subdir('transport')
