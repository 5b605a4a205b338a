# Those with the EAL take devices and namespaces; each is a process of its own, as the EAL starts
# once. They exit with 77 (skipped) where the machine does not let them.
names = [
  'system',
  'device',
  'offloads',
  'pci',
  'port',
  'punt',
  'spread',
  'vlans',
]
sources = []
foreach name : names
  sources += name + '_test.c'
endforeach
program = executable('tests', sources, c_pch: dpdk_pch, dependencies: [port_dep, runner_dep])
foreach name : names
  test(name, program, args: name, suite: ['unit', 'packet'], timeout: 60)
endforeach
# Two ends of a cable: net_ring on rings of the test's own.
test('bond',
  executable('bond_test', 'bond_test.c',
    dependencies: [port_dep, cmocka_dep, cc.find_library('rte_net_ring')]),
  suite: ['unit', 'packet'], timeout: 60)
wrapped = []
foreach name : ['dev_info_get', 'dev_configure', 'dev_vlan_filter', 'dev_default_mac_addr_set',
  'rx_queue_setup', 'tx_queue_setup']
  wrapped += '-Wl,--wrap=rte_eth_' + name
endforeach
test('drivers',
  executable('drivers_test', 'drivers_test.c', dependencies: [port_dep, cmocka_dep],
    link_args: wrapped),
  suite: ['unit', 'packet'], timeout: 60)
