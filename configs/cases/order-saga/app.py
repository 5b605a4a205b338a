"""An order saga. Each service is a process with its own SQLite database.

    app.py shop BROKER DATABASE ADDRESS              takes orders, and directs each saga
    app.py stock|payment|shipping BROKER DATABASE    one step, and its compensation
    app.py view BROKER ADDRESS                       the read model, in memory

A service changes its tables, its outbox and its offset in one database transaction. It sends the
outbox afterwards, so a crash can repeat a message but cannot lose one. Handlers ignore repeats.
Each topic has one partition.
"""

import json
import sqlite3
import sys
import threading
import time
from collections.abc import Callable
from typing import Any

from configs.cases import log
from configs.cases.service import Request, Response, serve

Message = dict[str, Any]
STEPS = ["stock", "payment", "shipping"]  # a parcel cannot be recalled, so shipping is last
PRICE = 10
SCHEMA = """
    PRAGMA journal_mode = WAL;
    PRAGMA synchronous = FULL;
    CREATE TABLE IF NOT EXISTS outbox (id INTEGER PRIMARY KEY, topic, message, deliver_at);
    CREATE TABLE IF NOT EXISTS position AS SELECT 0 AS next_offset;
    CREATE TABLE IF NOT EXISTS orders (id PRIMARY KEY, state, needs);
    CREATE TABLE IF NOT EXISTS balances (account PRIMARY KEY, amount);
"""


class Service:
    def __init__(self, name: str, broker: str, database: str) -> None:
        self.name, self.broker, self.producer = name, broker, log.producer(broker)
        self.producer.list_topics()  # or its first record to each topic waits a second
        self.db = sqlite3.connect(database, timeout=60, check_same_thread=False)
        self.db.executescript(SCHEMA)
        self.lock = threading.Lock()

    def send(self, topic: str, message: Message, deliver_at_ms: int = 0) -> None:
        """Adds a message to the outbox, in the handler's transaction."""
        self.db.execute("INSERT INTO outbox VALUES (NULL, ?, ?, ?)",
                        (topic, json.dumps(message), deliver_at_ms))

    def relay_outbox(self) -> None:
        with self.lock:
            rows = self.db.execute("SELECT * FROM outbox ORDER BY id LIMIT 10000").fetchall()
        errors: list[object] = []
        for _, topic, message, deliver_at_ms in rows:
            self.producer.produce(topic, message, headers={"deliver-at": str(deliver_at_ms)},
                                  on_delivery=lambda error, _: errors.append(error))
        self.producer.flush()
        if any(errors):
            sys.exit(f"{self.name}: the outbox was not sent: {next(filter(None, errors))}")
        if rows:
            with self.lock, self.db:
                self.db.execute("DELETE FROM outbox WHERE id <= ?", (rows[-1][0],))

    def consume(self, topic: str, handle: Callable[[Message], None]) -> None:
        with self.lock:
            offset, = self.db.execute("SELECT * FROM position").fetchone()
        reader = log.reader(self.broker, [topic], offset)
        while True:
            self.relay_outbox()
            records = [record for record in reader.consume(500, 0.02) if not record.error()]
            if records:
                with self.lock, self.db:
                    for record in records:
                        handle(json.loads(record.value()))
                    self.db.execute("UPDATE position SET next_offset = ?",
                                    (records[-1].offset() + 1,))

    def load(self, order: str) -> tuple[str | None, Any]:
        """Returns what store() last got for the order, or (None, None)."""
        row = self.db.execute("SELECT state, needs FROM orders WHERE id = ?", (order,)).fetchone()
        return (row[0], json.loads(row[1])) if row else (None, None)

    def store(self, order: str, state: str, needs: object) -> None:
        self.db.execute("REPLACE INTO orders VALUES (?, ?, ?)", (order, state, json.dumps(needs)))


class Step(Service):
    """Takes an amount from an account: units of an item, a customer's money, a region's parcels."""

    def take(self, account: str, amount: int) -> bool:
        """Returns False, and takes nothing, if the account has too little. A negative amount gives
        back."""
        return self.db.execute("UPDATE balances SET amount = amount - ? "
                               "WHERE account = ? AND amount >= ?",
                               (amount, account, amount)).rowcount == 1

    def on_command(self, command: Message) -> None:
        """Task: perform {"order": ID, "action": "do" or "undo", "need": [ACCOUNT, AMOUNT]}.

        `do` takes the amount if it can, and sends this to the topic `replies`:
        {"order": ID, "from": self.name, "result": "done" or "refused"}.
        `undo` gives back whatever the order has taken, and sends nothing.
        Store the order's state as `done`, `refused`, or `undone` once it has given something back.
        Any command can arrive again, also a `do` after its `undo`.
        """
        order, (account, amount) = command["order"], command["need"]
        state, _ = self.load(order)
        if command["action"] == "do" and state is None:
            state = "done" if self.take(account, amount) else "refused"
            self.store(order, state, command["need"])
            self.send("replies", {"order": order, "from": self.name, "result": state})
        elif command["action"] == "undo":
            if state == "done":
                self.take(account, -amount)
            # The row stays, so a repeated `do` takes nothing.
            self.store(order, "undone" if state == "done" else state or "refused", command["need"])


