"""A flash sale. The order of the records in one partition decides who gets an item.

    app.py shop BROKER ADDRESS ITEMS     appends orders to the log; it has no state
    app.py stock BROKER ADDRESS ITEMS    reads the log, and tells each buyer the result

No process counts down a shared number. Every reader of the log finds the same buyers for the same
items, so the stock can be restarted or run several times.
"""

import queue
import sys
import threading

from configs.cases import log
from configs.cases.service import Request, Response, serve

TOPIC = "orders"


def user_of(request: Request) -> str:
    """Weir has authenticated the buyer, and has removed any Remote-User that the client sent."""
    if not (user := request.headers["Remote-User"]):
        raise ValueError("the request has no user")
    return str(user)


class Shop:
    def __init__(self, broker: str, items: int) -> None:
        self.items, self.producer = items, log.producer(broker)
        self.producer.list_topics()  # or its first record waits a second
        threading.Thread(target=self.report_deliveries, daemon=True).start()

    def report_deliveries(self) -> None:
        while True:
            self.producer.poll(1)

    def order(self, user: str) -> Response:
        """Task: append the user's name to partition 0 of TOPIC.

        Return status 202 only once the order is durable, and 503 if the log reports an error.
        self.producer.produce(TOPIC, VALUE, partition=0, on_delivery=CALLBACK) returns at once.
        Another thread later calls CALLBACK(error, record), where `error` is None on success.
        Several threads run this function at a time.
        """
        delivery: queue.SimpleQueue[object] = queue.SimpleQueue()
        self.producer.produce(TOPIC, user, partition=0,
                              on_delivery=lambda error, _: delivery.put(error))
        if error := delivery.get():
            return Response(503, {"error": str(error)})
        return Response(202, {"state": "pending"})

    def handle(self, request: Request) -> Response:
        match request.method, request.path:
            case "GET", ["sale"]:
                return Response(200, {"items": self.items})
            case "PUT", ["order"]:
                return self.order(user_of(request))
        return Response(404)


class Stock:
    def __init__(self, broker: str, items: int) -> None:
        self.left = items
        self.results: dict[str, dict[str, object]] = {}
        self.reader = log.reader(broker, [TOPIC])
        threading.Thread(target=self.read_orders, daemon=True).start()

    def read_orders(self) -> None:
        while True:
            for record in self.reader.consume(500, 0.05):
                if not record.error():
                    self.decide(record.value().decode())

    def decide(self, user: str) -> None:
        """Task: set self.results[user] for the next order in the log.

        A result is {"state": "sold", "item": N} or {"state": "sold-out"}, and never changes. Items
        have the numbers from 1 to the initial self.left. The log can have several orders of a
        user, who gets at most one item.
        """
        if user in self.results:  # only a user's first order counts
            return
        if self.left > 0:
            self.results[user] = {"state": "sold", "item": self.left}
            self.left -= 1
        else:
            self.results[user] = {"state": "sold-out"}

    def handle(self, request: Request) -> Response:
        if (request.method, request.path) != ("GET", ["order"]):
            return Response(404)
        return Response(200, self.results.get(user_of(request), {"state": "pending"}))


if __name__ == "__main__":
    role, broker_address, address, count = sys.argv[1:]
    service: type[Shop] | type[Stock] = Shop if role == "shop" else Stock
    serve(address, service(broker_address, int(count)).handle)
