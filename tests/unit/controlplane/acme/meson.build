test('acme_state',
  executable('acme_state_test', 'state_test.c', dependencies: [acme_dep, cmocka_dep]),
  suite: ['unit', 'controlplane'])
