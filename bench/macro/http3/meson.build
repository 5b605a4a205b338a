# The HTTP/3 load generators of bench/macro/http and bench/macro/http3-port.
http3_load = static_library('http3-load', 'client.c', 'load.c', include_directories: root,
  dependencies: [base_dep, quic_deps])
macro_programs += executable('http3-load', 'datagrams_socket.c', include_directories: root,
  link_whole: http3_load, dependencies: [base_dep, quic_deps])
macro_programs += executable('http3-load-memif', 'datagrams_memif.c', include_directories: root,
  link_whole: http3_load, dependencies: [base_dep, quic_deps, wire_dep, port_dep])
