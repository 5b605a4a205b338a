"""Stock, payment and shipping over the log, with compensation. Every process is killed once."""

import collections
import contextlib
import json
import random
import sqlite3
import time
from typing import Any

from bench.cases.stage import Program, Stage
from configs.cases import log

FRONT, SHOP, VIEW, BROKER = 8080, 9001, 9002, 9092
STEPS = ("stock", "payment", "shipping")
INPUTS = {"shop": "replies"} | {step: step for step in STEPS}
PRICE = 10
PLENTY = 1_000_000
# Each step has one account that is empty, and one that runs out during the full form.
OPENING = {
    "stock": {"sold-out": 0, "rare": 500} | {f"item{n}": PLENTY for n in range(18)},
    "payment": {"broke": 0, "modest": 5000} | {f"customer{n}": PLENTY for n in range(18)},
    "shipping": {"nowhere": 0, "island": 200} | {f"region{n}": PLENTY for n in range(18)}}
UNITS = {"stock": "units", "payment": "coins", "shipping": "parcels"}
HOUR_MS = 3_600_000


class Saga:
    def __init__(self, stage: Stage) -> None:
        self.stage, self.random = stage, random.Random(1)
        self.orders: dict[str, dict[str, Any]] = {}
        self.weir, broker = stage.weir(), stage.address(BROKER)
        self.weir.ctl("topic", "create", "orders", "--retention", "forever")
        for step in STEPS:
            self.weir.ctl("topic", "create", step)
        self.programs: dict[str, Program] = {
            step: stage.app(step, broker, stage.path(step)) for step in STEPS} | {
            "shop": stage.app("shop", broker, stage.path("shop"), stage.address(SHOP)),
            "view": stage.app("view", broker, stage.address(VIEW)), "weir": self.weir}
        for step, accounts in OPENING.items():
            self.sql(step, "INSERT INTO balances SELECT key, value FROM json_each(?)",
                     json.dumps(accounts))

    def sql(self, service: str, statement: str, *values: object) -> list[Any]:
        with contextlib.closing(sqlite3.connect(self.stage.path(service), timeout=60)) as db, db:
            return db.execute(statement, values).fetchall()

    def new_orders(self, count: int, **fixed: object) -> list[str]:
        """Every tenth order has a deadline that races with its own steps."""
        names = [str(len(self.orders) + index) for index in range(count)]
        for name in names:
            item, customer, region = (self.random.choice(list(OPENING[step])) for step in STEPS)
            self.orders[name] = {
                "item": item, "customer": customer, "region": region,
                "units": self.random.randint(1, 3),
                "timeout-ms": 50 if name.endswith("9") else HOUR_MS} | fixed
        return names

    def place(self, name: str) -> bool:
        return self.stage.request(FRONT, "PUT", f"/orders/{name}",
                                  json.dumps(self.orders[name])).status == 202

    def place_all(self, names: list[str]) -> None:
        """Repeats each request that fails, as a client would."""
        def attempt() -> bool:
            placed = self.stage.load(self.place, pending)
            pending[:] = [name for name, done in zip(pending, placed) if not done]
            return not pending

        pending = list(names)
        self.stage.wait_until(attempt, "the shop to accept every order")

    def ends(self) -> dict[str, int]:
        return {topic: self.weir.ctl("topic", "show", topic)["partitions"][0]["next_offset"]
                for topic in ("orders", *INPUTS.values())}

    def settle(self) -> None:
        """Waits until each service has read its whole topic and has emptied its outbox."""
        def idle() -> bool:
            ends = self.ends()
            return all(self.sql(service, "SELECT *, (SELECT count(*) FROM outbox) FROM position")
                       == [(ends[topic], 0)] for service, topic in INPUTS.items()
                       ) and ends == self.ends()

        self.stage.wait_until(idle, "the services to become idle")

    def states(self) -> dict[str, str]:
        return dict(self.sql("shop", "SELECT id, state FROM orders"))

    def balances(self) -> dict[str, dict[str, int]]:
        return {step: dict(self.sql(step, "SELECT * FROM balances")) for step in STEPS}

    def deposit(self, amount: int) -> None:
        for step in STEPS:
            self.sql(step, "UPDATE balances SET amount = amount + ?", amount)

    def check_ended(self, claim: str) -> None:
        states = self.states()
        waiting = collections.Counter(state for state in states.values() if state in STEPS)
        completed = sum(state == "completed" for state in states.values())
        self.stage.check(claim, states.keys() == self.orders.keys() and not waiting
                         and completed > 0, f"{completed} of {len(self.orders)} completed" +
                         "".join(f", {count} wait for {step}" for step, count in waiting.items()),
                         "Orchestration. Each first `do` needs a reply, and the reply of the "
                         "awaited step must advance or cancel the order.")

    def steady(self) -> None:
        stage, names = self.stage, self.new_orders(self.stage.pick(60, 10000))
        stage.step(f"No failure: {len(names)} orders from 8 clients")
        began = time.monotonic()
        before = {name: program.cpu_us() for name, program in self.programs.items()}
        self.place_all(names)
        self.settle()
        stage.figure("rate", f"{len(names) / (time.monotonic() - began):.0f} orders/s")
        stage.figure("CPU per order", ", ".join(
            f"{name} {(program.cpu_us() - before[name]) / len(names):.0f} us"
            for name, program in self.programs.items()))
        stage.figure("records per order", f"{sum(self.ends().values()) / len(names):.1f}")
        self.check_ended("every order ends")

    def kill_each(self) -> None:
        stage, count = self.stage, self.stage.pick(20, 1000)
        stage.step(f"Failure: kill -9 of {', '.join(self.programs)}, each amid {count} orders")
        for program in self.programs.values():
            def client(name: str) -> bool:
                if name == names[count // 2]:
                    program.kill()
                return self.place(name)

            names = self.new_orders(count)
            placed = stage.load(client, names)
            program.start()
            self.place_all([name for name, done in zip(names, placed) if not done])
            self.settle()
        outcomes = collections.Counter(self.states().values())
        self.check_ended("every order still ends")
        stage.check("each step refuses some", all(outcomes[f"cancelled: {step}"] for step in STEPS),
                    ", ".join(f"{reason} {outcomes[f'cancelled: {reason}']}"
                              for reason in (*STEPS, "timeout")),
                    "Refusals. A step whose account is short replies `refused`, and its name "
                    "becomes the reason for the cancellation.")

    def outage(self) -> None:
        stage, payment = self.stage, self.programs["payment"]
        names = self.new_orders(stage.pick(10, 200), item="item0", customer="customer0",
                                **{"timeout-ms": stage.pick(300, 1000)})
        stage.step(f"Timeouts: payment stays down past the deadlines of {len(names)} orders")
        payment.kill()
        self.place_all(names)
        stage.eventually(lambda: not {*self.states().values()} & {*STEPS})
        payment.start()
        self.settle()
        states, charges = self.states(), dict(self.sql("payment", "SELECT id, state FROM orders"))
        late = collections.Counter(charges.get(name) for name in names)
        cancelled = sum(states[name] == "cancelled: timeout" for name in names)
        stage.check("the delay topic cancels them", cancelled == len(names) and not late["done"],
                    f"{cancelled} cancelled, {late['undone']} late charges refunded, "
                    f"{late['done']} kept",
                    "Timeouts. A deadline cancels a waiting order. The silent step may still act, "
                    "so it needs an undo too.")

    def reply(self, names: list[str], message: dict[str, str]) -> None:
        """Sends the message about each order to the shop, and waits until that has read it."""
        producer = log.producer(self.stage.address(BROKER))
        for name in names:
            producer.produce("replies", json.dumps({"order": name} | message))
        producer.flush(60)
        end = self.ends()["replies"]
        self.stage.wait_until(lambda: bool(self.sql("shop", "SELECT * FROM position")[0][0] >= end),
                              "the shop to read its replies")

    def late_parcels(self) -> None:
        stage, shipping = self.stage, self.programs["shipping"]
        names = self.new_orders(10, item="item0", customer="customer0", region="region0",
                                **{"timeout-ms": HOUR_MS})
        stage.step(f"Timeouts: the deadlines of {len(names)} orders pass while shipping is down")
        shipping.kill()
        self.place_all(names)
        stage.eventually(lambda: [*self.states().values()].count("shipping") == len(names))
        self.reply(names, {"from": "stock", "result": "done"})
        waiting = [*self.states().values()].count("shipping")
        stage.check("a repeated reply of an earlier step moves no order", waiting == len(names),
                    f"{waiting} of {len(names)} still wait for shipping",
                    "Stale replies. Only the reply of the awaited step may advance an order.")
        self.reply(names, {"from": "deadline"})
        shipping.start()
        self.settle()
        completed = sum(state == "completed" for name, state in self.states().items()
                        if name in names)
        stage.check("the shop waits for the parcels", completed == len(names),
                    f"{completed} of {len(names)} completed",
                    "The point of no return. A parcel cannot be recalled, so no deadline may "
                    "cancel an order that has reached shipping.")

    def repeat_all(self) -> None:
        stage = self.stage
        stage.step("Repeats: every command and reply is appended to its topic again")
        self.deposit(PLENTY)  # a refused `do` must stay refused, also if it could succeed now
        states, balances, results = self.states(), self.balances(), set()
        producer, ends = log.producer(stage.address(BROKER)), self.ends()
        left = {topic: ends[topic] for topic in INPUTS.values()}
        with contextlib.closing(log.reader(stage.address(BROKER), list(left))) as reader:
            def copy() -> bool:
                for record in reader.consume(50000, 0.1):
                    if not record.error() and left[record.topic()]:
                        left[record.topic()] -= 1
                        producer.produce(record.topic(), record.value())
                        results.add(json.loads(record.value()).get("result", "done"))
                producer.flush(60)
                return not any(left.values())

            stage.wait_until(copy, "the copies")
        self.settle()
        repeats = sum(self.ends().values()) - sum(ends.values())
        orders = len(self.states().items() - states.items())
        accounts = sum(len(now.items() - balances[step].items())
                       for step, now in self.balances().items())
        stage.check("nothing changes", repeats > 0 and orders == accounts == 0,
                    f"{repeats} repeats changed {orders} orders and {accounts} accounts",
                    "Idempotence. Each handler must compare a message with the order's stored "
                    "state, and ignore one that does not fit. A refusal is final.")
        stage.check("each result is `done` or `refused`", results == {"done", "refused"},
                    ", ".join(sorted(map(str, results))),
                    "The contract. Another team's shop must understand the replies too.")
        self.deposit(-PLENTY)

    def audit(self) -> None:
        """Compares each database with the requests that the clients sent."""
        self.stage.step("The books: each account has lost exactly what the completed orders took")
        expected = {step: dict(accounts) for step, accounts in OPENING.items()}
        for name, state in self.states().items():
            if state == "completed":
                order = self.orders[name]
                expected["stock"][order["item"]] -= order["units"]
                expected["payment"][order["customer"]] -= order["units"] * PRICE
                expected["shipping"][order["region"]] -= 1
        for step, balances in self.balances().items():
            taken, owed = (sum(OPENING[step].values()) - sum(side.values())
                           for side in (balances, expected[step]))
            (undone,), = self.sql(step, "SELECT count(*) FROM orders WHERE state = 'undone'")
            self.stage.check(f"{step} balances",
                             balances == expected[step] and min(balances.values()) >= 0,
                             f"{taken} {UNITS[step]} taken, {owed} ordered, {undone} compensations",
                             "Compensation. A cancelled order must give back what each step took, "
                             "exactly once, and nothing that a step refused.")

    def rebuild_view(self) -> None:
        stage, view = self.stage, self.programs["view"]
        stage.step("Replay: the read model starts empty")
        view.kill()
        began = time.monotonic()
        view.start()
        seconds, states = time.monotonic() - began, self.states()
        seen = stage.request(FRONT, "GET", "/orders").json()
        stage.check("its first response equals the shop's database", seen == states,
                    f"{len(seen)} orders from {self.ends()['orders']} records in {seconds:.1f} s",
                    "The read model. It sees only the states that enter() has published.")


def run(stage: Stage) -> None:
    saga = Saga(stage)
    saga.steady()
    saga.kill_each()
    saga.outage()
    saga.late_parcels()
    saga.repeat_all()
    saga.audit()
    saga.rebuild_view()
