blkid_dep = dependency('blkid', version: '>=2.36', include_type: 'system')
snappy_dep = dependency('snappy', include_type: 'system')
lz4_dep = dependency('liblz4', version: '>=1.9', include_type: 'system')

# A module links only the modules before it.
subdir('device')
subdir('record')
subdir('log')
subdir('kafka')
subdir('transfer')
