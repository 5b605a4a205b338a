# The style checks, and the proof that each catches what it is for. The checks wait for nothing, so
# their timeout only has to allow for a busy machine. They take minutes, and so start early.
test('rules', python,
  args: ['-B', files('tidy.py'), meson.project_source_root()],
  suite: ['tidy'], timeout: 900, priority: 500)
test('rules_catch_bad_samples', python,
  args: ['-B', files('tidy_test.py')],
  suite: ['tidy'])
test('totals_count_right', python,
  args: ['-B', files('../../.ci/totals_test.py')],
  suite: ['tidy'])
test('tiers_and_release_check', python,
  args: ['-B', files('ci_test.py')],
  suite: ['tidy'])
