foreach name : ['password_checker', 'sasl']
  test(name,
    executable(name + '_test', name + '_test.c', dependencies: [stream_kafka_dep, cmocka_dep]),
    suite: ['unit', 'stream'] + (name == 'password_checker' ? ['threads'] : []))
endforeach
