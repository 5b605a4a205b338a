install_data('weir-qualify', install_dir: get_option('bindir'), install_mode: 'rwxr-xr-x')
install_data('checks.py', 'cores.py', 'main.py', 'ports.py', 'report.py', 'rig.py', 'system.py',
  install_dir: get_option('datadir') / 'weir/qualify')
