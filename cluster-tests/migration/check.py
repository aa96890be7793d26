"""Runs the shell blocks of the migration guide between a RabbitMQ and a Quorate, and counts the messages.

Both brokers must be running, RabbitMQ with the plugins that the guide names. Needs pika and curl.
The check works in a virtual host of its own, which it deletes afterwards.
"""

import argparse
import base64
import json
import re
import subprocess
import sys
import textwrap
import time
import urllib.request
import uuid
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pika

GUIDE = Path(__file__).parents[2] / "docs/how-to/migrate-from-rabbitmq.md"
MESSAGES = 100
ALL = list(range(MESSAGES))
# The length at which a destination is full.
ROOM = 10
# How often the full destination must have refused each message: more than the default delivery limit of 20.
REFUSALS = 30
TIMEOUT_S = 45
QUORUM = {"x-queue-type": "quorum"}
STREAM = {"x-queue-type": "stream"}
QUEUES: dict[str, dict[str, Any]] = {
    "full": QUORUM,
    "foreign": QUORUM,
    "to": QUORUM,
    "cc": {"x-queue-type": "classic"},
    "deleted": QUORUM,
    "limited": {**QUORUM, "x-delivery-limit": 5},
}


def wait(condition: Callable[[], bool]) -> bool:
    """Returns whether the condition became true in time."""
    deadline = time.monotonic() + TIMEOUT_S
    while not condition():
        if time.monotonic() > deadline:
            return False
        time.sleep(0.2)
    return True


class Broker:
    """A new virtual host on one broker."""

    def __init__(self, amqp: str, http: str, login: str, vhost: str) -> None:
        self.amqp, self.http, self.login, self.vhost = amqp, http, login, vhost
        self.user = login.split(":")[0]
        self.api("PUT", f"vhosts/{vhost}", {})
        self.api("PUT", f"permissions/{vhost}/{self.user}", dict.fromkeys(["configure", "write", "read"], ".*"))
        self.connection = pika.BlockingConnection(pika.URLParameters(f"amqp://{login}@{amqp}/{vhost}?heartbeat=0"))
        self.channel: Any = self.connection.channel()
        self.channel.confirm_delivery()
        for name, arguments in {**QUEUES, "stream": STREAM}.items():
            self.channel.queue_declare(name, durable=True, arguments=arguments)

    def api(self, method: str, path: str, body: object = None) -> Any:
        headers = {
            "Authorization": "Basic " + base64.b64encode(self.login.encode()).decode(),
            "Content-Type": "application/json",
        }
        data = None if body is None else json.dumps(body).encode()
        request = urllib.request.Request(f"http://{self.http}/api/{path}", data, headers, method=method)
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=TIMEOUT_S) as response:
            return json.loads(response.read() or "null")

    def publish(self, queue: str, numbers: list[int], **properties: Any) -> None:
        for number in numbers:
            self.channel.basic_publish("", queue, str(number), pika.BasicProperties(delivery_mode=2, **properties))

    def depth(self, queue: str) -> int:
        return int(self.channel.queue_declare(queue, passive=True).method.message_count)

    def redeliveries(self, queue: str) -> int:
        return int(self.api("GET", f"queues/{self.vhost}/{queue}").get("message_stats", {}).get("redeliver", 0))

    def consume(self, queue: str, expected: int) -> list[tuple[int, Any]]:
        """Returns numbers and properties. Goes on for a second after the expected count, to see duplicates."""
        channel: Any = self.connection.channel()
        channel.basic_qos(prefetch_count=MESSAGES)
        arguments = {"x-stream-offset": "first"} if queue == "stream" else None
        received: list[tuple[int, Any]] = []
        deadline = time.monotonic() + TIMEOUT_S
        for method, properties, body in channel.consume(queue, arguments=arguments, inactivity_timeout=1):
            if method is not None:
                received.append((int(body), properties))
                channel.basic_ack(method.delivery_tag)
            elif len(received) >= expected:
                break
            if time.monotonic() > deadline:
                break
        channel.close()
        return received

    def close(self) -> None:
        self.api("DELETE", f"vhosts/{self.vhost}")


@dataclass
class Recipe:
    """The guide's shell blocks, with its variables set for this run."""

    variables: str
    prepare: str
    move_queues: str
    copy_streams: str
    watch: str
    clean_up: str
    swap: str

    @staticmethod
    def read(guide: Path, rabbitmq: Broker, quorate: Broker) -> "Recipe":
        blocks = re.findall(r"^ *```sh\n(.*?)^ *```", guide.read_text(), re.DOTALL | re.MULTILINE)
        recipe = Recipe(*map(textwrap.dedent, blocks))
        examples = {
            "admin:s3cret@10.0.1.1:15672": f"{rabbitmq.login}@{rabbitmq.http}",
            "admin:s3cret@10.0.0.1:15672": f"{quorate.login}@{quorate.http}",
            "10.0.1.1:5672": rabbitmq.amqp,
            "10.0.0.1:5672": quorate.amqp,
            "shop": rabbitmq.vhost,
            "mover": rabbitmq.vhost,
            "m0ve": uuid.uuid4().hex,
            "invoices audit": " ".join(QUEUES),
            "events": "stream",
        }
        for example, value in examples.items():
            if example not in recipe.variables:
                sys.exit(f"{guide} no longer has the example value {example}: update this check")
            recipe.variables = recipe.variables.replace(example, value)
        return recipe

    def run(self, *blocks: str) -> str:
        script = "".join([self.variables, *blocks])
        done = subprocess.run(["sh", "-c", script], capture_output=True, text=True, timeout=TIMEOUT_S, check=False)
        return done.stdout + done.stderr


