# The smoke tests that run these programs depend on them.
macro_programs = []

# The yardstick of bench/macro/http; the rest of it is a script and the contestants' configurations.
macro_programs += executable('copy-loop', 'copy_loop.c',
  include_directories: root, dependencies: [ring_dep])

# Its generator of TLS handshakes.
macro_programs += executable('tls-handshakes', 'tls_handshakes.c',
  include_directories: root, dependencies: [base_dep, openssl_dep])

# The generator of bench/macro/fixed-rate.
macro_programs += executable('open-loop', 'open_loop.c',
  include_directories: root, dependencies: [base_dep, openssl_dep, nghttp2_dep])

# Producers in the log's own process, and clients of brokers, for bench/macro/log.
macro_programs += executable('log-load', ['log_load.c', 'log_batch.c', 'timed_device.c'],
  include_directories: root, dependencies: [store_dep])
macro_programs += executable('log-clients', ['log_clients.c', 'log_batch.c'],
  include_directories: root, dependencies: [record_dep])

subdir('http3')
subdir('valgrind')
