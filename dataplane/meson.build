brotli_dep = dependency('libbrotlienc', include_type: 'system')
nghttp2_dep = dependency('libnghttp2', version: '>=1.52', include_type: 'system')
# HTTP/3: docs/design/proxy.md#http3
quic_deps = [
  dependency('libngtcp2', version: '>=1.11', include_type: 'system'),
  dependency('libngtcp2_crypto_gnutls', version: '>=1.11', include_type: 'system'),
  dependency('libnghttp3', version: '>=1.8', include_type: 'system'),
  dependency('gnutls', version: '>=3.7.5', include_type: 'system'),
]
expat_dep = dependency('expat', include_type: 'system')
idn2_dep = dependency('libidn2', include_type: 'system')
# Only its protocol functions are used: docs/design/guards.md#rate-limit-store
hiredis_dep = dependency('hiredis', version: '>=0.14', include_type: 'system')
hyperscan_dep = dependency('libhs', include_type: 'system')
# Debian's package says -march=corei7, the oldest processor that it runs on: ours comes after it.
dpdk_package = dependency('libdpdk', version: '>=22.11', include_type: 'system')
# A driver with an interface of its own, which DPDK's package file does not name.
dpdk_bond_dep = cc.find_library('rte_net_bond')
# DPDK links libbsd, whose deprecated MD5 wrappers would hide the functions of libmd.
dpdk_dep = declare_dependency(dependencies: [
  declare_dependency(compile_args: ['-march=' + get_option('cpu')]), md_dep, dpdk_package])
dpdk_pch = meson.current_source_dir() / 'packet/port/dpdk_pch.h'
math_dep = cc.find_library('m', required: false)

# A module links only the modules before it.
subdir('listen')
subdir('log')
subdir('balance')
subdir('resilience')
subdir('limit')
subdir('ban')
subdir('stream/filter/waf/engine/decode')
subdir('regex')
subdir('stream/filter/waf/engine')
subdir('cache/disk')
subdir('cache')
subdir('packet/wire')
subdir('packet/flow')
subdir('packet/access')
subdir('packet/local')
subdir('packet/steer')
subdir('packet/route')
subdir('packet/port')
subdir('packet/trace')
subdir('packet/stage')
subdir('bgp')
subdir('vrrp')
subdir('sync')
subdir('stream/http')
subdir('stream/proxy/postgres/messages')
subdir('stream/route')
subdir('stream/cache/rules')
subdir('stream/filter/auth/credentials')
subdir('stream/observe')
subdir('stream/filter/rate_limit/limiter')
subdir('stream/filter/tracing/export')
subdir('stream/http1')
subdir('stream/http2')
subdir('stream/upstream')
subdir('stream/compress')
subdir('stream/exchange/esi/parser')
subdir('stream/filter')
subdir('stream/http3')
subdir('stream/exchange')
subdir('stream/files')
subdir('stream/cache')
subdir('stream/proxy')
subdir('stream/worker')
subdir('packet/worker')
subdir('daemon')
