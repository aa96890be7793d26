"""rstream, RabbitMQ's stream client for Python, beside pika on the same stream."""

import asyncio
from typing import Any
from urllib.parse import quote

import rstream
from pika import BasicProperties
from support.cluster import DEADLINE_S, Cluster, take, until, web


def test_each_protocol_reads_what_the_other_has_published(cluster, vhost):
    def client(kind, node):
        return kind("127.0.0.1", cluster.ports[node]["stream"], vhost=vhost, username="guest", password="guest")

    async def work():
        got = asyncio.Queue()
        async with client(rstream.Producer, 1) as producer, client(rstream.Consumer, 2) as consumer:
            await producer.create_stream("s")
            channel.basic_publish("", "s", b"pika", BasicProperties(message_id="m", headers={"n": 1, "x-a": "b"}))
            properties = rstream.Properties(correlation_id="c", user_id=b"conductor")
            message = rstream.AMQPMessage(body=b"rstream", properties=properties, application_properties={"n": 2})
            await producer.send_wait("s", message)
            await producer.send_sub_entry("s", [message] * 2, rstream.CompressionType.Gzip)
            await consumer.subscribe("s", lambda one, _: got.put_nowait(one), decoder=rstream.amqp_decoder)
            await consumer.store_offset("s", "app", 3)
            assert await consumer.query_offset("s", "app") == 3
            return [await got.get() for _ in range(4)]

    channel = cluster.channel(vhost)
    first, *others = asyncio.run(asyncio.wait_for(work(), DEADLINE_S))
    assert (first.body, first.properties.message_id, first.application_properties) == (b"pika", b"m", {b"n": 1})
    assert first.message_annotations == {b"x-a": b"b", b"x-exchange": b"", b"x-routing-key": b"s"}
    assert [message.body for message in others] == [b"rstream"] * 3
    channel.basic_qos(prefetch_count=1)
    [(method, properties, body)] = take(channel, "s", 1, {"x-stream-offset": 1})
    assert (method.routing_key, body, properties.headers) == ("s", b"rstream", {"n": 2, "x-stream-offset": 1})
    assert (properties.correlation_id, properties.user_id) == ("c", None)


def test_operators_see_publishers_consumers_and_offsets_on_all_nodes(cluster: Cluster, vhost: str) -> None:
    def client(kind: Any, node: int) -> Any:
        return kind("127.0.0.1", cluster.ports[node]["stream"], vhost=vhost, username="guest", password="guest")

    def listed(kind: str, *fields: str) -> list[tuple[Any, ...]]:
        items = cluster.api("GET", f"stream/{kind}/{vhost}/s")
        return sorted((tuple(item.get(field) for field in fields) for item in items), key=str)

    def look() -> None:
        until(lambda: listed("publishers", "reference", "published", "confirmed") == [("app", 5, 5)])
        states = [("single_active", 4, 0), ("waiting", None, None)]
        until(lambda: listed("consumers", "activity_status", "offset", "offset_lag") == states)
        until(lambda: [one.get("offset_lag") for one in cluster.api("GET", f"consumers/{vhost}")] == [3])
        shown = cluster.ctl("streams", "consumers", "--vhost", vhost, "--format", "tabs").stdout
        assert "\tAMQP 0-9-1\tup\t1\t3\t" in shown and "\tgroup\tstream\tsingle_active\t4\t0\t" in shown, shown
        page = web.get(f"{cluster.address()}/metrics/per-object", auth=("guest", "guest")).text
        assert f'rabbitmq_stream_consumer_max_offset_lag{{vhost="{vhost}",queue="s"}} 3\n' in page
        assert 'consumer="slow",name=""} 3\n' in page

        for path in ("publishers", "consumers", "connections"):
            assert cluster.api("GET", f"stream/{path}/{vhost}", auth=("intruder", "intruder")) == []
        name = quote(cluster.api("GET", f"stream/publishers/{vhost}")[0]["connection_details"]["name"], safe="")
        assert len(cluster.api("GET", f"stream/connections/{vhost}/{name}/publishers")) == 1
        for method in ("GET", "DELETE"):
            answer = cluster.request(method, f"stream/connections/{vhost}/{name}", auth=("intruder", "intruder"))
            assert answer.status_code == 404
        assert {one["protocol"] for one in cluster.api("GET", f"stream/connections/{vhost}")} == {"stream"}

    async def from_first(_is_active: bool, _context: Any) -> Any:
        return rstream.OffsetSpecification(rstream.OffsetType.FIRST, 0)

    async def work() -> None:
        producer, consumer, other = (
            client(rstream.Producer, 1),
            client(rstream.Consumer, 2),
            client(rstream.Consumer, 0),
        )
        async with producer, consumer, other:
            await producer.create_stream("s")
            for number in range(1, 6):
                await producer.send_wait("s", rstream.RawMessage(b"\0Su\xa0\0", number), publisher_name="app")
            for member in (consumer, other):
                group = {"single-active-consumer": "true", "name": "group"}
                await member.subscribe("s", lambda *_: None, properties=group, consumer_update_listener=from_first)
            await consumer.store_offset("s", "reader", 2)
            assert await consumer.query_offset("s", "reader") == 2
            channel.basic_qos(prefetch_count=2)
            channel.basic_consume("s", lambda *_: None, consumer_tag="slow", arguments={"x-stream-offset": "first"})
            await asyncio.to_thread(look)

            assert cluster.api("GET", f"stream/{vhost}/s/tracking") == {"offsets": {"reader": 2}, "writers": {"app": 5}}
            assert cluster.ctl("streams", "set-offset", "s", "reader", "0", "--vhost", vhost).returncode == 0
            assert await consumer.query_offset("s", "reader") == 0
            assert cluster.ctl("streams", "delete-publishing-id", "s", "app", "--vhost", vhost).returncode == 0
            assert cluster.api("GET", f"stream/{vhost}/s/tracking?type=writer") == {"writers": {}}

    channel = cluster.channel(vhost)
    asyncio.run(asyncio.wait_for(work(), 2 * DEADLINE_S))


def test_a_refused_request_is_counted_by_its_code(cluster: Cluster, vhost: str) -> None:
    def counted() -> int:
        name = 'rabbitmq_global_stream_error_stream_already_exists_total{protocol="stream"} '
        lines = web.get(f"{cluster.address()}/metrics").text.splitlines()
        return int(next(line for line in lines if line.startswith(name)).removeprefix(name))

    async def work() -> None:
        port = cluster.ports[min(cluster.running)]["stream"]
        async with rstream.Producer("127.0.0.1", port, vhost=vhost, username="guest", password="guest") as producer:
            for _ in range(2):
                await producer.create_stream("s", exists_ok=True)

    before = counted()
    asyncio.run(asyncio.wait_for(work(), DEADLINE_S))
    assert counted() == before + 1
