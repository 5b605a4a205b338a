"""Orders of several tenants on three shards, reports over all of them, and transfers.

    app.py DATABASE setup
    app.py DATABASE serve ADDRESS
    app.py DATABASE move TENANT SHARD
    app.py DATABASE transfer plain|two-phase FROM-SHARD TO-SHARD CENTS [CRASH-POINT]
    app.py DATABASE recover

DATABASE is HOST:PORT of Weir's listener. A transfer kills itself at the CRASH-POINT, which is
`prepared` or `half-committed`.
"""

import json
import re
import signal
import sys
import threading
import uuid
from collections.abc import Callable
from contextlib import closing
from typing import Any

import psycopg2  # type: ignore[import]

from configs.cases.service import Request, Response, serve

COORDINATOR, SHARDS = "reports", ("shard_a", "shard_b", "shard_c")
TENANTS = range(6)
OPENING_CENTS = 1000
COLUMNS = "tenant int NOT NULL, id bigint NOT NULL, cents bigint NOT NULL"
# With the partition key in GROUP BY, each shard returns one row for each of its tenants.
TOTALS = "SELECT tenant, count(*), sum(cents) FROM orders GROUP BY tenant"
TENANT_TOTAL = "SELECT tenant, count(*), sum(cents) FROM orders WHERE tenant = {:d} GROUP BY tenant"
# A transfer crashes after this many of these statements on the shards.
CRASH_POINTS = {"prepared": ("PREPARE TRANSACTION", 2), "half-committed": ("COMMIT", 1)}


class Session:
    """A session through Weir, which selects the server by the name of the database.

    session("... %s", value) runs SQL. Each call commits, unless a BEGIN has opened a transaction.
    """

    def __init__(self, address: str, database: str) -> None:
        host, _, port = address.rpartition(":")
        self.connection = psycopg2.connect(host=host, port=port, user="postgres", dbname=database)
        self.connection.autocommit = True

    def __call__(self, query: str, *values: object) -> Any:
        """Returns the rows, if the last statement has any."""
        with self.connection.cursor() as cursor:
            cursor.execute(query, values or None)
            return cursor.fetchall() if cursor.description else None

    def close(self) -> None:
        self.connection.close()


def create_table(address: str, coordinator: Session, tenant: int, shard: str) -> str:
    """Creates a tenant's table on a shard. Returns the coordinator's name for it."""
    with closing(Session(address, shard)) as session:
        session(f"CREATE TABLE IF NOT EXISTS orders_{tenant} ({COLUMNS}, PRIMARY KEY (id))")
    coordinator(f"CREATE FOREIGN TABLE IF NOT EXISTS {shard}_{tenant} ({COLUMNS}) "
                f"SERVER {shard} OPTIONS (table_name 'orders_{tenant}')")
    return f"{shard}_{tenant}"


def setup(address: str) -> None:
    host, _, port = address.rpartition(":")
    coordinator = Session(address, COORDINATOR)
    coordinator(f"""CREATE EXTENSION postgres_fdw;
                    ALTER DATABASE {COORDINATOR} SET enable_partitionwise_aggregate = on;
                    CREATE TABLE orders ({COLUMNS}) PARTITION BY LIST (tenant);
                    CREATE TABLE committed (transfer text PRIMARY KEY)""")
    for shard in SHARDS:
        # Before PostgreSQL 17, the planner assumes that fetching a row costs almost nothing.
        coordinator(f"""CREATE SERVER {shard} FOREIGN DATA WRAPPER postgres_fdw
                            OPTIONS (host %s, port %s, dbname '{shard}', batch_size '500',
                                     fdw_tuple_cost '0.2');
                        CREATE USER MAPPING FOR postgres SERVER {shard}""", host, port)
        with closing(Session(address, shard)) as session:
            session(f"CREATE TABLE account AS SELECT {OPENING_CENTS} AS cents")
    for tenant in TENANTS:
        table = create_table(address, coordinator, tenant, SHARDS[tenant % len(SHARDS)])
        coordinator(f"ALTER TABLE orders ATTACH PARTITION {table} FOR VALUES IN ({tenant})")


def move(address: str, tenant: int, shard: str) -> None:
    """The old table stays, for the operator to drop."""
    coordinator = Session(address, COORDINATOR)
    (old,), = coordinator("""SELECT relname FROM pg_class
                             WHERE pg_get_expr(relpartbound, oid) = %s""",
                          f"FOR VALUES IN ({tenant})")
    switch_partition(coordinator, tenant, old, create_table(address, coordinator, tenant, shard))


def switch_partition(coordinator: Session, tenant: int, old: str, new: str) -> None:
    """Task: copy the table `old` to `new`, and make `new` the tenant's partition of `orders`.

    Clients keep inserting into `orders`. No insert may fail or be lost, and inserts should wait
    only briefly. Rows never change, and a table refuses a repeated ID. These statements help:

        LOCK TABLE orders      (inserts wait until the transaction ends)
        ALTER TABLE orders DETACH PARTITION old
        ALTER TABLE orders ATTACH PARTITION new FOR VALUES IN (tenant)
    """
    copy = f"INSERT INTO {new} SELECT * FROM {old} EXCEPT SELECT * FROM {new}"
    coordinator(copy)
    # postgres_fdw commits on the shard first. If the coordinator then fails, nothing has moved.
    coordinator(f"""BEGIN;
                    LOCK TABLE orders;
                    {copy};
                    ALTER TABLE orders DETACH PARTITION {old};
                    ALTER TABLE orders ATTACH PARTITION {new} FOR VALUES IN ({tenant});
                    COMMIT""")


