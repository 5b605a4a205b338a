"""A waiting room, limits per user, and orders through the log. Weir is killed during the sale."""

import collections
import contextlib
import hashlib
import queue
import secrets
import time
from concurrent.futures import ThreadPoolExecutor, wait
from dataclasses import dataclass, field

from bench.cases.stage import CaseError, Reply, Stage, percentile
from configs.cases import log

FRONT, BROKER, SHOP, STOCK = 8080, 9092, 9001, 9002
RATE, BURST, ORDERS_PER_USER = 200, 10, 5  # as in weir.yaml
CLIENTS = 8
BATCH_BYTES = 8192  # the most that the topic accepts


@dataclass(order=True)
class Buyer:
    due: float  # when the next request is to be sent
    number: int  # in the order of arrival
    key: str = field(default_factory=lambda: secrets.token_hex(16))
    cookie: str = ""
    admitted: float = 0
    failures: int = 0

    @property
    def name(self) -> str:
        return f"buyer{self.number}"


class Sale:
    def __init__(self, stage: Stage) -> None:
        self.stage, self.items = stage, stage.pick(40, 100)
        self.buyers = [Buyer(0, number) for number in range(stage.pick(400, 10000))]
        stage.path("api-keys").write_text("".join(
            f"{buyer.name}:{hashlib.sha256(buyer.key.encode()).hexdigest()}\n"
            for buyer in self.buyers), encoding="ascii")
        self.weir = stage.weir()
        log.create_topic(stage.address(BROKER), "orders",
                         {"retention.ms": -1, "max.message.bytes": BATCH_BYTES})
        self.shop = stage.app("shop", stage.address(BROKER), stage.address(SHOP), self.items)
        stage.app("stock", stage.address(BROKER), stage.address(STOCK), self.items)
        self.todo: queue.PriorityQueue[Buyer] = queue.PriorityQueue()
        self.orders_ms: list[float] = []  # of each acknowledged order
        self.began = time.time()  # the clock of the waiting room

    def send(self, buyer: Buyer, method: str, path: str) -> Reply:
        reply = self.stage.request(FRONT, method, path,
                                   headers={"Cookie": buyer.cookie, "X-API-Key": buyer.key})
        buyer.cookie = reply.headers.get("set-cookie", buyer.cookie).partition(";")[0]
        return reply

    def advance(self, buyer: Buyer) -> None:
        """Sends a buyer's next request, and schedules the one after it."""
        reply = self.send(buyer, *(("PUT", "/order") if buyer.admitted else ("GET", "/sale")))
        if reply.status == 202:
            self.orders_ms.append(reply.ms)
            return
        if reply.status == 200:
            buyer.admitted = time.time()
        elif reply.status == 429 and not buyer.admitted:
            buyer.due = time.monotonic() + int(reply.headers["retry-after"])
        else:
            buyer.failures += 1
            if buyer.failures == ORDERS_PER_USER:
                raise CaseError(f"{buyer.name} keeps failing: {reply.status} {reply.body!r}")
        self.todo.put(buyer)

    def shop_until(self, orders: int, crash: bool = False) -> None:
        def client(index: int) -> None:
            with contextlib.suppress(queue.Empty):
                while len(self.orders_ms) < orders:
                    buyer = self.todo.get_nowait()
                    time.sleep(max(0, buyer.due - time.monotonic()))
                    self.advance(buyer)
            if crash:  # the other clients have requests in flight
                self.weir.process.popen.kill()

        self.stage.load(client, range(CLIENTS), CLIENTS)

    def room(self) -> dict[str, int]:
        return dict(self.weir.ctl("show", "waiting-rooms")["waiting_rooms"][0])

    def arrive(self) -> None:
        stage, greedy = self.stage, self.buyers[0]
        stage.step(f"The sale opens: {len(self.buyers)} buyers for {self.items} items")
        self.advance(greedy)
        statuses = collections.Counter(self.send(greedy, "PUT", "/order").status for _ in range(20))
        stage.check("one user cannot flood the shop",
                    statuses == {202: ORDERS_PER_USER, 429: 20 - ORDERS_PER_USER},
                    f"{statuses[202]} of 20 orders accepted",
                    "Rate limits. Weir passes five orders of a user, and the shop must respond to "
                    "each with 202.")
        self.todo.get()  # this buyer has ordered
        cpu_us, began = self.weir.cpu_us(), time.monotonic()
        for buyer in self.buyers[1:]:
            self.advance(buyer)
        room = self.room()
        stage.figure("arrival", f"{time.monotonic() - began:.1f} s, after which {room['waiting']} "
                                f"wait for up to {room['wait_s']} s")
        stage.figure("Weir's CPU per arrival",
                     f"{(self.weir.cpu_us() - cpu_us) / len(self.buyers):.0f} us")

    def crash(self) -> None:
        stage = self.stage
        stage.step("Failure: kill -9 of Weir, with its queue and its log, at half of the stock")
        self.shop_until(self.items // 2, crash=True)
        self.weir.kill()
        with ThreadPoolExecutor(1) as pool:
            repeat = pool.submit(stage.request, SHOP, "PUT", "/order", None,
                                 {"Remote-User": self.buyers[0].name})
            is_early = bool(wait([repeat], 0.2).done) and repeat.result().status == 202
            self.weir.start()
        stage.check("no order is acknowledged while the log is down", not is_early,
                    f"status {repeat.result().status} {'before' if is_early else 'after'} the "
                    "restart",
                    "Durability. produce() only queues a record in memory. Wait for its delivery "
                    "report.")
        waiting, cpu_us = self.room()["waiting"], self.shop.cpu_us()
        before = len(self.orders_ms)
        self.shop_until(len(self.buyers) - 1)
        stage.check("no buyer has to queue again", self.room()["queued"] == 0,
                    f"{waiting} waited at the restart, {self.room()['queued']} took a new place",
                    "The waiting room. A buyer's cookie holds the place, so it survives a "
                    "restart.")
        # Each buyer's turn comes after those of all earlier ones.
        early = [buyer for buyer in self.buyers
                 if buyer.admitted < self.began + (buyer.number - BURST) / RATE]
        seconds = max(buyer.admitted for buyer in self.buyers) - self.began
        stage.check("no buyer is admitted before their turn", not early,
                    f"{len(early)} early; {len(self.buyers)} admitted in {seconds:.1f} s",
                    "The waiting room's rate and burst in weir.yaml.")
        busiest = collections.Counter(int(buyer.admitted - self.began) for buyer in self.buyers)
        stage.figure("admissions in a second", f"median {percentile(busiest.values(), 50):.0f}, "
                                               f"maximum {max(busiest.values())}")
        stage.figure("requests that failed and were repeated",
                     str(sum(buyer.failures for buyer in self.buyers)))
        stage.figure("shop CPU per buyer",
                     f"{(self.shop.cpu_us() - cpu_us) / (len(self.buyers) - before):.0f} us")
        stage.figure("p99 of an order", f"{percentile(self.orders_ms, 99):.1f} ms")

    def refuse(self) -> None:
        stage = self.stage
        stage.step("Failure: the log refuses an order that is too large")
        status = stage.request(SHOP, "PUT", "/order", None,
                               {"Remote-User": "x" * 2 * BATCH_BYTES}).status
        stage.check("a refused order is not acknowledged", status == 503, f"status {status}",
                    "Delivery reports. A report can have an error, and then the log does not have "
                    "the order.")

    def logged_orders(self) -> list[str]:
        end: int = self.weir.ctl("topic", "show", "orders")["partitions"][0]["next_offset"]
        users: list[str] = []
        with contextlib.closing(log.reader(self.stage.address(BROKER), ["orders"])) as reader:
            def has_all() -> bool:
                users.extend(record.value().decode() for record in reader.consume(20000, 0.1)
                             if not record.error())
                return len(users) >= end

            self.stage.wait_until(has_all, "the end of the log")
        return users

    def item_of(self, buyer: Buyer) -> int | None:
        item: int | None = self.send(buyer, "GET", "/order").json().get("item")
        return item

    def is_decided(self, name: str) -> bool:
        return bool(self.stage.request(STOCK, "GET", "/order", None,
                                       {"Remote-User": name}).json()["state"] != "pending")

    def audit(self) -> None:
        stage = self.stage
        stage.step("Audit: every buyer asks for the result, and the log is read again")
        orders = self.logged_orders()
        users = list(dict.fromkeys(orders))
        stage.check("every acknowledged order is in the log",
                    set(users) == {buyer.name for buyer in self.buyers},
                    f"{len(orders)} orders of {len(users)} buyers",
                    "Durability. Each 202 needs a record in the log, whose value is the user's "
                    "name.")
        stage.eventually(lambda: all(map(self.is_decided, users[-1:])))
        pending = stage.load(self.is_decided, users, CLIENTS).count(False)
        stage.check("every buyer has a result", pending == 0, f"{pending} pending",
                    "The state machine. A buyer who comes too late needs a result too.")
        items = stage.load(self.item_of, self.buyers, CLIENTS)
        sold = {buyer.name: item for buyer, item in zip(self.buyers, items) if item}
        stage.check("no item is oversold", sorted(sold.values()) == list(range(1, self.items + 1)),
                    f"{len(set(sold.values()))} items to {len(sold)} buyers, "
                    f"{items.count(None)} told that it is sold out",
                    "Idempotence. A repeated order must change nothing, and each number from 1 to "
                    "the stock is sold once.")
        last = max((buyer.number for buyer in self.buyers if buyer.name in sold), default=-1)
        stage.check("the first buyers in the log get them", set(sold) == set(users[:self.items]),
                    f"the latest of them was arrival {last + 1}",
                    "Total order. Only the position in the log may decide who gets an item.")


def run(stage: Stage) -> None:
    sale = Sale(stage)
    sale.arrive()
    sale.crash()
    sale.refuse()
    sale.audit()
