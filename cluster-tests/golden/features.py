"""Fills a virtual host with all that a data format has, and notes in a ledger what clients must find there.

The ledger has a record for each queue:

ready         the confirmed messages in their order: each a body, or a body with fields that it must have
acknowledged  bodies that must not return
maybe         bodies whose publish or acknowledgement had no answer
delayed       bodies that are due in centuries
until         the time at which the record ends, since no TTL or retry can be longer than ten years
bind          an exchange: the ready messages arrive once the queue is bound to it with the key `probe`
is_paused     whether deliveries are paused
heads         the bodies that as many channels get at once from a queue with message groups
offsets       of a stream: its stored offsets
compressed    of a stream: messages that only the stream protocol unpacks
group         of a stream: a group with a single active consumer, whose member is gone
publishers    of a stream: the last publishing id of each

Its `probes` are messages to publish later, each with the queues that must get it.
"""

import itertools
import time
from collections.abc import Iterable
from typing import Any

import pika
import proton
import proton.utils
import rstream

from brokers import Broker
from device import Device, text
from harness import HOST, TIMEOUT_S, until
from nodes import Nodes, Vhost, encoded
from sites import ALL_RIGHTS, dashed

TEN_YEARS_MS = 315_360_000_000
YEAR_2300_MS = 10_413_792_000_000
# Ends while the nodes are down, or in a later stage of a long history.
SOON_MS = 60_000
PROPERTIES = {"content_type": "text/plain", "content_encoding": "utf-8", "correlation_id": "c", "reply_to": "r"}
PROPERTIES |= {"message_id": "m", "type": "t", "user_id": "guest", "app_id": "a"}


def numbered(prefix: str, count: int) -> list[str]:
    return [f"{prefix} {number}" for number in range(count)]


