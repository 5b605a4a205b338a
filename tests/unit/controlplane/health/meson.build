foreach name : ['judge', 'probe', 'probe_grpc', 'share', 'targets']
  test('health_' + name,
    executable('health_' + name + '_test', name + '_test.c',
      dependencies: [health_dep, curl_dep, cmocka_dep]),
    suite: ['unit', 'health'])
endforeach
