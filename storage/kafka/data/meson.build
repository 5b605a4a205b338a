kafka_sources += files(
  'data.c',
  'feed.c',
  'fetch.c',
  'fetch_aborted.c',
  'fetch_check.c',
  'fetch_read.c',
  'intake.c',
  'lending.c',
  'list_offsets.c',
  'produce.c',
  'produce_check.c',
)