class Shop(Service):
    """An order's state is the step that it waits for, or `completed`, or `cancelled: REASON`."""

    def enter(self, order: str, state: str, needs: Message) -> None:
        """Stores and publishes the state. If it is a step, that step gets its `do`."""
        self.store(order, state, needs)
        self.send("orders", {"order": order, "state": state})
        if state in STEPS:
            self.send(state, {"order": order, "action": "do", "need": needs[state]})

    def cancel(self, order: str, reason: str, needs: Message, steps: list[str]) -> None:
        """Ends the order, and sends an `undo` to each of `steps`."""
        self.enter(order, f"cancelled: {reason}", needs)
        for step in reversed(steps):
            self.send(step, {"order": order, "action": "undo", "need": needs[step]})

    def on_reply(self, reply: Message) -> None:
        """Task: advance an order through STEPS to `completed`, with load(), enter() and cancel().

        `reply` is a step's reply, or {"order": ID, "from": "deadline"}. A refusal cancels the order
        with the step's name as the reason. A deadline cancels it with the reason `timeout`, unless
        it has reached shipping. A cancelled order must end up holding nothing.
        Any reply can arrive late, or again.
        """
        order = reply["order"]
        state, needs = self.load(order)
        if state is None or state not in STEPS:
            return
        index = STEPS.index(state)
        if reply["from"] == "deadline" and state != "shipping":
            # The silent step may have done its work, or may do it later. It gets an undo too.
            self.cancel(order, "timeout", needs, STEPS[:index + 1])
        elif reply["from"] == state and reply["result"] == "done":
            self.enter(order, [*STEPS, "completed"][index + 1], needs)
        elif reply["from"] == state:
            self.cancel(order, state, needs, STEPS[:index])

    def on_request(self, request: Request) -> Response:
        """PUT /orders/ID. The client chooses the ID, so it can safely repeat the request."""
        match request.path, json.loads(request.body):
            case ["orders", order], {"item": str(item), "units": int(units), "region": str(region),
                                     "customer": str(customer), "timeout-ms": int(timeout_ms)} \
                    if 0 < units <= 1000 and 0 < timeout_ms <= 86_400_000:
                needs = {"stock": [item, units], "payment": [customer, units * PRICE],
                         "shipping": [region, 1]}
                with self.lock, self.db:
                    if self.load(order)[0] is None:
                        self.enter(order, STEPS[0], needs)
                        self.send("deadlines", {"order": order, "from": "deadline"},
                                  int(1000 * time.time()) + timeout_ms)
                return Response(202, {"order": order})
        raise ValueError("an order has item, customer, region, units (1 to 1000) and timeout-ms "
                         "(up to a day)")


def view(broker: str, address: str) -> None:
    """Replays the topic `orders`, and serves only after it has reached the end."""
    states: dict[str, str] = {}

    def on_request(request: Request) -> Response:
        if request.path == ["orders"]:
            return Response(200, dict(states))
        state = states.get(request.path[-1])
        return Response(200, state) if state else Response(404)

    def apply_next() -> int:
        record = reader.poll(1)
        if record is None or record.error():
            return 0
        event = json.loads(record.value())
        if states.get(event["order"], STEPS[0]) in STEPS:  # a repeat cannot reopen an order
            states[event["order"]] = event["state"]
        return int(record.offset()) + 1

    reader = log.reader(broker, ["orders"])
    _, end = reader.get_watermark_offsets(reader.assignment()[0])
    while end and apply_next() < end:
        pass
    threading.Thread(target=serve, args=(address, on_request), daemon=True).start()
    while True:
        apply_next()


if __name__ == "__main__":
    match sys.argv[1:]:
        case ["shop", broker, database, address]:
            shop = Shop("shop", broker, database)
            threading.Thread(target=serve, args=(address, shop.on_request), daemon=True).start()
            shop.consume("replies", shop.on_reply)
        case ["view", broker, address]:
            view(broker, address)
        case [name, broker, database] if name in STEPS:
            step = Step(name, broker, database)
            print("ready")
            step.consume(name, step.on_command)
        case _:
            sys.exit(__doc__)
