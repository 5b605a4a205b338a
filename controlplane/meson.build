# Members of a cluster agree by it: docs/design/control-plane.md#raft
raft_dep = dependency('raft', version: '>=0.22', include_type: 'system')
# The `postgres` health check
pq_dep = dependency('libpq', version: '>=15', include_type: 'system')
# libmicrohttpd does TLS by it: docs/design/control-plane.md#libraries
gnutls_dep = dependency('gnutls', version: '>=3.7', include_type: 'system')
# Its shell: docs/design/control-plane.md#libraries
md_dep = dependency('libmd', include_type: 'system')
edit_dep = dependency('libedit', version: '>=3.1', include_type: 'system')
microhttpd_dep = dependency('libmicrohttpd', version: '>=0.9.75', include_type: 'system')

# A module links only the modules before it.
subdir('cluster')
subdir('health')
subdir('metrics')
subdir('simulator')
subdir('import')
subdir('doctor')
subdir('rights')
subdir('api')
subdir('coordination')
subdir('commit')
subdir('store')
subdir('acme')
subdir('drain')
subdir('ban')
subdir('purge')
subdir('cli')
subdir('web')
subdir('daemon')
