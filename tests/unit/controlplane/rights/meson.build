test('rights_tokens',
  executable('rights_tokens_test', 'tokens_test.c', dependencies: [rights_dep, cmocka_dep]),
  suite: ['unit', 'controlplane'])
test('rights_methods',
  executable('rights_methods_test', 'methods_test.c',
    dependencies: [rights_dep, acme_dep, cluster_ban_dep,
      cluster_dep, commit_dep, coordination_dep, drain_dep, purge_dep,
      cmocka_dep]),
  suite: ['unit', 'controlplane'])
test('rights_audit',
  executable('rights_audit_test', 'audit_test.c', dependencies: [rights_dep, cmocka_dep]),
  suite: ['unit', 'controlplane'])
