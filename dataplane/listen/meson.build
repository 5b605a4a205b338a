listen_lib = static_library('listen',
  'admission.c',
  'socket.c',
  include_directories: root, dependencies: [config_dep, transport_dep])
listen_dep = declare_dependency(
  link_with: listen_lib, include_directories: root, dependencies: [config_dep, transport_dep])
