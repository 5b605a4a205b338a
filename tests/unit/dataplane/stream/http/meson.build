conversation_dep = declare_dependency(
  link_with: static_library('conversation', 'conversation.c', dependencies: [http_dep]),
  dependencies: [http_dep])

foreach name : [
  'body',
  'conditional',
  'date',
  'fault',
  'field',
  'forwarded',
  'grpc',
  'message',
  'parse',
  'path',
  'scan',
  'smuggling',
  'write',
]
  test('http_' + name,
    executable(name + '_test', name + '_test.c', dependencies: [conversation_dep, cmocka_dep]),
    suite: ['unit', 'http'])
endforeach
