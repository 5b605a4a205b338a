simulated_nic = shared_module('simulated_nic', 'nic.c', 'huge_pages.c', 'run.c', 'hosts.c',
  name_prefix: '', include_directories: root, dependencies: dpdk_dep, build_by_default: not sanitized)
