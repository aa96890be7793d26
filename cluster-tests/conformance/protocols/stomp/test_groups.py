"""Message groups between STOMP and pika, and the warnings about queues that lack them."""

import pytest

from frames import Client
from harness import until


def logged(site, *texts):
    lines = (site.nodes.folder / "n1.log").read_text().splitlines()
    return [line for line in lines if all(text in line for text in (site.name, *texts))]


def test_a_group_spans_protocols(site):
    site.queue("q", message_groups="ordered")
    site.send("q", [1], headers={"JMSXGroupID": "a"})
    owner = Client(site, 2)
    owner.ask("SEND", b"2", destination="/amq/queue/q", JMSXGroupID="a")
    owner.ask("SEND", b"3", destination="/amq/queue/q", JMSXGroupID="b")
    owner.send("SUBSCRIBE", id=1, destination="/amq/queue/q", ack="client", prefetch_count=1)
    assert owner.expect().body == b"1"
    assert [body for _, _, body in site.fetch("q")] == [b"3"]


def test_a_queue_that_ignores_group_ids_is_logged_once(site):
    site.queue("plain")
    site.queue("grouped", message_groups="ordered")
    site.queue("last")
    for queue in "plain", "grouped", "plain":
        site.send(queue, range(2), headers={"JMSXGroupID": "a"})
    Client(site).ask("SEND", destination="/amq/queue/last", JMSXGroupID="a")
    until(lambda: logged(site, "JMSXGroupID", "last"), "the last warning")
    assert len(logged(site, "JMSXGroupID", "plain")) == 1
    assert not logged(site, "JMSXGroupID", "grouped")


@pytest.mark.parametrize(
    ("argument", "reason"),
    [
        ("x-message-groups", "is not ordered, fair"),
        ("qpid.group_header_key", "use x-message-groups"),
        ("qpid.last_value_queue_key", "last-value queues are not supported"),
    ],
)
def test_an_argument_without_effect_is_logged(site, argument, reason):
    with site.channel() as channel:
        channel.queue_declare("q", durable=True, arguments={argument: "account"})
    until(lambda: logged(site, argument, reason), "the warning")
