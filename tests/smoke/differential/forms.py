"""The forms that an importer accepts, as `weirctl import PROGRAM --directives --json` lists them,
and the random choices of one configuration."""

import collections
import dataclasses
import itertools
import json
import random
import re

from lab import run

TOKEN = re.compile(r"\.\.\.|[][{}|]|(?:\\.|(?!\.\.\.)[^][{}| ])+")
CAPITALS = re.compile(r"\\(.)|([A-Z][A-Z_]*)")


@dataclasses.dataclass(frozen=True)
class Form:
    """One way through the pattern of a directive's arguments."""
    name: str
    contexts: tuple
    pattern: str
    words: tuple  # with placeholders

    def __str__(self):
        return f"{' '.join((self.name, *self.words))} ({' '.join(self.contexts)})"

    def keywords(self):
        """Returns the words that the table spells out, so no dialect can misspell them."""
        return {*self.name.split(), *(CAPITALS.sub(r"\1", word).rstrip("=") for word in self.words)}


def parse(tokens):
    """Returns alternatives. Each is a list of [a word or alternatives, whether it repeats]."""
    alternatives = [[]]
    for token in tokens:
        if token in "]}":
            break
        if token == "|":
            alternatives.append([])
        elif token == "...":
            alternatives[-1][-1][1] = True
        elif token in "[{":
            alternatives[-1].append([[[]] * (token == "[") + parse(tokens), False])
        else:
            alternatives[-1].append([token, False])
    return alternatives


def cover(node):
    """Returns a few sequences of words that together take each alternative."""
    if isinstance(node, str):
        return [(node,)]
    found = []
    for sequence in node:
        parts = [cover(item) for item, _ in sequence]
        found += [sum((part[i % len(part)] for part in parts), ())
                  for i in range(max(map(len, parts), default=1))]
    return found


def sample(node, rng):
    if isinstance(node, str):
        return (node,)
    return tuple(itertools.chain.from_iterable(
        sample(item, rng) for item, repeats in rng.choice(node)
        for _ in range(rng.randint(1, 3) if repeats else 1)))


class Table:
    def __init__(self, weirctl, program):
        listed = json.loads(run([weirctl, "import", program, "--directives", "--json"]).stdout)
        self.placeholders = listed["placeholders"]
        self.trees = {}
        self.forms = []  # what the seeds must cover
        self.formless = collections.defaultdict(list)  # names, by their result
        for directive in listed["directives"]:
            if not directive["forms"]:
                self.formless[directive["result"]].append(directive["name"])
            for form in directive["forms"]:
                pattern = form["arguments"]
                self.trees[pattern] = parse(iter(TOKEN.findall(pattern)))
                self.forms += [Form(directive["name"], tuple(form["contexts"]), pattern, words)
                               for words in dict.fromkeys(cover(self.trees[pattern]))]

    def gaps(self, dialect):
        """Returns what the table has, but the dialect cannot produce."""
        contexts = {context for form in self.forms for context in form.contexts}
        unchecked = self.formless["translated"] + self.formless["harmless"]
        return sorted([*(f"the context {each}" for each in contexts - set(dialect.CONTEXTS)),
                       *(f"the placeholder {each}"
                         for each in set(self.placeholders) - set(dialect.VALUES)),
                       *(f"{each} without forms" for each in set(unchecked) - dialect.FORMLESS)])


class Draw(random.Random):
    """The choices of one configuration. It should use the forms in `wanted`. If `spoils` is set,
    it should also have something that the importer does not support. If `minimal` is set, it
    should have only the wanted forms and what they need."""

    def __new__(cls, *_, **__):
        return super().__new__(cls)

    def __init__(self, seed, table, wanted, spoils=False, minimal=False):
        super().__init__(seed)
        self.table, self.wanted, self.spoils, self.minimal = table, wanted, spoils, minimal
        self.used = set()

    def chance(self, probability):
        return self.random() < probability

    def form(self, context, name=None):
        """Returns a random form for this context, with random alternatives and repetitions."""
        form = self.choice([each for each in self.table.forms
                            if context in each.contexts and name in (None, each.name)])
        return dataclasses.replace(form, words=sample(self.table.trees[form.pattern], self))

    def words(self, form, fill):
        """Returns the arguments, with fill(placeholder) for each. The form then counts as used."""
        def replace(match):
            return match[1] or (fill(match[2]) if match[2] in self.table.placeholders else match[2])

        self.used.add(form)
        return [CAPITALS.sub(replace, word) for word in form.words]
