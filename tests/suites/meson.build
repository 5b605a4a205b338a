# Defines the tests, and names their suites after their modules. An entry of `tests` has a unique
# `name`, a `program`, and the paths that it `covers`, with spaces between them. Its other keys go
# to test().
#
# Each directory in the path of a module is a suite. A test of dataplane/stream/cache/rules is in
# `stream`, `cache` and `rules`.
product = ['base', 'controlplane', 'dataplane', 'member', 'storage']
too_general = ['commands', 'dataplane', 'parts']

names = []
foreach entry : tests
  name = entry['name']
  assert(name not in names, 'two tests are named ' + name + ': rename the new one')
  names += name

  suites = entry['suite']
  foreach path : entry['covers'].split()
    words = path.split('/')
    if words[0] in product or path == 'bench/pktgen'
      foreach word : words
        if word not in suites + too_general + ['bench'] and not word.contains('.')
          suites += word
        endif
      endforeach
    endif
  endforeach

  options = {'suite': suites}
  foreach key, value : entry
    if key not in ['name', 'program', 'covers', 'suite']
      options += {key: value}
    endif
  endforeach
  test(name, entry['program'], kwargs: options)
endforeach
