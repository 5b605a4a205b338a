project('weir', 'c',
  version: '0.4.0',
  meson_version: '>=1.0.0',
  default_options: [
    'c_std=gnu17',
    'buildtype=debugoptimized',
    'warning_level=2',
    'b_ndebug=if-release',
  ])

fs = import('fs')
cc = meson.get_compiler('c')
sanitized = get_option('b_sanitize') != 'none'

add_project_arguments(cc.get_supported_arguments(
    '-Wshadow',
    '-Wconversion',
    '-Wmissing-prototypes',
    '-Wstrict-prototypes',
    '-Wformat=2',
    '-Wundef',
    '-Wvla',
    '-Wno-unused-parameter',
    '-fno-strict-aliasing',
    '-fno-common',
    '-D_GNU_SOURCE',
    '-march=' + get_option('cpu'),
  ), language: 'c')

# Fuzz targets see the branches of every room they link.
if get_option('fuzzer')
  add_project_arguments('-fsanitize=fuzzer-no-link', language: 'c')
endif

# Every #include of our own is a path from here.
root = include_directories('.')

# Each library has one home; tests/tidy holds that.
blkid_dep = dependency('blkid', version: '>=2.36', include_type: 'system')
zlib_dep = dependency('zlib', include_type: 'system')
snappy_dep = dependency('snappy', include_type: 'system')
lz4_dep = dependency('liblz4', version: '>=1.9', include_type: 'system')
zstd_dep = dependency('libzstd', version: '>=1.5', include_type: 'system')
brotli_dep = dependency('libbrotlienc', include_type: 'system')
nghttp2_dep = dependency('libnghttp2', version: '>=1.52', include_type: 'system')
# HTTP/3: docs/design/proxy.md#http3
quic_deps = [
  dependency('libngtcp2', version: '>=1.11', include_type: 'system'),
  dependency('libngtcp2_crypto_gnutls', version: '>=1.11', include_type: 'system'),
  dependency('libnghttp3', version: '>=1.8', include_type: 'system'),
  dependency('gnutls', version: '>=3.7.5', include_type: 'system'),
]
isal_dep = dependency('libisal', version: '>=2.30', include_type: 'system')
# AES for QUIC-LB. Unlike OpenSSL's, its key schedule is immutable, so workers can share it.
seccomp_dep = dependency('libseccomp', version: '>=2.5', include_type: 'system')
nettle_dep = dependency('nettle', version: '>=3.8', include_type: 'system')
jansson_dep = dependency('jansson', include_type: 'system')
uring_dep = dependency('liburing', version: '>=2.3', include_type: 'system')
# What Debian 12 has is all there is; 13 calls part of it old.
cares_dep = declare_dependency(compile_args: ['-DCARES_NO_DEPRECATED'],
  dependencies: dependency('libcares', version: '>=1.18', include_type: 'system'))
rdkafka_dep = dependency('rdkafka', version: '>=2.0', include_type: 'system')
# Members of a cluster agree by it: docs/design/control-plane.md#raft
raft_dep = dependency('raft', version: '>=0.22', include_type: 'system')
# weirctl asks the control plane by it: docs/design/control-plane.md#libraries
curl_dep = dependency('libcurl', version: '>=7.87', include_type: 'system')
# The `postgres` health check
pq_dep = dependency('libpq', version: '>=15', include_type: 'system')
# libmicrohttpd does TLS by it: docs/design/control-plane.md#libraries
gnutls_dep = dependency('gnutls', version: '>=3.7', include_type: 'system')
# Its shell: docs/design/control-plane.md#libraries
edit_dep = dependency('libedit', version: '>=3.1', include_type: 'system')
microhttpd_dep = dependency('libmicrohttpd', version: '>=0.9.75', include_type: 'system')
openssl_dep = dependency('openssl', version: '>=3.0', include_type: 'system')
crypt_dep = dependency('libcrypt', version: '>=4.4', include_type: 'system')
md_dep = dependency('libmd', include_type: 'system')
expat_dep = dependency('expat', include_type: 'system')
idn2_dep = dependency('libidn2', include_type: 'system')
# Only its protocol functions are used: docs/design/guards.md#rate-limit-store
hiredis_dep = dependency('hiredis', version: '>=0.14', include_type: 'system')
pcre2_dep = dependency('libpcre2-8', include_type: 'system')
hyperscan_dep = dependency('libhs', include_type: 'system')
fyaml_dep = dependency('libfyaml', version: '>=0.7.12', include_type: 'system')
# Debian's package says -march=corei7, the oldest processor that it runs on: ours comes after it.
dpdk_package = dependency('libdpdk', version: '>=22.11', include_type: 'system')
# A driver with an interface of its own, which DPDK's package file does not name.
dpdk_bond_dep = cc.find_library('rte_net_bond')
# DPDK links libbsd, whose deprecated MD5 wrappers would hide the functions of libmd.
dpdk_dep = declare_dependency(dependencies: [
  declare_dependency(compile_args: ['-march=' + get_option('cpu')]), md_dep, dpdk_package])
