test('vrrp_election',
  executable('election_test', 'election_test.c', dependencies: [vrrp_dep, cmocka_dep]),
  suite: ['unit', 'vrrp'])
