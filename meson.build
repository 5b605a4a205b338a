project('weir', 'c',
  version: '0.7.0',
  meson_version: '>=1.0.0',
  default_options: [
    'c_std=gnu2x', # C23. Debian 12's meson knows it only by this name.
    'buildtype=debugoptimized',
    'warning_level=2',
    'b_ndebug=if-release',
  ])

fs = import('fs')
cc = meson.get_compiler('c')
if not cc.version().version_compare(cc.get_id() == 'gcc' ? '>=16' : '>=22')
  error('Weir needs GCC 16 or clang 22, and this is @0@ @1@. '.format(cc.get_id(), cc.version()) +
    'Remove the build directory. Then use make, or `CC=$(tools/compiler) meson setup`.')
endif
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
    # gcc would clear structures with `rep stos`, which is several times slower below a kilobyte.
    '-mstringop-strategy=libcall',
  ), language: 'c')

# Fuzz targets see the branches of every room they link.
if get_option('fuzzer')
  add_project_arguments('-fsanitize=fuzzer-no-link', language: 'c')
endif

# Every #include of our own is a path from here.
root = include_directories('.')

# The libraries of several top-level directories. Each directory lists those that only it uses.
zlib_dep = dependency('zlib', include_type: 'system')
zstd_dep = dependency('libzstd', version: '>=1.5', include_type: 'system')
isal_dep = dependency('libisal', version: '>=2.30', include_type: 'system')
jansson_dep = dependency('jansson', include_type: 'system')
rdkafka_dep = dependency('rdkafka', version: '>=2.0', include_type: 'system')
# weirctl asks the control plane by it: docs/design/control-plane.md#libraries
curl_dep = dependency('libcurl', version: '>=7.87', include_type: 'system')
openssl_dep = dependency('openssl', version: '>=3.0', include_type: 'system')
crypt_dep = dependency('libcrypt', version: '>=4.4', include_type: 'system')
pcre2_dep = dependency('libpcre2-8', include_type: 'system')
thread_dep = dependency('threads')

# The allocator of all programs. Sanitizers bring their own.
jemalloc_dep = sanitized ? dependency('', required: false) : dependency('jemalloc')

subdir('base')
subdir('storage')
subdir('dataplane')
subdir('controlplane')

# Before the tests, which link it.
subdir('bench/pktgen')
subdir('bench/qualify')
subdir('bench/macro')
subdir('bench/besidedpvs')

subdir('member')

subdir('configs')

# What `make run` builds.
alias_target('programs', weir_dataplane, weir_controlplane, weirctl)

cmocka_dep = dependency('cmocka', required: get_option('tests'), include_type: 'system')
if cmocka_dep.found()
  subdir('tests')
  # After the tests: the packet benchmark links one of their rigs.
  subdir('bench')
  subdir('tests/suites')
endif
