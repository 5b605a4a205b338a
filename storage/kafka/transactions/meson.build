kafka_sources += files(
  'admin.c',
  'describe.c',
  'records.c',
  'requests.c',
  'transactions.c',
)