dpdk_pch = meson.current_source_dir() / 'dataplane/packet/port/dpdk_pch.h'
thread_dep = dependency('threads')
math_dep = cc.find_library('m', required: false)

# The allocator of all programs. Sanitizers bring their own.
jemalloc_dep = sanitized ? dependency('', required: false) : dependency('jemalloc')

# The ground, then the towers from the lowest floor up: a room links only what stands above it here.
subdir('base')
subdir('base/config')
subdir('base/eviction')
subdir('base/ipc')
subdir('base/keys')
subdir('base/monitor')
subdir('base/regex')
subdir('base/resolver')
subdir('base/ring')
subdir('base/transport')

subdir('storage/device')
subdir('storage/record')
subdir('storage/log')
subdir('storage/kafka')
subdir('storage/transfer')

subdir('dataplane/balance')
subdir('dataplane/resilience')
subdir('dataplane/limit')
subdir('dataplane/ban')
subdir('dataplane/stream/filter/waf/engine/decode')
subdir('dataplane/regex')
subdir('dataplane/stream/filter/waf/engine')
subdir('dataplane/cache/disk')
subdir('dataplane/cache')
subdir('dataplane/packet/wire')
subdir('dataplane/packet/flow')
subdir('dataplane/packet/access')
subdir('dataplane/packet/local')
subdir('dataplane/packet/steer')
subdir('dataplane/packet/route')
subdir('dataplane/packet/port')
subdir('dataplane/packet/trace')
subdir('dataplane/packet/stage')
subdir('dataplane/bgp')
subdir('dataplane/vrrp')
subdir('dataplane/sync')
subdir('dataplane/stream/http')
subdir('dataplane/stream/proxy/postgres/messages')
subdir('dataplane/stream/route')
subdir('dataplane/stream/cache_rules')
subdir('dataplane/stream/filter/auth/credentials')
subdir('dataplane/stream/observe')
subdir('dataplane/stream/filter/rate_limit/limiter')
subdir('dataplane/stream/filter/tracing/export')
subdir('dataplane/stream/http1')
subdir('dataplane/stream/http2')
subdir('dataplane/stream/upstream')
subdir('dataplane/stream/compress')
subdir('dataplane/stream/exchange/esi/parser')
subdir('dataplane/stream/filter')
subdir('dataplane/stream/http3')
subdir('dataplane/stream/exchange')
subdir('dataplane/stream/files')
subdir('dataplane/stream/cache')
subdir('dataplane/stream/proxy')
subdir('dataplane/stream/kafka')
subdir('dataplane/stream/worker')
subdir('dataplane/packet/worker')
subdir('dataplane/daemon')

subdir('controlplane/cluster')
subdir('controlplane/health')
subdir('controlplane/discovery')
subdir('controlplane/metrics')
subdir('controlplane/simulator')
subdir('controlplane/import')
subdir('controlplane/doctor')
subdir('controlplane/rights')
subdir('controlplane/api')
subdir('controlplane/coordination')
subdir('controlplane/commit')
subdir('controlplane/store')
subdir('controlplane/acme')
subdir('controlplane/drain')
subdir('controlplane/ban')
subdir('controlplane/purge')
subdir('controlplane/cli')
subdir('controlplane/web')
subdir('controlplane/daemon')

# Before the tests, which link it.
subdir('bench/pktgen')
subdir('bench/qualify')
subdir('bench/macro')

subdir('member')

subdir('configs')

# What `make run` builds.
alias_target('programs', weir_dataplane, weir_controlplane, weirctl)

cmocka_dep = dependency('cmocka', required: get_option('tests'), include_type: 'system')
if cmocka_dep.found()
  subdir('tests')
  # After the tests: the packet benchmark links one of their rigs.
  subdir('bench')
endif
