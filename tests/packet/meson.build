# Frames from readable structs, for unit tests of the packet rooms and for the tables of stages.
frame_lib = static_library('frame', 'frame.c', include_directories: root, dependencies: [base_dep])
frame_dep = declare_dependency(
  link_with: frame_lib, include_directories: root, dependencies: [base_dep])

# One worker's stages over real tables, without a device.
stage_rig_lib = static_library('stage_rig', 'stage_rig.c', 'sync_rig.c',
  include_directories: root, dependencies: [sync_group_dep, stage_dep, config_dep, frame_dep])
stage_rig_dep = declare_dependency(link_with: stage_rig_lib, include_directories: root,
  dependencies: [sync_group_dep, stage_dep, config_dep, frame_dep])

# Packet in, packet out.
names = [
  'access',
  'admit_batch',
  'ban',
  'burst',
  'chances',
  'choose',
  'converge',
  'converge_random',
  'cross',
  'datagrams',
  'dead_server',
  'echo',
  'explain',
  'fast_path',
  'finished',
  'flood',
  'forgers',
  'fragments',
  'fullnat',
  'groups',
  'handshakes',
  'icmp_answer',
  'icmp_error',
  'identification',
  'introduce',
  'limit',
  'link',
  'link_local',
  'local_ports',
  'news',
  'pieces',
  'pressure',
  'quic',
  'replies',
  'senders',
  'stage',
  'stateless',
  'static_nat',
  'standby',
  'steer',
  'syn_proxy',
  'sync',
  'toa',
  'tunnel',
  'tunnel_error',
  'udp_flood',
  'vlan',
  'wide',
]
sources = []
foreach name : names
  sources += name + '_test.c'
endforeach
program = executable('tests', sources, c_pch: dpdk_pch, dependencies: [stage_rig_dep, runner_dep])
foreach name : names
  test(name in ['admit_batch', 'burst', 'choose', 'fast_path', 'stage'] ? name : name + '_stage',
    program, args: name, suite: ['packet'], timeout: 120)
endforeach

# A program of its own, because it measures the memory of its process.
test('capacity_stage',
  executable('capacity_stage_test', 'capacity_test.c', dependencies: [stage_rig_dep, cmocka_dep]),
  suite: ['packet'], timeout: 180)