def commit_both(coordinator: Session, shards: list[Callable[..., Any]], name: str) -> None:
    """Task: commit the open transactions of two shards' sessions, or let recover() undo both.

    The process can die after any statement. A transaction survives its session after
    `PREPARE TRANSACTION 'name'`, until `COMMIT PREPARED 'name'` or `ROLLBACK PREPARED 'name'`.
    Each of these needs a call of its own. `name` is unique. The coordinator has the table
    `committed (transfer text)`.
    """
    for shard in shards:
        shard("PREPARE TRANSACTION %s", name)
    # This row is the decision. From here on, the transfer must complete.
    coordinator("INSERT INTO committed VALUES (%s)", name)
    for shard in shards:
        shard("COMMIT PREPARED %s", name)


def transfer(address: str, protocol: str, shards: list[str], cents: int, crash_point: str) -> None:
    """postgres_fdw has no two-phase commit, so this process coordinates the shards itself."""
    def crashing(session: Session) -> Callable[..., Any]:
        def run(query: str, *values: object) -> Any:
            rows = session(query, *values)
            done.extend(re.findall(r"\b(?:PREPARE TRANSACTION|COMMIT)\b", query.upper()))
            if done.count(statement) == count:
                signal.raise_signal(signal.SIGKILL)
            return rows

        return run

    done: list[str] = []
    statement, count = CRASH_POINTS.get(crash_point, ("", 1))
    source, target = sessions = [crashing(Session(address, shard)) for shard in shards]
    source("BEGIN; UPDATE account SET cents = cents - %s", cents)
    target("BEGIN; UPDATE account SET cents = cents + %s", cents)
    if protocol == "two-phase":
        commit_both(Session(address, COORDINATOR), sessions, f"transfer-{uuid.uuid4()}")
    else:
        source("COMMIT")
        target("COMMIT")


def recover(address: str) -> None:
    """Task: end each prepared transaction on SHARDS in the way that its transfer requires.

    `SELECT gid FROM pg_prepared_xacts` lists their names on a Session(address, shard).
    No transfer runs meanwhile.
    """
    coordinator = Session(address, COORDINATOR)
    for shard in SHARDS:
        with closing(Session(address, shard)) as session:
            for name, in session("SELECT gid FROM pg_prepared_xacts"):
                is_decided = coordinator("SELECT 1 FROM committed WHERE transfer = %s", name)
                session(f"{'COMMIT' if is_decided else 'ROLLBACK'} PREPARED %s", name)


class Api:
    """Knows nothing of shards: the coordinator routes each statement."""

    def __init__(self, address: str) -> None:
        self.address, self.local = address, threading.local()

    def query(self, query: str, *values: object) -> Any:
        if not hasattr(self.local, "session") or self.local.session.connection.closed:
            self.local.session = Session(self.address, COORDINATOR)
        return self.local.session(query, *values)

    def add_order(self, order: Any) -> Response:
        match order:
            case {"tenant": int(tenant), "id": int(number), "cents": int(cents)}:
                self.query("INSERT INTO orders VALUES (%s, %s, %s)", tenant, number, cents)
                return Response(201)
        raise ValueError("an order has the integers `tenant`, `id` and `cents`")

    def report(self, query: str) -> Response:
        return Response(200, sorted([int(value) for value in row] for row in self.query(query)))

    def handle(self, request: Request) -> Response:
        try:
            match request.method, request.path:
                case "POST", ["orders"]:
                    return self.add_order(json.loads(request.body))
                case "GET", ["totals"]:
                    return self.report(TOTALS)
                case "GET", ["totals", tenant]:
                    return self.report(TENANT_TOTAL.format(int(tenant)))
        except (psycopg2.IntegrityError, psycopg2.DataError):
            return Response(409, {"error": "unknown tenant, repeated ID, or a number too large"})
        except psycopg2.Error as error:
            print(error, file=sys.stderr)
            # Not 503, which counts for Weir's circuit breaker. Other shards still work.
            return Response(500, {"error": "try again later"})
        return Response(404)


if __name__ == "__main__":
    match sys.argv[1:]:
        case [database, "setup"]:
            setup(database)
        case [database, "serve", listen]:
            serve(listen, Api(database).handle)
        case [database, "move", moved, to] if to in SHARDS:
            move(database, int(moved), to)
        case [database, "transfer", "plain" | "two-phase" as how, payer, payee, amount, *crash]:
            transfer(database, how, [payer, payee], int(amount), "".join(crash))
        case [database, "recover"]:
            recover(database)
        case _:
            sys.exit(__doc__)
