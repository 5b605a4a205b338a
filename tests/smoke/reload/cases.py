"""The cases of the schema's keys. A path has no indexes: it leads to the first item of a list."""

import json
import pathlib
import re

import yaml

HERE = pathlib.Path(__file__).parent
SCHEMA = json.loads((HERE.parents[2] / "configs/weir.schema.json").read_text(encoding="utf-8"))
TABLE = yaml.safe_load((HERE / "keys.yaml").read_text(encoding="utf-8"))
REFERENCE = (HERE.parents[2] / "docs/reference/configuration.md").read_text(encoding="utf-8")
MILLISECONDS = {"ms": 1, "s": 1000, "m": 60_000, "h": 3_600_000, "d": 86_400_000}
BATCH_SIZE = 100


def forms(node):
    """Yields the alternatives of a schema. A list stands for its items."""
    for each in node.get("anyOf", [node]):
        if "anyOf" in each or "items" in each:
            yield from forms(each.get("items", each))
        elif "$ref" in each:
            name = each["$ref"].rpartition("/")[2]
            yield {"name": name, **SCHEMA["$defs"][name]}
        else:
            yield each


def record(node):
    return next((form for form in forms(node) if "properties" in form), None)


def walk(section, prefix=""):
    for name, node in section["properties"].items():
        yield prefix + name, node
        if record(node) and not node.get("deprecated"):
            yield from walk(record(node), f"{prefix}{name}.")


NODES = dict(walk(SCHEMA))
KEYS = [path for path, node in NODES.items() if node.get("deprecated") or not record(node)]
# A key in a further place is named "PLACE:PATH".
LABELS = KEYS + [f"{place}:{path}" for place, pattern in TABLE["places"].items() for path in KEYS
                 if re.search(pattern, path)]


def path_of(label):
    return label.rpartition(":")[2]


def look_up(table, *labels):
    return next((each for pattern, each in TABLE[table].items()
                 if any(re.search(pattern, label) for label in labels)), None)


def is_guard(label):
    return not label.startswith("harmless:") and any(
        re.search(pattern, path_of(label)) for pattern in TABLE["guards"])


def excuse(label):
    path = path_of(label)
    if NODES[path].get("deprecated"):
        return "an older name of another key"
    if "A change needs a restart" in NODES[path].get("description", ""):
        return "needs a restart"
    return look_up("excused", path)


def is_list(path):
    return any("items" in each for each in NODES[path].get("anyOf", [NODES[path]]))


def durations(path):
    """Long ones do not expire on a busy machine. Only the reference has the range."""
    parent, _, name = path.rpartition(".")
    section = REFERENCE.partition(f"\n## {record(NODES[parent])['name']}\n")[2]
    count, unit = re.search(rf"\| `{name}` \| duration, \w+–(\d+)(\w+)", section).groups()
    most = min(int(count) * MILLISECONDS[unit], 1_200_000)
    return f"{most}ms", f"{most // 2}ms"


def values(label, present=None):
    """Returns A and B. A is the table's value, else that of the scene, else the default."""
    path = path_of(label)
    if given := look_up("values", label, path):
        return given if isinstance(given, list) else [given, given.replace("alpha", "beta")]
    first = NODES[path].get("default") if present is None else present
    form = next(forms(NODES[path]))
    if "enum" in form:
        choices = [word for word in form["enum"] if isinstance(word, str)]
        choices = [word for word in choices if word not in ("auto", "inherit")]
    elif "minimum" in form:
        choices = [max(1, form["minimum"]) + step for step in (1, 0)][::1 if first is None else -1]
    else:
        choices = durations(path) if form.get("name") == "duration" else TABLE["types"].get(
            form.get("name"))
        choices = choices or (["alpha", "beta"] if "boolean" in form.get("type", ()) else None)
        assert choices, f"{path} needs values or a reason in keys.yaml"
        first = present
    first = choices[0] if first is None else first
    return first, next(choice for choice in choices if choice != first)


def reach(config, path):
    """Returns the record that holds the key. A missing one is created with its required keys."""
    names = path.split(".")
    for depth, name in enumerate(names[:-1], 1):
        here = ".".join(names[:depth])
        if not isinstance(config.get(name), (dict, list)):
            required = record(NODES[here]).get("required", ())
            made = {key: values(f"{here}.{key}")[0] for key in required}
            config[name] = [made] if is_list(here) else made
        config = config[name][0] if is_list(here) else config[name]
    return config


def put(config, path, value):
    holder, name = reach(config, path), path.rpartition(".")[2]
    holder[name] = json.loads(json.dumps(value))
    if value is None:
        del holder[name]


class Case:
    """A key in its own copy of a scene, whose objects have `name` in their names."""

    def __init__(self, label, folder):
        path = path_of(label)
        self.label, self.path, self.labels = label, path, (label, path)
        self.number = LABELS.index(label) if path in KEYS else 1999
        self.name, self.port = f"k{self.number:04}", 20000 + self.number
        self.spare_port, self.memory = self.port + 2000, {}  # the latter outlives the processes
        scene = {}
        for pattern, settings in TABLE["scenes"].items():
            if match := re.search(pattern, path) or re.search(pattern, label):
                section = path_of(match.string[:match.string.rfind(".", 0, match.end()) + 1])
                for key, value in settings.items():
                    put(scene, key[1:] if key[0] == "/" else section + key, value)
        self.is_packet = "vips" in scene
        self.sides = []
        present = reach(scene, path).get(path.rpartition(".")[2])
        self.values = values(label, present) if path in KEYS else [None]
        for value in self.values:
            if path in KEYS:
                put(scene, path, value)
            text = json.dumps(scene).replace('"~/', f'"{folder}/')
            for word, meaning in {"NAME": self.name, "PORT": self.port, "SPARE": self.spare_port,
                                  "CLIENTS": self.client(0) + "/24"}.items():
                text = text.replace(word, str(meaning))
            self.sides.append(json.loads(text))
        assert path not in KEYS or self.sides[0] != self.sides[1], f"{label} has only one value"
        self.group = look_up("shared", path)

    def __str__(self):
        return self.label

    def client(self, host):
        return f"127.{1 + self.number // 256}.{self.number % 256}.{host}"


def merge(config, part):
    """Raises ValueError if the two give different values to a key."""
    merged = dict(config)
    for key, value in part.items():
        if key not in config or config[key] == value:
            merged[key] = value
        elif isinstance(value, dict):
            merged[key] = merge(config[key], value)
        elif isinstance(value, list) and isinstance(value[0], dict) and key != "ports":
            merged[key] = config[key] + value
        else:
            raise ValueError(key)
    return merged


class Batch:
    """Cases that share their processes. Keys of the whole node stay apart from those of objects,
    and from others of their group, so that each effect has one cause."""

    def __init__(self):
        self.cases, self.sides = [], [{}, {}]

    def __str__(self):
        return f"the {len(self.cases)} keys from {self.cases[0]} to {self.cases[-1]}"

    def add(self, case):
        if len(self.cases) == BATCH_SIZE or any(
                case.is_packet != other.is_packet or bool(case.group) != bool(other.group) or
                (case.group and (case.group == other.group or "all" in (case.group, other.group)))
                for other in self.cases):
            return False
        try:
            self.sides = list(map(merge, self.sides, case.sides))
        except ValueError:
            return False
        self.cases.append(case)
        return True


def batches(labels, folder):
    made = []
    for case in (Case(label, folder) for label in labels):
        if not any(batch.add(case) for batch in made):
            made.append(Batch())
            made[-1].add(case)
    return made
