test('log_worker',
  executable('log_worker_test', 'log_worker_test.c', dependencies: [streams_dep, cmocka_dep]),
  suite: ['unit', 'stream', 'threads'])
test('expiry', executable('expiry_test', 'expiry_test.c', dependencies: [streams_dep, cmocka_dep]),
  suite: ['unit', 'stream'])
test('listen_sockets',
  executable('listen_sockets_test', 'listen_sockets_test.c',
    dependencies: [streams_dep, cmocka_dep]),
  suite: ['unit', 'stream'])
