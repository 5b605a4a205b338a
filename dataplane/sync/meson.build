sync_lib = static_library('sync', 'compare.c', 'link.c', include_directories: root,
  dependencies: [flow_dep])
sync_dep = declare_dependency(
  link_with: sync_lib, include_directories: root, dependencies: [flow_dep])

sync_group_lib = static_library('sync_group', 'group.c', 'repair.c', include_directories: root,
  dependencies: [sync_dep, stage_dep])
sync_group_dep = declare_dependency(
  link_with: sync_group_lib, include_directories: root, dependencies: [sync_dep, stage_dep])
