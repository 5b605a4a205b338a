stage_sources += files(
  'budget.c',
  'burst.c',
  'check_replies.c',
  'counters.c',
  'drops.c',
  'handoff.c',
  'handshakes.c',
  'meter.c',
  'output.c',
  'packet.c',
)