class Filler(Vhost):
    """Creates a virtual host, and keeps its ledger."""

    def __init__(self, nodes: Nodes, name: str, data_format: int) -> None:
        super().__init__(nodes, name)
        self.format = data_format
        self.queues: dict[str, dict[str, Any]] = {}
        self.ledger: dict[str, Any] = {"queues": self.queues, "probes": []}
        nodes.api("PUT", f"vhosts/{name}", {"description": f"filled at data format {data_format}", "tags": "golden"})
        self.put("permissions", "guest", ALL_RIGHTS)
        self.own = self.lasting_channel()

    def put(self, kind: str, name: str, body: object) -> None:
        self.nodes.api("PUT", f"{kind}/{self.name}/{name}", body)

    def declare(self, name: str, group: int = 0, **arguments: Any) -> dict[str, Any]:
        """Declares a queue in this Raft group, or else in each in turn. Returns its record."""
        path, group = f"queues/{self.name}/{name}", group or len(self.queues) % 2 + 1
        # A queue goes to a group that the declaring node leads.
        declarer = Broker(self.nodes.ports[f"n{group}"]["http"], 0)
        for _ in range(20):
            declarer.api("PUT", path, {"durable": True, "arguments": dashed(arguments, "x-")})
            if until(lambda: self.nodes.place(path).get("group"), path) == group:
                return self.queues.setdefault(name, {"ready": []})
            declarer.api("DELETE", path)
            until(lambda: "group" not in self.nodes.place(path), path)
            for led in 1, 2:
                self.nodes.request("PUT", f"cluster/groups/{led}/leader", {"node": f"n{led}"})
        raise AssertionError(f"no node declares {name} in group {group}")

    def publish(self, key: str, bodies: Iterable[str], exchange: str = "", size: int = 0, **properties: Any) -> None:
        for body in bodies:
            self.own.basic_publish(exchange, key, body.ljust(size), pika.BasicProperties(delivery_mode=2, **properties))

    def expect(self, queue: str, bodies: Iterable[str], **fields: Any) -> None:
        self.queues[queue]["ready"] += [{"body": body, **fields} if fields else body for body in bodies]

    def store(self, queue: str, bodies: list[str], **properties: Any) -> None:
        self.publish(queue, bodies, **properties)
        self.expect(queue, bodies, **properties.pop("headers", {}), **properties)

    def probe(self, exchange: str, key: str, queues: list[str], **headers: Any) -> None:
        self.ledger["probes"].append({"exchange": exchange, "key": key, "headers": headers, "queues": queues})

    def tag(self, queue: str) -> int:
        """Takes the next message, and returns its delivery tag."""
        return int(until(lambda: self.own.basic_get(queue)[0], queue).delivery_tag)

    def fill(self) -> None:
        stages = [[self.definitions, self.routes, self.backlogs, self.dead_letters, self.delays], [self.streams]]
        stages += [[self.devices, self.links_and_moves], [self.keys_and_groups], [self.corrections]]
        for stage in itertools.chain(*stages[: self.format]):
            stage()

    def definitions(self) -> None:
        user = self.name
        self.nodes.api("PUT", f"users/{user}", {"password": f"{user} password", "tags": "management"})
        self.ledger["login"] = f"{user}:{user} password"
        self.put("permissions", user, {"configure": "^own", "write": "^topic$", "read": ".*"})
        self.put("topic-permissions", user, {"exchange": "topic", "write": "^a", "read": "^{username}"})
        self.put("vhost-limits", "max-queues", {"value": 500})
        self.nodes.api("PUT", f"user-limits/{user}/max-connections", {"value": 7})
        self.nodes.api("PUT", f"global-parameters/{user}", {"value": {"list": [1, "two"]}})
        pattern = "^limited" if self.format == 1 else "^(?!un)limited"
        self.put("policies", "limit", {"pattern": pattern, "priority": 3, "definition": {"max-length": 5}})
        self.put("operator-policies", "cap", {"pattern": "^limited", "definition": {"max-length": 3}})
        self.declare("limited")
        self.publish("limited", numbered("limited", 8))
        self.expect("limited", numbered("limited", 8)[5:])

    def routes(self) -> None:
        self.own.exchange_declare("unrouted", "fanout", durable=True, internal=True)
        self.declare("unrouted")
        self.own.queue_bind("unrouted", "unrouted")
        keys = {"direct": "a.b", "topic": "*.b.#", "fanout": "", "headers": "", "x-consistent-hash": "1"}
        for kind, key in keys.items():
            self.own.exchange_declare(kind, kind, durable=True, arguments={"alternate-exchange": "unrouted"})
            self.declare(kind)
            self.own.queue_bind(kind, kind, key, {"x-match": "all", "colour": "red"} if kind == "headers" else None)
        self.own.exchange_bind("topic", "fanout")
        for kind in keys:
            queues = [kind, "topic"] if kind == "fanout" else [kind]
            self.publish("a.b", [kind], kind, headers={"colour": "red"})
            for queue in queues:
                self.expect(queue, [kind], exchange=kind, routing_key="a.b")
            self.probe(kind, "a.b", queues, colour="red")
        self.own.queue_bind("direct", "direct", "unbound")
        self.own.queue_unbind("direct", "direct", "unbound")
        self.probe("direct", "unbound", ["unrouted"])
        self.own.exchange_declare("history", "x-recent-history", durable=True, arguments={"x-recent-history-length": 2})
        self.publish("", numbered("history", 3), "history")
        self.declare("history").update(bind="history", ready=numbered("history", 3)[1:])

    def backlogs(self) -> None:
        self.declare("bodies", queue_type="classic")
        self.store("bodies", ["properties"], timestamp=1_700_000_000, headers={"table": {"a": [1, True]}}, **PROPERTIES)
        self.store("bodies", ["large"], size=20_000)
        self.store("bodies", [""])
        self.publish("bodies", ["sender"])
        sender = {"x-sender": "guest"} if self.format > 1 else {"x-sender-auth": "unknown"}
        self.expect("bodies", ["sender"], redelivered=False, **sender)

        # One batch, of which a part is acknowledged, a part is held at the kill, and a part was never delivered.
        record, bodies = self.declare("held", queue_type="quorum"), [str(number) for number in range(12)]
        self.send("held", range(12))
        for tag in [self.tag("held") for _ in range(8)][::2]:
            self.own.basic_ack(tag)
        record["acknowledged"] = bodies[:8:2]
        self.expect("held", bodies[1:8:2], redelivered=True)
        self.expect("held", bodies[8:], redelivered=False)

        self.declare("single", single_active_consumer=True)
        self.publish("single", numbered("single", 4))
        for consumer in self.lasting_channel(), self.lasting_channel():
            consumer.basic_qos(prefetch_count=2)
            consumer.basic_consume("single", lambda *_: None)
        self.expect("single", numbered("single", 4))

        self.declare("failed", queue_type="quorum", delivery_limit=10)
        self.publish("failed", ["twice"])
        for _ in range(2):
            self.own.basic_reject(self.tag("failed"))
        self.expect("failed", ["twice"], **{"x-delivery-count": 2})

        self.declare("priorities", max_priority=9)
        for number, priority in enumerate([1, 9, 5, 1, 9, 5]):
            self.store("priorities", [f"priority {number}"], priority=priority)
        self.queues["priorities"]["ready"].sort(key=lambda message: -message["priority"])

        for queue, remove in ("purged", self.own.queue_purge), ("deleted", self.own.queue_delete):
            self.declare(queue)
            self.publish(queue, numbered("removed", 3))
            remove(queue)
        self.declare("deleted")
        for queue in "purged", "deleted":
            self.store(queue, ["afterwards"])
        self.own.queue_declare("exclusive", exclusive=True)

    def dead_letters(self) -> None:
        reasons: dict[str, dict[str, Any]] = {"rejected": {}, "maxlen": {"max_length": 0}, "expired": {}}
        reasons["delivery_limit"] = {"queue_type": "quorum", "delivery_limit": 0}
        for reason, arguments in reasons.items():
            self.declare(f"dead.{reason}")
            self.declare(reason, dead_letter_exchange="", dead_letter_routing_key=f"dead.{reason}", **arguments)
            self.publish(reason, [reason], expiration=str(SOON_MS))
            self.expect(f"dead.{reason}", [reason], **{"x-first-death-reason": reason, "x-first-death-queue": reason})
        self.own.basic_reject(self.tag("rejected"), requeue=False)
        self.own.basic_reject(self.tag("delivery_limit"))

        self.own.exchange_declare("unbound", "direct", durable=True)
        route = {"dead_letter_exchange": "unbound", "dead_letter_routing_key": "probe", "overflow": "reject-publish"}
        self.declare("waiting", 1, queue_type="quorum", dead_letter_strategy="at-least-once", **route)
        self.publish("waiting", ["letter"])
        self.own.basic_reject(self.tag("waiting"), requeue=False)
        self.declare("dead.waiting").update(bind="unbound", ready=["letter"])

    def delays(self) -> None:
        never = {"x-opt-delivery-time": YEAR_2300_MS}
        self.declare("delayed")["delayed"] = numbered("delayed", 3)
        self.publish("delayed", numbered("delayed", 3), headers=never)
        # Before format 5 a purge leaves delayed messages, so a replay by later rules would lose these.
        self.declare("delayed.purged")["delayed"] = numbered("purged", 5) if self.format < 5 else []
        self.publish("delayed.purged", numbered("purged", 5), headers=never)
        self.own.queue_purge("delayed.purged")

        self.own.exchange_declare("later", "x-delayed-message", durable=True, arguments={"x-delayed-type": "direct"})
        self.declare("due")["ready"] = ["due"]
        self.own.queue_bind("due", "later", "due")
        self.publish("due", ["due"], "later", headers={"x-delay": SOON_MS})

        end = int(time.time()) + TEN_YEARS_MS // 1000 - 86_400
        self.declare("ttl", message_ttl=TEN_YEARS_MS)["until"] = end
        self.store("ttl", ["of the queue"])
        self.store("ttl", ["of its own"], expiration=str(TEN_YEARS_MS - 1))
        retry = self.declare("retry", delayed_retry_type="failed", delayed_retry_min=TEN_YEARS_MS)
        retry.update(until=end, delayed=["retry"])
        self.publish("retry", ["retry"])
        self.own.basic_reject(self.tag("retry"))

    def streams(self) -> None:
        record, stream = self.declare("events", queue_type="stream", max_age="500Y"), self.stream("events")
        self.publish("events", numbered("amqp", 3), headers={"x-stream-filter-value": "red"})
        stream.publish([encoded(body) for body in numbered("batch", 3)], filter_value="blue")
        stream.publish([encoded(body) for body in numbered("gzip", 3)], rstream.CompressionType.Gzip)
        ids = [self.publish_as("writer", "events", body) for body in numbered("named", 3)]
        bodies = [body for prefix in ("amqp", "batch", "gzip", "named") for body in numbered(prefix, 3)]
        record["ready"] = [{"body": body, "x-stream-offset": offset} for offset, body in enumerate(bodies)]
        record["compressed"] = [record["ready"].pop(6) for _ in range(3)]
        record.update(offsets={"reader": 7, "other reader": 0}, publishers={"writer": ids[-1]})
        for name, offset in record["offsets"].items():
            stream.store_offset(name, offset)
        until(lambda: {name: stream.stored_offset(name) for name in record["offsets"]} == record["offsets"])
        record["group"] = "workers"
        # The member stays until its node is killed.
        self.connections.append(self.nodes.runner.run(self.join("events", "workers")))

        # Each message fills a segment. The limit leaves room for two, and for the probes.
        limits = {"max_length_bytes": 25_000, "stream_max_segment_size_bytes": 5_000}
        self.declare("trimmed", queue_type="stream", **limits)["offsets"] = {}
        self.publish("trimmed", numbered("segment", 5), size=10_000)
        for offset in 3, 4:
            self.expect("trimmed", [f"segment {offset}"], **{"x-stream-offset": offset})
        self.nodes.api("POST", "quorate/keys")

    def devices(self) -> None:
        """A session is in the middle of a delivery at QoS 2, with more messages waiting. Another client has a will."""
        reader, writer = (Device(self, self.nodes.port("mqtt"), name) for name in ("reader", "writer"))
        reader.subscribe("news")
        writer.publish("news", 0)
        assert reader.take_without_completing("news") == 0
        reader.close()
        for number in 1, 2, 3:
            writer.publish("news", number)
        for topic, body in ("kept/a", "old"), ("kept/a", "new"), ("kept/b", "b"), ("kept/c", "c"), ("kept/c", ""):
            writer.send(0x33, text(topic) + b"\0\x02" + body.encode())
            writer.expect(0x40)
        self.ledger["mqtt"] = {"waiting": ["1", "2", "3"], "retained": {"kept/a": "new", "kept/b": "b"}}

        self.declare("devices")["ready"] = ["7", "will"]
        self.own.queue_bind("devices", "amq.topic", "devices")
        writer.publish("devices", 7)
        writer.subscribe("$share/group/shared")
        writer.close()
        dying = Device(self, self.nodes.port("mqtt"), "dying", will=("devices", "will"))
        self.connections.append(dying)

    def links_and_moves(self) -> None:
        self.declare("shovel.in")
        self.declare("shovel.out")["ready"] = numbered("shovelled", 3)
        self.define("shovel", src_uri=self.local, src_queue="shovel.in", dest_uri=self.local, dest_queue="shovel.out")
        self.define("federation-upstream", uri=self.local)
        self.publish("shovel.in", numbered("shovelled", 3))
        until(lambda: self.depth("shovel.out") == 3, "the shovel")
        self.probe("", "shovel.in", ["shovel.out"])

        self.declare("moved", 1)
        self.queue("five", quorum_initial_group_size=5)
        self.queues["five"] = {"ready": []}
        self.store("five", ["five"])
        self.store("moved", numbered("before", 3))
        self.nodes.api("POST", f"queues/{self.name}/moved/move", {"group": 2})
        until(lambda: self.nodes.api("GET", f"queues/{self.name}/moved")["group"] == 2, "the move")
        self.store("moved", numbered("after", 3))
        self.probe("", "moved", ["moved"])
        self.declare("emptied", 1)
        self.publish("emptied", ["passed on"])
        self.nodes.api("POST", f"quorate/queues/{self.name}/emptied/move", {"to": "moved"})
        self.expect("moved", ["passed on"])

        address = f"amqp://guest:guest@{HOST}:{self.nodes.amqp}"
        client = proton.utils.BlockingConnection(address, TIMEOUT_S, virtual_host=f"vhost:{self.name}")
        message = proton.Message(b"AMQP 1.0", inferred=True, durable=True, properties={"colour": "red"})
        client.create_sender("/queues/bodies").send(message)
        client.close()
        self.expect("bodies", ["AMQP 1.0"], colour="red")

    def keys_and_groups(self) -> None:
        self.declare("unique", message_deduplication=True, cache_size=100)["acknowledged"] = ["consumed"]
        for body in "consumed", "kept", "kept":
            self.publish("unique", [body], headers={"x-deduplication-header": body})
        self.own.basic_ack(self.tag("unique"))
        self.expect("unique", ["kept"])
        for key, queues in ("consumed", []), ("kept", []), ("new", ["unique"]):
            self.probe("", "unique", queues, **{"x-deduplication-header": key})

        for kind in "ordered", "fair":
            self.declare(kind, message_groups=kind, group_key="header:group")["heads"] = ["a 0", "b 0"]
            for group in "ab":
                self.store(kind, numbered(group, 3), headers={"group": group})

        self.declare("selected")["acknowledged"] = ["red", "grey"]
        for colour in "blue", "red", "grey", "green":
            self.publish("selected", [colour], headers={"colour": colour})
        selecting = self.lasting_channel()
        method, _, _ = next(selecting.consume("selected", arguments={"x-selector": "colour = 'red'"}))
        selecting.basic_ack(method.delivery_tag)
        self.nodes.api("POST", f"quorate/queues/{self.name}/selected/messages/delete", {"selector": "colour = 'grey'"})
        self.expect("selected", ["blue", "green"])

        self.declare("paused", queue_type="classic")["is_paused"] = True
        self.store("paused", ["paused"])
        self.put("queues", "paused/type", {"type": "quorum"})
        self.put("queues", "paused/pause", None)
        self.put("vhost-limits", "max-stored-bytes", {"value": 10**9})
        self.put("vhost-limits", "max-bindings", {"value": 1000})

    def corrections(self) -> None:
        self.put("policies", "classic", {"pattern": "^classic$", "definition": {"rabbitmq-classic": True}})
        for queue, priorities in ("classic", [1, 9]), ("ranked", [0, None]):
            self.declare(queue, queue_type="classic")
            for priority in priorities:
                self.store(queue, [f"priority {priority}"], priority=priority)
        self.declare("forgotten", message_deduplication=True, cache_size=100)
        self.store("forgotten", ["first"], headers={"x-deduplication-header": "key"})
        self.nodes.api("DELETE", f"quorate/queues/{self.name}/forgotten/keys")
        self.probe("", "forgotten", ["forgotten"], **{"x-deduplication-header": "key"})