def move(recipe: Recipe, source: Broker, destination: Broker, rabbitmq: Broker) -> bool:
    """Moves every case in one direction, and returns whether all of them held."""
    results: list[bool] = []

    def report(case: str, received: list[tuple[int, Any]], holds: bool = True) -> None:
        numbers = sorted(number for number, _ in received)
        different = len(set(numbers))
        results.append(holds and numbers == ALL)
        verdict = "ok" if results[-1] else "not ok"
        print(f"{verdict} - {case}: {different} of {MESSAGES}, {len(numbers) - different} duplicates", flush=True)

    # A classic queue, because RabbitMQ's quorum queues accept a burst beyond their length limit.
    full = {"x-queue-type": "classic", "x-max-length": ROOM, "x-overflow": "reject-publish"}
    destination.channel.queue_delete("full")
    destination.channel.queue_declare("full", durable=True, arguments=full)
    source.publish("foreign", ALL[:1], user_id=source.user)
    source.publish("foreign", ALL[1:])
    source.publish("to", ALL, headers={"CC": ["cc"]})
    for queue in "full", "limited", "stream":
        source.publish(queue, ALL)

    # Each run is a new shell, which needs the functions of the first step. That step can be repeated.
    start = [recipe.prepare] if source is rabbitmq else [recipe.swap, recipe.prepare]
    output = recipe.run(*start, recipe.move_queues, recipe.copy_streams)
    print(textwrap.indent(output, "# "), end="")
    destination.channel.queue_delete("deleted")
    source.publish("deleted", ALL)

    was_refused = wait(lambda: source.redeliveries("full") >= REFUSALS * MESSAGES)
    print(f"# the full destination caused {source.redeliveries('full')} redeliveries")
    report("full destination", destination.consume("full", MESSAGES), was_refused)
    received = destination.consume("foreign", MESSAGES)
    report("foreign user_id first", received, bool(received) and received[0][1].user_id == source.user)
    report("CC, first queue", destination.consume("to", MESSAGES))
    report("CC, second queue", destination.consume("cc", MESSAGES))
    report("stream", destination.consume("stream", MESSAGES))
    report("deleted destination, in move.unrouted", destination.consume("move.unrouted", MESSAGES))
    report("own delivery limit, left in the source", source.consume("limited", MESSAGES), "skipped limited" in output)

    recipe.run(*start, recipe.watch, recipe.clean_up)
    vhost = source.vhost
    left = rabbitmq.api("GET", f"parameters/shovel/{vhost}") + source.api("GET", f"operator-policies/{vhost}")
    for path in f"exchanges/{vhost}", f"queues/{vhost}", "users":
        left += [item for item in destination.api("GET", path) if item["name"].startswith(("move", vhost))]
    waiting = sum(source.depth(queue) for queue in QUEUES)
    results.append(not left and not waiting)
    print(f"{'ok' if results[-1] else 'not ok'} - clean-up: {len(left)} objects and {waiting} messages left")
    return all(results)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rabbitmq", nargs=2, metavar=("AMQP", "HTTP"), required=True, help="each as host:port")
    parser.add_argument("--quorate", nargs=2, metavar=("AMQP", "HTTP"), required=True, help="each as host:port")
    parser.add_argument("--login", default="guest:guest", help="an administrator of both, as user:password")
    parser.add_argument("--guide", type=Path, default=GUIDE)
    arguments = parser.parse_args()
    holds = True
    for title, is_rollback in ("RabbitMQ to Quorate", False), ("Quorate to RabbitMQ", True):
        print(f"# {title}", flush=True)
        vhost = f"migration-{uuid.uuid4().hex[:8]}"
        rabbitmq = Broker(arguments.rabbitmq[0], arguments.rabbitmq[1], arguments.login, vhost)
        quorate = Broker(arguments.quorate[0], arguments.quorate[1], arguments.login, vhost)
        source, destination = (quorate, rabbitmq) if is_rollback else (rabbitmq, quorate)
        try:
            holds &= move(Recipe.read(arguments.guide, rabbitmq, quorate), source, destination, rabbitmq)
        finally:
            rabbitmq.close()
            quorate.close()
    return 0 if holds else 1


if __name__ == "__main__":
    sys.exit(main())
