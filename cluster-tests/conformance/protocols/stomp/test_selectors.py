"""The header `selector` of SUBSCRIBE."""

from frames import Client


def send(client, destination, *colours):
    for colour in colours:
        client.ask("SEND", colour.encode(), destination=destination, colour=colour)


def test_a_queue_keeps_the_messages_that_a_selector_skips(site):
    send(Client(site), "/queue/q", "red", "blue", "green")
    client = Client(site, 2)
    client.send("SUBSCRIBE", id=1, destination="/queue/q", selector="colour = 'blue'")
    assert client.expect().body == b"blue"
    assert [body for _, _, body in site.fetch("q", 2)] == [b"red", b"green"]


def test_a_subscription_to_a_topic_drops_them(site):
    client = Client(site, 2)
    client.ask("SUBSCRIBE", id=1, destination="/topic/t", selector="colour LIKE 'b%'", ack="client", prefetch_count=1)
    send(Client(site), "/topic/t", "red", "green", "blue")
    assert client.expect().body == b"blue"
    assert [site.depth(queue) for queue in site.queues()] == [0]


def test_a_subscription_with_a_named_queue_keeps_them(site):
    client = Client(site, 2)
    client.ask("SUBSCRIBE", id=1, destination="/topic/t", selector="colour = 'blue'", x_queue_name="q")
    send(Client(site), "/topic/t", "red", "blue")
    assert client.expect().body == b"blue"
    assert [body for _, _, body in site.fetch("q")] == [b"red"]


def test_an_invalid_selector_is_an_error(site):
    client = Client(site)
    client.send("SUBSCRIBE", id=1, destination="/queue/q", selector="colour =")
    assert "selector" in client.error()
