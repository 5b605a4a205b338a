# Frames from readable structs, for unit tests of the packet rooms and for the tables of stages.
frame_lib = static_library('frame', 'frame.c', include_directories: root, dependencies: [base_dep])
frame_dep = declare_dependency(
  link_with: frame_lib, include_directories: root, dependencies: [base_dep])

# One worker's stages over real tables, without a device.
stage_rig_lib = static_library('stage_rig', 'stage_rig.c', 'sync_rig.c',
  include_directories: root, dependencies: [sync_group_dep, stage_dep, config_dep, frame_dep])
stage_rig_dep = declare_dependency(link_with: stage_rig_lib, include_directories: root,
  dependencies: [sync_group_dep, stage_dep, config_dep, frame_dep])

# Packet in, packet out. A row has the modules that the test covers.
shared = {
  'access': 'dataplane/packet/stage dataplane/packet/access',
  'admit_batch': 'dataplane/packet/stage dataplane/packet/parts/admission',
  'ban': 'dataplane/packet/stage dataplane/packet/parts/ban',
  'burst': 'dataplane/packet/stage dataplane/packet/context',
  'chances': 'dataplane/packet/stage dataplane/packet/parts/forward dataplane/packet/parts/select',
  'choose': 'dataplane/packet/stage dataplane/packet/parts/select',
  'converge': 'dataplane/packet/stage dataplane/packet/parts/sync dataplane/sync',
  'converge_random': 'dataplane/packet/stage dataplane/packet/parts/sync dataplane/sync',
  'cross': 'dataplane/packet/stage dataplane/packet/parts/nat',
  'datagrams': 'dataplane/packet/stage dataplane/packet/parts/nat',
  'dead_server': 'dataplane/packet/stage dataplane/packet/parts/ending',
  'echo': 'dataplane/packet/stage dataplane/packet/parts/nat dataplane/packet/parts/icmp',
  'explain': 'dataplane/packet/stage dataplane/packet/parts/observe dataplane/packet/trace',
  'fast_path': 'dataplane/packet/stage dataplane/packet/parts/track dataplane/packet/parts/forward dataplane/packet/parts/nat',
  'finished': 'dataplane/packet/stage dataplane/packet/parts/lifetime dataplane/packet/flow',
  'flood': 'dataplane/packet/stage dataplane/packet/parts/admission dataplane/packet/flow',
  'forgers': 'dataplane/packet/stage dataplane/packet/parts/nat',
  'fragments': 'dataplane/packet/stage dataplane/packet/parts/fragment',
  'fullnat': 'dataplane/packet/stage dataplane/packet/parts/nat dataplane/packet/local',
  'groups': 'dataplane/packet/stage dataplane/packet/parts/host',
  'handshakes': 'dataplane/packet/stage dataplane/packet/parts/track dataplane/packet/parts/admission',
  'icmp_answer': 'dataplane/packet/stage dataplane/packet/parts/forward',
  'icmp_error': 'dataplane/packet/stage dataplane/packet/parts/icmp',
  'identification': 'dataplane/packet/stage dataplane/packet/parts/nat dataplane/packet/parts/fragment',
  'introduce': 'dataplane/packet/stage dataplane/packet/parts/nat',
  'limit': 'dataplane/packet/stage dataplane/packet/parts/limit',
  'link': 'dataplane/packet/stage dataplane/packet/context',
  'link_local': 'dataplane/packet/stage dataplane/packet/parts/host',
  'local_ports': 'dataplane/packet/stage dataplane/packet/parts/nat dataplane/packet/local',
  'news': 'dataplane/packet/stage dataplane/packet/context',
  'pieces': 'dataplane/packet/stage dataplane/packet/context',
  'pressure': 'dataplane/packet/stage dataplane/packet/parts/admission dataplane/packet/flow',
  'quic': 'dataplane/packet/stage dataplane/packet/parts/quic',
  'replies': 'dataplane/packet/stage dataplane/packet/parts/track dataplane/packet/parts/nat',
  'senders': 'dataplane/packet/stage dataplane/packet/parts/host',
  'stage': 'dataplane/packet/stage dataplane/packet/tables dataplane/packet/parts',
  'stateless': 'dataplane/packet/stage dataplane/packet/parts/select dataplane/packet/parts/admission',
  'static_nat': 'dataplane/packet/stage dataplane/packet/parts/nat',
  'standby': 'dataplane/packet/stage dataplane/packet/parts/select dataplane/balance',
  'steer': 'dataplane/packet/stage dataplane/packet/steer',
  'syn_proxy': 'dataplane/packet/stage dataplane/packet/parts/syn_proxy',
  'sync': 'dataplane/packet/stage dataplane/packet/parts/sync dataplane/sync',
  'toa': 'dataplane/packet/stage dataplane/packet/parts/nat',
  'tunnel': 'dataplane/packet/stage dataplane/packet/parts/forward',
  'tunnel_error': 'dataplane/packet/stage dataplane/packet/parts/icmp',
  'udp_flood': 'dataplane/packet/stage dataplane/packet/parts/admission dataplane/packet/flow',
  'vlan': 'dataplane/packet/stage dataplane/packet/context',
  'via_vip': 'dataplane/packet/context dataplane/packet/tables dataplane/packet/parts/host',
  'wide': 'dataplane/packet/stage dataplane/packet/tables dataplane/packet/parts/select',
}
sources = []
foreach name : shared.keys()
  sources += name + '_test.c'
endforeach
program = executable('tests', sources, c_pch: dpdk_pch, dependencies: [stage_rig_dep, runner_dep])
foreach name, covers : shared
  suffix = name in ['admit_batch', 'burst', 'choose', 'fast_path', 'stage'] ? '' : '_stage'
  tests += {'name': name + suffix, 'program': program, 'args': name, 'covers': covers,
    'suite': ['packet'], 'timeout': 120}
endforeach

# A program of its own, because it measures the memory of its process.
foreach name, covers : {
  'capacity': 'dataplane/packet/stage dataplane/packet/flow dataplane/packet/tables',
}
  program = executable(name + '_stage_test', name + '_test.c',
    dependencies: [stage_rig_dep, cmocka_dep])
  tests += {'name': name + '_stage', 'program': program, 'covers': covers, 'suite': ['packet'],
    'timeout': 180}
endforeach
