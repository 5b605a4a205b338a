disk_lib = static_library('disk', 'disk.c',
  include_directories: root, dependencies: [store_dep, cmocka_dep])
disk_dep = declare_dependency(
  link_with: disk_lib, include_directories: root, dependencies: [store_dep, cmocka_dep])
small_log_lib = static_library('small_log', 'small_log.c', dependencies: [disk_dep])
small_log_dep = declare_dependency(link_with: small_log_lib, dependencies: [disk_dep])

# A row has the modules that the test covers.
shared = {
  'admin': 'storage/kafka',
  'aging': 'storage/log storage/kafka',
  'bad_sector': 'storage/log',
  'compact': 'storage/log',
  'durability': 'storage/log',
  'erase': 'storage/log',
  'feed': 'storage/log storage/kafka',
  'gap': 'storage/log',
  'groups_load': 'storage/kafka',
  'index': 'storage/log',
  'memory': 'storage/kafka',
  'opening': 'storage/log',
  'packing': 'storage/log',
  'policies': 'storage/log',
  'produce_fetch': 'storage/kafka',
  'producers': 'storage/log storage/kafka',
  'recompression': 'storage/log storage/record',
  'requests': 'storage/kafka',
  'reuse': 'storage/log',
  'rights': 'storage/kafka',
  'room': 'storage/log storage/kafka',
  'rot': 'storage/log',
  'settings': 'storage/log storage/kafka',
  'space': 'storage/log',
  'store': 'storage/log',
  'superblock': 'storage/log',
  'transactions': 'storage/kafka',
}
sources = []
foreach name : shared.keys()
  sources += name + '_test.c'
endforeach
program = executable('tests', sources, 'broker_rig.c',
  dependencies: [small_log_dep, kafka_dep, runner_dep])
foreach name, covers : shared
  tests += {'name': name in ['admin', 'produce_fetch', 'rights'] ? 'kafka_' + name : name,
    'program': program, 'args': name, 'covers': covers,
    'suite': ['unit'] + (name == 'feed' ? ['threads'] : []), 'timeout': 120}
endforeach

kafka_client_dep = declare_dependency(sources: files('client.c'),
  dependencies: [disk_dep, kafka_dep])
actors_dep = declare_dependency(
  sources: files('actors.c', 'administrator.c', 'clerk.c', 'consumer.c', 'member.c',
    'producer.c', 'witness.c'),
  dependencies: [kafka_client_dep])
courier_dep = declare_dependency(sources: files('courier.c'), dependencies: [kafka_client_dep])
foreach name, row : {
  'bank': [courier_dep, 'storage/log storage/kafka'],
  'broker': [actors_dep, 'storage/log storage/kafka'],
}
  program = executable(name + '_test', name + '_test.c', dependencies: row[0])
  tests += {'name': name, 'program': program, 'covers': row[1], 'suite': ['unit'], 'timeout': 300}
endforeach
