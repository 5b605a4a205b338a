# Sample configurations: tests/unit/base/config/generated_test.c reads each, json_schema_test.py
# checks each as an editor would. weir.schema.json is generated from base/config/schema/schema.c.
install_data('demo.yaml', 'direct-return.yaml', 'ipip.yaml', 'gre.yaml', 'gue.yaml', 'fullnat.yaml',
  'bare-metal.yaml', 'bgp.yaml', 'bird.conf', 'vrrp.yaml',
  'http.yaml', 'log.yaml', 'cluster.yaml', 'cache.yaml', 'cache-cluster.yaml',
  'starter.yaml', 'waf.yaml', 'seccomp.json', 'weir.schema.json',
  install_dir: get_option('datadir') / 'weir' / 'configs')

install_data('observability/grafana-dashboard.json', 'observability/prometheus-alerts.yaml',
  install_dir: get_option('datadir') / 'weir' / 'configs' / 'observability')

# Found by systemd under /usr/local as under /usr.
foreach program : ['weir-dataplane', 'weir-controlplane']
  configure_file(input: program + '.service.in', output: program + '.service',
    configuration: {'bindir': get_option('prefix') / get_option('bindir')},
    install_dir: 'lib' / 'systemd' / 'system')
endforeach

# Manual pages, from what the programs say of themselves. A build with sanitizers has none: older
# ones do not bear the address space layout of newer kernels, so building would fail by chance.
git = find_program('git', required: false)
man_date = ''
if git.found()
  man_date = run_command(git, 'log', '-1', '--format=%cs', check: false).stdout().strip()
endif
man_pages = []
if get_option('b_sanitize') == 'none'
  man_pages += custom_target('weirctl.1', output: 'weirctl.1', capture: true,
    command: [weirctl, '__man', man_date],
    install: true, install_dir: get_option('mandir') / 'man1')
  foreach page : [
    ['weir-dataplane', weir_dataplane, 'balance packets, serve requests and keep a log'],
    ['weir-controlplane', weir_controlplane, 'replicate the configuration, run health checks and serve metrics'],
  ]
    man_pages += custom_target(page[0] + '.8', output: page[0] + '.8', capture: true,
      command: [find_program('../tools/help-to-man'), page[1], meson.project_version(), man_date,
        page[2]],
      install: true, install_dir: get_option('mandir') / 'man8')
  endforeach
endif
