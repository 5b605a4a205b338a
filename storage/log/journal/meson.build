store_sources += files(
  'flush.c',
  'journal.c',
  'now.c',
  'recover.c',
  'snapshot.c',
  'superblock.c',
)
