# Benchmarks, written in C; shim/ is the only C++ of the tree. bench/run runs them all in full; in the
# tests each runs for a moment, so that it cannot rot.
if sanitized or not add_languages('cpp', required: get_option('bench'), native: false)
  subdir_done()
endif
benchmark_dep = dependency('benchmark', required: get_option('bench'), include_type: 'system')
if not benchmark_dep.found()
  subdir_done()
endif

subdir('shim')
subdir('besidevpp')

# A row has the dependencies and the modules that the benchmark covers.
foreach name, row : {
  'balance': [[balance_dep], 'dataplane/balance base/balance'],
  'cache': [[cache_dep], 'dataplane/cache'],
  'flow': [[flow_dep], 'dataplane/packet/flow'],
  'handoff': [[stage_dep], 'dataplane/packet/stage'],
  'http': [[http_dep], 'dataplane/stream/http'],
  'journal': [[cluster_dep], 'controlplane/cluster'],
  'record': [[record_dep], 'storage/record'],
  'kafka': [[kafka_dep], 'storage/kafka'],
  'limit': [[limit_dep, http_dep], 'dataplane/limit'],
  'packet': [[stage_rig_dep, worker_dep], 'dataplane/packet/stage dataplane/packet/worker'],
  'resilience': [[resilience_dep, balance_dep], 'dataplane/resilience'],
  'sync': [[stage_rig_dep], 'dataplane/sync'],
}
  sources = [name + '_bench.c'] + (name == 'packet' ? ['packet_scenes.c', 'packet_site.c'] : [])
  program = executable(name + '_bench', sources, dependencies: [row[0], shim_dep])
  rows = name == 'sync' ? ['--benchmark_filter=/65536'] : []
  tests += {'name': name + '_bench', 'program': program, 'covers': row[1],
    'args': ['--benchmark_min_time=0.000001', rows], 'suite': ['bench', 'long'], 'timeout': 120}
endforeach

# This one has its own main().
foreach name, row : {
  'scaling': [[streams_dep, jemalloc_dep], 'dataplane/stream/worker'],
}
  program = executable(name + '_bench', name + '_bench.c', dependencies: row[0])
  tests += {'name': name + '_bench', 'program': program, 'covers': row[1], 'args': '1',
    'suite': ['bench', 'long'], 'timeout': 120}
endforeach
