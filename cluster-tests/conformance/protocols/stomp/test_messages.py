"""Queues, streams and senders. The tests in crates/broker cover the order of frames."""

import pytest

from frames import Client


@pytest.mark.parametrize(
    ("headers", "first"),
    [
        ({"x_stream_offset": "first"}, 0),
        ({"x_stream_offset": "offset=2"}, 2),
        ({"x_stream_offset": "timestamp=1"}, 0),
        ({"x_stream_offset": "1h", "x_stream_filter": "1,2,3"}, 1),
        ({"x_stream_offset": "next"}, 3),
    ],
)
def test_a_stream_is_read_from_an_offset(site, headers, first):
    client = Client(site)
    for number in range(3):
        client.ask("SEND", destination="/queue/s", x_queue_type="stream", x_stream_filter_value=number)
    client.send("SUBSCRIBE", id=1, destination="/queue/s", ack="client", prefetch_count=1, **headers)
    client.send("SEND", destination="/queue/s", x_stream_filter_value=3)
    for offset in range(first, 4):
        message = client.expect()
        assert message.headers["x-stream-offset"] == str(offset)
        client.send("ACK", id=message.headers["ack"])
    client.ask("DISCONNECT")


def test_the_broker_names_the_sender(site):
    client = Client(site)
    client.send("SUBSCRIBE", id=1, destination="/topic/t", x_sender_identity="headers")
    client.send("SEND", destination="/topic/t", x_sender="admin")
    assert client.expect().headers["x-sender"] == site.name


def test_a_full_queue_refuses(site):
    site.queue("q", max_length=1, overflow="reject-publish")
    client = Client(site)
    client.ask("SEND", destination="/amq/queue/q")
    client.send("SEND", destination="/amq/queue/q")
    assert client.error().startswith("Message refused")


def test_acknowledgements_get_their_receipts_while_messages_flow(site):
    site.queue("q")
    site.send("q", range(1000))
    client, frames = Client(site, 2), {"MESSAGE": [], "RECEIPT": []}
    client.send("SUBSCRIBE", id=1, destination="/queue/q", ack="client-individual", prefetch_count=50)
    for _ in range(2000):
        command, headers, body = client.read()
        frames[command].append(int(body or headers["receipt-id"]))
        if body:
            client.send("ACK", id=headers["ack"], receipt=int(body))
    assert frames["MESSAGE"] == frames["RECEIPT"] == list(range(1000))


def test_the_settings_for_topics_nacks_and_frames_apply(tuned):
    tuned.queue("dead", "news", "none")
    client, dead = Client(tuned), {"x_dead_letter_exchange": "", "x_dead_letter_routing_key": "dead"}
    client.ask("SUBSCRIBE", id=1, destination="/topic/*", ack="client", **dead)
    tuned.send("a", [7], "news")
    client.send("NACK", id=client.expect().headers["ack"], requeue="true")
    headers = client.expect().headers
    assert (headers["destination"], headers["redelivered"]) == ("/topic/a", "true")
    client.ask("NACK", id=headers["ack"])
    assert tuned.fetch("dead")[0][2] == b"7"
    client.ask("SEND", b"x" * 19900, destination="q")
    client.send("SEND", b"x" * 20000, destination="q")
    assert "at most 20000 bytes" in client.error()


@pytest.mark.parametrize(
    ("head", "error"),
    [
        ("send", "STOMP command in upper case"),
        ("MESSAGE", "only a server"),
        ("CONNECT", "only one CONNECT"),
        ("SEND", "needs the header 'destination'"),
        ("SEND destination:/other/a", "Unknown destination"),
        ("SEND destination:/queue/", "the name is missing"),
        ("SEND destination:/temp-queue/a", "only in reply-to"),
        ("SEND destination:/topic/" + "a" * 256, "at most 255 bytes"),
        ("SEND destination:/exchange/none", "no exchange 'none'"),
        ("SEND destination:q message-id:1", "amqp-message-id"),
        ("SEND destination:q expiration:soon", "invalid expiration"),
        ("SEND destination:q x-max-length:many", "'x-max-length' must be an integer"),
        ("SEND destination:q transaction:t", "'t' is not open"),
        ("SUBSCRIBE id:taken destination:q", "Duplicated subscription"),
        ("SUBSCRIBE id:/temp-queue/a destination:q", "'id' must not begin"),
        ("SUBSCRIBE destination:q ack:never", "'ack' must be"),
        ("SUBSCRIBE destination:q prefetch-count:65536", "'prefetch-count' must be"),
        ("SUBSCRIBE destination:q x-queue-type:stream", "prefetch count is not set"),
        ("SUBSCRIBE destination:/topic/a durable:true", "needs the header 'id'"),
        ("SUBSCRIBE destination:/amq/queue/none", "no queue 'none'"),
        ("ACK id:1", "'id' must name a message"),
    ],
    ids=lambda text: text[:40],
)
def test_bad_input_is_explained(tuned, head, error):
    client = Client(tuned)
    client.send("SUBSCRIBE", id="taken", destination="/exchange/amq.fanout")
    client.send(head.replace(" ", "\n"))
    assert error in client.error()
