# The style checks, and the proof that each catches what it is for. The checks wait for nothing, so
# their timeout only has to allow for a busy machine. They take minutes, and so start early.
tests += {'name': 'rules', 'program': python, 'covers': '', 'suite': ['tidy'],
  'args': ['-B', files('tidy.py'), meson.project_source_root()], 'timeout': 900, 'priority': 500}

# A row has the name of the test, and what the test covers.
foreach file, row : {
  'changed': ['test_selection', 'tests/tidy/changed.py'],
  'ci': ['tiers_and_release_check', '.ci/release-check .ci/tiers.py'],
  'tidy': ['rules_catch_bad_samples', 'tests/tidy/tidy.py'],
}
  tests += {'name': row[0], 'program': python, 'covers': row[1], 'suite': ['tidy'],
    'args': ['-B', files(file + '_test.py')]}
endforeach
tests += {'name': 'totals_count_right', 'program': python, 'covers': '.ci/totals.py',
  'suite': ['tidy'], 'args': ['-B', files('../../.ci/totals_test.py')]}
