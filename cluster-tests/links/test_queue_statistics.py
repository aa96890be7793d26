"""The statistics of queues that monitoring reads from every node, also from one without a replica."""

import pytest

from brokers import Broker
from harness import until
from sites import Site

pytestmark = pytest.mark.slow


def nodes(cluster):
    return [Broker(ports["http"], ports["amqp"]) for ports in cluster.ports.values()]


def listed(broker, site, field):
    return [queue.get(field) for queue in broker.api("GET", f"queues/{site.name}")]


def test_lists_follow_the_timestamp_of_the_oldest_message(near):
    with near.channel() as channel:
        for queue in "durable", "transient":
            channel.queue_declare(queue, durable=queue == "durable")
            near.send(queue, [1], timestamp=1000)
            near.send(queue, [2], timestamp=2000)

        def shown():
            return {time for node in nodes(near.broker) for time in listed(node, near, "head_message_timestamp")}

        for expected in 1000, 2000, None:
            until(lambda expected=expected: shown() == {expected}, shown)
            for queue in "durable", "transient":
                channel.basic_get(queue, auto_ack=True)


def test_after_a_restart_a_count_is_right_or_left_out(new_cluster):
    with new_cluster(3) as cluster:
        site = Site(cluster)
        with site.channel() as channel:
            for queue in "durable", "transient":
                channel.queue_declare(queue, durable=queue == "durable")
                site.send(queue, range(5))
        node = nodes(cluster)[2]

        def counts():
            total = node.api("GET", "overview")["queue_totals"].get("messages")
            return [total, node.api("GET", f"vhosts/{site.name}").get("messages"), *listed(node, site, "messages")]

        expected = [10, 10, 5, 5]
        until(lambda: counts() == expected, counts)
        cluster.kill("n3")
        cluster.start()

        def is_complete():
            found = counts()
            assert all(count in (None, right) for count, right in zip(found, expected, strict=True)), found
            return found == expected

        until(is_complete, counts)
