transfer_rig_dep = declare_dependency(
  link_with: static_library('transfer_rig', 'rig.c', dependencies: [transfer_dep, small_log_dep]),
  dependencies: [transfer_dep, small_log_dep])
foreach name : ['delay', 'forwarder']
  test('transfer_' + name,
    executable(name + '_test', name + '_test.c', dependencies: transfer_rig_dep),
    suite: ['unit', 'storage'], timeout: 240)
endforeach
