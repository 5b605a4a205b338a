# The yardstick of bench/macro/http; the rest of it is a script and the contestants' configurations.
executable('copy-loop', 'copy_loop.c', include_directories: root, dependencies: [ring_dep])

# Its generator of TLS handshakes.
executable('tls-handshakes', 'tls_handshakes.c', include_directories: root, dependencies: [base_dep, openssl_dep])

# Its generator of requests at a fixed rate.
executable('open-loop', 'open_loop.c', include_directories: root, dependencies: [base_dep])

# Producers in the log's own process, and clients of brokers, for bench/macro/log.
executable('log-load', ['log_load.c', 'log_batch.c', 'timed_device.c'], include_directories: root, dependencies: [spool_dep])
executable('log-clients', ['log_clients.c', 'log_batch.c'], include_directories: root, dependencies: [record_dep])

subdir('http3')
