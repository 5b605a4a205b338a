"""Reads the features of the data plane from its source, so that no list here can forget one."""

import pathlib
import re

DATAPLANE = pathlib.Path(__file__).resolve().parents[3] / "dataplane"
FEATURES = "stream/features/features.h"
# kind: the files, a pattern for the table, and a pattern for the name in each of its rows
TABLES = {
    "service": ("daemon/services.c", r"daemon_services\[\] = \{(.*?)\};",
                r"&(\w+?)(?:_service)?\b"),
    "filter": (FEATURES, r"define FILTER_LIST\(X\)(.*?)\n\n", r"X\((\w+)\)"),
    "filter-service": ("stream/**/*.c", r"^const struct filter_service (\w+) =",
                       r"(\w+?)(?:_service)?$"),
    "body-filter": ("stream/body/filters.c", r"filters\[\] = \{(.*?)\};",
                    r"&(?:body_filter_)?(\w+)"),
    "protocol": (FEATURES, r"define TCP_PROTOCOL_LIST\(X\)(.*?)\n\n", r", (\w+)\)"),
    "codec": (FEATURES, r"define MUX_CODEC_LIST\(X\)(.*?)\n\n", r", (\w+)\)"),
}


def entries():
    """Returns every row of the tables as "KIND:NAME"."""
    found = set()
    for kind, (files, table, row) in TABLES.items():
        names = [name for path in DATAPLANE.glob(files)
                 for rows in re.findall(table, path.read_text(encoding="utf-8"), re.S | re.M)
                 for name in re.findall(row, rows)]
        assert names, f"dataplane/{files} has no table of the kind {kind}"
        found |= {f"{kind}:{name}" for name in names}
    return found
