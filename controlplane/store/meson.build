file_store_lib = static_library('file_store',
  'backup.c',
  'blob.c',
  'fetch.c',
  'local_files.c',
  'message.c',
  'store.c',
  'upload.c',
  include_directories: root, dependencies: [cluster_dep, commit_dep])
file_store_dep = declare_dependency(link_with: file_store_lib, include_directories: root,
  dependencies: [cluster_dep, commit_dep])
