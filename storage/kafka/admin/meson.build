kafka_sources += files(
  'acls.c',
  'changes.c',
  'configs.c',
  'configs_describe.c',
  'delete_records.c',
  'log_dirs.c',
  'metadata.c',
  'topics.c',
)
