# The system's own: tests may use nothing but its standard library.
python = find_program('/usr/bin/python3', 'python3')

# Every program with cmocka checks its calls of close(), and those of the product. The thread
# sanitizer's close() is a weak symbol, whose wrapper lld takes from an archive only if it is named.
cmocka_dep = declare_dependency(link_with: static_library('double_close', 'double_close.c'),
  link_args: '-Wl,--wrap=close,--undefined=__wrap_close', dependencies: cmocka_dep)

# The test files of a directory share a program: see runner.h. Optimizing them takes longer than
# running them.
runner_dep = declare_dependency(
  link_with: static_library('runner', 'runner.c', include_directories: root),
  compile_args: ['-DTEST_RUNNER', sanitized or get_option('optimization') == '0' ? '-O0' : '-O1'],
  dependencies: cmocka_dep)

# Each directory appends its tests. suites/meson.build describes the entries, and defines the tests.
tests = []

# What the unit tests below share, then the tests of stages.
subdir('packet')
subdir('stream')
subdir('storage')
subdir('controlplane')

subdir('unit')

subdir('fuzz')
subdir('tidy')
subdir('smoke')
