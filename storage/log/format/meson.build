store_sources += files(
  'frame.c',
  'layout.c',
  'scan.c',
)
