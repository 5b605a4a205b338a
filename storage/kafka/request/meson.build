kafka_sources += files(
  'duplicates.c',
  'memory.c',
  'principal.c',
  'response.c',
)
