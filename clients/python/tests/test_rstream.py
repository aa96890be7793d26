"""rstream, RabbitMQ's stream client for Python, beside pika on the same stream."""

import asyncio

import rstream
from pika import BasicProperties
from support.cluster import DEADLINE_S, take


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
