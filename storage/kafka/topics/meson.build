kafka_sources += files(
  'topic_config.c',
  'topics.c',
)
