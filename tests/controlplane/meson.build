linear_dep = declare_dependency(
  sources: files('linear.c'), include_directories: root, dependencies: [base_dep, cmocka_dep])
clients_dep = declare_dependency(
  sources: files('clients.c'), dependencies: [linear_dep, ipc_dep])
simulation_dep = declare_dependency(
  sources: files('judge.c', 'model_disk.c', 'network.c', 'service.c', 'simulation.c'),
  dependencies: [clients_dep, cluster_dep, coordination_dep])

# The exercise `partition` runs this.
check_history = executable('check-history', 'check_history.c', dependencies: linear_dep)

# A row has the dependencies, the timeout and the modules that the test covers.
foreach name, row : {
  'clients': [[clients_dep, coordination_dep], 30, 'controlplane/coordination'],
  'cluster': [[simulation_dep], 300, 'controlplane/cluster controlplane/coordination'],
  'linear': [[linear_dep], 30, 'controlplane/coordination'],
}
  program = executable(name + '_test', name + '_test.c', dependencies: row[0])
  tests += {'name': name + '_simulation', 'program': program, 'covers': row[2], 'suite': ['unit'],
    'timeout': row[1]}
endforeach
