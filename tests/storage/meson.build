disk_lib = static_library('disk', 'disk.c',
  include_directories: root, dependencies: [spool_dep, cmocka_dep])
disk_dep = declare_dependency(
  link_with: disk_lib, include_directories: root, dependencies: [spool_dep, cmocka_dep])
small_log_lib = static_library('small_log', 'small_log.c', dependencies: [disk_dep])
small_log_dep = declare_dependency(link_with: small_log_lib, dependencies: [disk_dep])

foreach name, deps : {
  'spool': [disk_dep],
  'bad_sector': [small_log_dep],
  'compact': [small_log_dep],
  'settings': [small_log_dep],
  'space': [small_log_dep],
  'superblock': [small_log_dep],
  'durability': [small_log_dep],
  'gap': [small_log_dep],
  'groups_load': [small_log_dep, kafka_dep],
  'index': [small_log_dep],
  'opening': [small_log_dep],
  'rot': [small_log_dep],
  'reuse': [small_log_dep],
  'producers': [small_log_dep],
  'room': [small_log_dep, kafka_dep],
  'feed': [small_log_dep, kafka_dep],
  'requests': [small_log_dep, kafka_dep],
  'memory': [small_log_dep, kafka_dep],
}
  test(name, executable(name + '_test', name + '_test.c', dependencies: deps),
    suite: ['unit', 'storage'] + (name == 'feed' ? ['threads'] : []), timeout: 120)
endforeach

broker_rig_dep = declare_dependency(
  link_with: static_library('broker_rig', 'broker_rig.c', dependencies: [small_log_dep, kafka_dep]),
  dependencies: [small_log_dep, kafka_dep])
foreach name : ['admin', 'produce_fetch', 'rights']
  test('kafka_' + name, executable(name + '_test', name + '_test.c', dependencies: broker_rig_dep),
    suite: ['unit', 'storage'], timeout: 120)
endforeach

actors_dep = declare_dependency(
  sources: files('actors.c', 'administrator.c', 'clerk.c', 'client.c', 'consumer.c', 'member.c',
    'producer.c', 'witness.c'),
  dependencies: [disk_dep, kafka_dep])
test('broker', executable('broker_test', 'broker_test.c', dependencies: [actors_dep]),
  suite: ['unit', 'storage'], timeout: 300)
