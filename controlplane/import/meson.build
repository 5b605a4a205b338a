import_lib = static_library('import',
  'import.c',
  'input.c',
  'keepalived/checks.c',
  'keepalived/keepalived.c',
  'keepalived/network.c',
  'keepalived/parse.c',
  'keepalived/services.c',
  'keepalived/statement.c',
  'memory.c',
  'output.c',
  'report.c',
  'yaml.c',
  include_directories: root, dependencies: [config_dep])
import_dep = declare_dependency(
  link_with: import_lib, include_directories: root, dependencies: [config_dep])
