waf_decode_deps = [base_dep, expat_dep]
waf_decode_lib = static_library('waf_decode',
  'body.c', 'charset.c', 'json.c', 'multipart.c', 'normalize.c', 'pairs.c', 'recode.c',
  'transform.c', 'unescape.c', 'xml.c',
  include_directories: root, dependencies: waf_decode_deps)
waf_decode_dep = declare_dependency(
  link_with: waf_decode_lib, include_directories: root, dependencies: waf_decode_deps)
