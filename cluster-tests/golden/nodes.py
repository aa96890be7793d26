"""What the maker and the test share: nodes that any release can run, and clients of their virtual hosts."""

import asyncio
import contextlib
import http.client
import json
from pathlib import Path
from typing import Any

import pika
import rstream

from brokers import GUEST, Cluster
from harness import HOST, TIMEOUT_S, free_port, until
from sites import Site
from stream_clients import Stream

DATA = Path(__file__).with_name("data")
# The key of the sealed stores.
KEY = "k" * 32
# The virtual host that is busy when the nodes are killed. A backup is older, and lacks it.
LOAD = "load"
# A process runs one cluster at a time.
NODE_PORTS = {
    name: {kind: free_port() for kind in ("amqp", "http", "peer", "stream", "mqtt")} for name in ("n1", "n2", "n3")
}


class Nodes(Cluster):
    """Founders find each other at their configured addresses, so their data runs on any ports."""

    def __init__(self, folder: Path, size: int = 3) -> None:
        folder.mkdir(exist_ok=True)
        super().__init__(folder, size)
        self.runner = asyncio.Runner()
        (folder / "key").write_text(KEY)
        self.ports = {name: NODE_PORTS[name] for name in self.ports}

    def __enter__(self) -> Nodes:
        return self

    def __exit__(self, *_: object) -> None:
        self.kill()
        self.runner.close()

    def configure(self, name: str, settings: dict[str, Any], is_sealed: bool, release: int = 5) -> None:
        """Writes a node's configuration, without the settings that its release would refuse."""
        listen = {kind: f"{HOST}:{port}" for kind, port in self.ports[name].items()}
        values: dict[str, Any] = {f"listen.{kind}": listen[kind] for kind in ("amqp", "http", "peer")}
        values |= {"node.name": name, "node.data_dir": str(self.folder / name)}
        values |= {"cluster.shards": 2, "storage.memory_mb": 64}
        if release >= 2:
            values |= {"listen.stream": listen["stream"], "listen.prometheus": "off", "node.zone": f"zone-{name}"}
        if release >= 3:
            values |= {"listen.mqtt": listen["mqtt"], "mqtt.session_expiry_s_max": 2**32 - 1}
        if is_sealed:
            values["storage.key_file"] = str(self.folder / "key")
        lines = [f"{key} = {json.dumps(value)}" for key, value in (values | settings).items()]
        founders = [f'{{name = "{other}", peer = "{HOST}:{ports["peer"]}"}}' for other, ports in self.ports.items()]
        (self.folder / f"{name}.toml").write_text("\n".join([*lines, f"cluster.nodes = [{', '.join(founders)}]"]))

    def run(self, *names: str, binary: str | None = None) -> None:
        """Starts these nodes, and waits until all that are running are ready."""
        self.launch(*names, binary=binary)
        until(lambda: all(map(self.is_ready, self.processes)), f"the nodes in {self.folder}")

    def place(self, path: str) -> Any:
        """Returns the answer of a route that every release has below `/quorate/v1`."""
        with contextlib.closing(http.client.HTTPConnection(HOST, self.http, TIMEOUT_S)) as connection:
            connection.request("GET", f"/quorate/v1/{path}", headers=GUEST)
            return json.load(connection.getresponse())

    def port(self, kind: str) -> int:
        return self.ports[min(self.processes)][kind]


class Vhost(Site):
    """A virtual host that exists already."""

    def __init__(self, nodes: Nodes, name: str) -> None:
        self.broker = self.nodes = nodes
        self.name, self.local = name, f"amqp:///{name}"
        self.connections: list[Any] = []

    def lasting_channel(self) -> Any:
        """Returns a channel with confirms, whose connection stays open until its node is killed."""
        parameters = pika.ConnectionParameters(HOST, self.nodes.amqp, self.name, heartbeat=0)
        self.connections.append(pika.BlockingConnection(parameters))
        channel = self.connections[-1].channel()
        channel.confirm_delivery()
        return channel

    def stream(self, name: str) -> Stream:
        return Stream(self.nodes.port("stream"), self.name, name)

    def publish_as(self, publisher: str, stream: str, body: str) -> int:
        """Publishes over the stream protocol with the publisher's next id, and returns that."""

        async def run() -> int:
            async with rstream.Producer(**self.stream(stream).login) as producer:
                return int(await producer.send_wait(stream, encoded(body), publisher, timeout=60))

        return asyncio.run(run())

    async def join(self, stream: str, group: str) -> Any:
        """Joins a stream's group, and returns the consumer once it is the active one."""
        consumer, is_active = rstream.Consumer(**self.stream(stream).login), asyncio.Event()

        async def activate(*_: object) -> Any:
            return rstream.OffsetSpecification(rstream.OffsetType.FIRST, 0)

        await consumer.start()
        properties = {"single-active-consumer": "true", "name": group}
        await consumer.subscribe(
            stream, lambda *_: is_active.set(), properties=properties, consumer_update_listener=activate
        )
        await asyncio.wait_for(is_active.wait(), TIMEOUT_S)
        return consumer


def encoded(body: str) -> bytes:
    """Returns a message of the stream protocol that other protocols can read."""
    return bytes(rstream.AMQPMessage(body=body.encode()))
