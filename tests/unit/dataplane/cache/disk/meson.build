options = {'covers': 'dataplane/cache/disk', 'timeout': 300}
program = executable('disk_test', 'disk_test.c', dependencies: [cache_disk_dep, disk_dep])
tests += options + {'name': 'cache_disk_format', 'program': program, 'suite': ['unit']}

cache_fixtures = []
foreach name : ['format1', 'format2']
  cache_fixtures += custom_target(input: name + '.gz', output: name, capture: true,
    command: [find_program('gzip'), '--decompress', '--stdout', '@INPUT@'])
endforeach
program = executable('tier_test', 'tier_test.c', dependencies: [cache_rig_dep],
  link_depends: cache_fixtures, c_args: ['-DFIXTURES="@0@"'.format(meson.current_build_dir())])
tests += options + {'name': 'cache_tier', 'program': program, 'suite': ['unit', 'threads'],
  'workdir': meson.current_build_dir()}
