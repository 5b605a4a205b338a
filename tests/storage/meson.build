disk_lib = static_library('disk', 'disk.c',
  include_directories: root, dependencies: [spool_dep, cmocka_dep])
disk_dep = declare_dependency(
  link_with: disk_lib, include_directories: root, dependencies: [spool_dep, cmocka_dep])
small_log_lib = static_library('small_log', 'small_log.c', dependencies: [disk_dep])
small_log_dep = declare_dependency(link_with: small_log_lib, dependencies: [disk_dep])

names = [
  'admin',
  'bad_sector',
  'compact',
  'durability',
  'feed',
  'gap',
  'groups_load',
  'index',
  'memory',
  'opening',
  'packing',
  'policies',
  'produce_fetch',
  'producers',
  'recompression',
  'requests',
  'reuse',
  'rights',
  'room',
  'rot',
  'settings',
  'space',
  'spool',
  'superblock',
  'transactions',
]
sources = []
foreach name : names
  sources += name + '_test.c'
endforeach
program = executable('tests', sources, 'broker_rig.c',
  dependencies: [small_log_dep, kafka_dep, runner_dep])
foreach name : names
  test(name in ['admin', 'produce_fetch', 'rights'] ? 'kafka_' + name : name, program, args: name,
    suite: ['unit', 'storage'] + (name == 'feed' ? ['threads'] : []), timeout: 120)
endforeach

kafka_client_dep = declare_dependency(sources: files('client.c'),
  dependencies: [disk_dep, kafka_dep])
actors_dep = declare_dependency(
  sources: files('actors.c', 'administrator.c', 'clerk.c', 'consumer.c', 'member.c',
    'producer.c', 'witness.c'),
  dependencies: [kafka_client_dep])
test('broker', executable('broker_test', 'broker_test.c', dependencies: [actors_dep]),
  suite: ['unit', 'storage'], timeout: 300)
test('bank', executable('bank_test', 'bank_test.c', 'courier.c',
    dependencies: [kafka_client_dep]),
  suite: ['unit', 'storage'], timeout: 300)
