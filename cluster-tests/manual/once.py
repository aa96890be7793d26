"""Runs the programs of "Process each message once" through the kill of `failover.py`, and counts their invoices.

The node fails while the workers commit. Afterwards every order is sent again, as by a sender that has crashed.
"""

import base64
import json
import time
from collections import Counter
from functools import partial

import blocks
from failover import SURVIVOR_API, Program
from pages import ONCE
from report import TIMEOUT_S, Failure, check, run

FIRST, LAST = "first", "last"
ORDERS = [str(number) for number in range(100)]
# Shorter than a commit, so that the node fails with most orders still to come.
BUSY_POLL_S = 0.001


class Shop:
    """The sender and the worker of one language, on their own queues."""

    def __init__(self, command: list[str], name: str) -> None:
        self.name = name
        self.sender, self.worker = Program(command, "send", name), Program(command, "work", name)

    def process(self, order: str) -> None:
        self.sender.enter(order)
        self.sender.wait_until(lambda: f"confirmed {order}" in self.sender.lines(), f"send the {order} order")
        self.worker.wait_until(lambda: f"committed {order}" in self.worker.lines(), f"commit the {order} order")

    def send_orders(self) -> None:
        self.sender.enter("\n".join(ORDERS))

    def is_busy(self) -> bool:
        return len(self.worker.lines()) > 1

    def check_invoices(self) -> None:
        self.send_orders()
        self.process(LAST)
        # A transaction that the killed node had prepared may end after later ones.
        self.worker.wait_until(self.has_no_orders, "empty its queue")
        expected = Counter([FIRST, *ORDERS, LAST])
        found: Counter[str] = Counter()

        def has_all() -> bool:
            found.update(self.take_invoices())
            return found >= expected

        self.worker.wait_until(has_all, "write every invoice")
        if repeated := found - expected:
            raise Failure(f"{repeated.total()} invoices are repeated, such as that of {next(iter(repeated))!r}")

    def has_no_orders(self) -> bool:
        queue = json.loads(run(["curl", "-su", "guest:guest", f"{SURVIVOR_API}/queues/%2F/{self.name}.orders"]))
        return bool(queue.get("messages") == 0)

    def take_invoices(self) -> list[str]:
        """Consumes the waiting invoices, and returns their orders."""
        request = json.dumps({"count": 3 * len(ORDERS), "ackmode": "ack_requeue_false", "encoding": "base64"})
        url = f"{SURVIVOR_API}/queues/%2F/{self.name}.invoices/get"
        messages = json.loads(run(["curl", "-su", "guest:guest", url, "-d", request]))
        # The API returns a JMS text behind its AMQP 1.0 type and length.
        return [base64.b64decode(message["payload"]).partition(b"invoice ")[2].decode() for message in messages]


class Shops:
    """The shops of all languages, by title. Their programs end with the sandbox."""

    def __init__(self, commands: dict[str, list[str]]) -> None:
        for block in blocks.read(ONCE):
            if block.is_shell:
                run(["sh", "-ec", block.text])
        self.count = len(commands)
        self.shops: dict[str, Shop] = {}
        for number, (title, command) in enumerate(commands.items()):
            shop = Shop(command, f"shop{number}")
            if check(f"{title} starts", partial(shop.process, FIRST)):
                self.shops[title] = shop

    def load(self) -> None:
        """Returns while all workers are committing."""
        for shop in self.shops.values():
            shop.send_orders()
        deadline = time.monotonic() + TIMEOUT_S
        while not all(shop.is_busy() for shop in self.shops.values()):
            if time.monotonic() > deadline:
                raise Failure(f"a worker of docs/{ONCE} has stopped before the kill")
            time.sleep(BUSY_POLL_S)

    def check(self) -> bool:
        results = [check(title, shop.check_invoices) for title, shop in self.shops.items()]
        return sum(results) == self.count
