# Debian's libjs-chart.js: docs/design/control-plane.md#status-page
chart_js = '/usr/share/javascript/chart.js/chart.min.js'
chart_js_licence = '/usr/share/doc/libjs-chart.js/copyright'
has_chart_js = fs.is_file(chart_js)
if not has_chart_js
  message('libjs-chart.js is not installed: the status page will have no charts')
endif

# Without the library, every build looks for it again.
web_assets = custom_target('web-assets',
  input: files(
    'page/age.js',
    'page/api.js',
    'page/attention.js',
    'page/charts.js',
    'page/cluster.js',
    'page/diff.js',
    'page/dom.js',
    'page/failover.js',
    'page/format.js',
    'page/guards.js',
    'page/health.js',
    'page/header.js',
    'page/icon.svg',
    'page/index.html',
    'page/layer4.js',
    'page/layer7.js',
    'page/main.js',
    'page/overview.js',
    'page/rates.js',
    'page/revisions.js',
    'page/security.js',
    'page/storage.js',
    'page/style.css',
    'page/table.js',
  ),
  output: 'assets.c',
  command: [find_program('python3'), '-B', files('embed.py'), '@OUTPUT@', chart_js,
    chart_js_licence, '@INPUT@'],
  depend_files: has_chart_js ? [chart_js] : [],
  build_always_stale: not has_chart_js)

web_lib = static_library('web',
  'history.c',
  'table.c',
  'traffic.c',
  web_assets,
  include_directories: root,
  dependencies: [base_dep, jansson_dep])
web_dep = declare_dependency(
  link_with: web_lib, include_directories: root, dependencies: [base_dep, jansson_dep])
