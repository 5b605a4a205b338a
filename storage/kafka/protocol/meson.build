kafka_sources += files(
  'messages.c',
  'read.c',
  'scan.c',
  'write.c',
)
