"""Federated exchanges and queues, with each broker as the upstream and as the downstream."""

import pytest

from harness import until


@pytest.fixture(params=["from far", "from near"])
def pair(request, near, far):
    return (near, far) if request.param == "from far" else (far, near)


def await_keys(upstream, keys):
    def found():
        return {one["routing_key"] for one in upstream.get("bindings") if "x-bound-from" in one["arguments"]}

    until(lambda: found() == keys, found)


def test_bindings_follow_the_downstream_and_all_is_removed_with_the_policy(pair):
    down, up = pair
    down.queue("q", "x", "one")
    down.federate("exchanges", "x", uri=up.uri())
    await_keys(up, {"one"})
    down.queue("q", "x", "two")
    with down.channel() as channel:
        channel.queue_unbind("q", "x", "one")
    await_keys(up, {"two"})
    up.send("one", [1], "x")
    up.send("two", [2], "x", user_id="guest")
    (message,) = down.take("q", 1)
    (hop,) = message.properties.headers["x-received-from"]
    assert (message.number, message.properties.user_id, hop["exchange"], hop["vhost"]) == (2, None, "x", up.name)
    down.broker.api("DELETE", f"policies/{down.name}/federate")
    until(lambda: not up.get("queues") and "federation" not in str(up.get("exchanges")))


def test_a_binding_matches_x_headers(near, far):
    near.queue("q")
    with near.channel() as channel:
        channel.exchange_declare("x", "headers", durable=True)
        channel.queue_bind("q", "x", "key", {"x-match": "all-with-x", "x-a": 2})
    near.federate("exchanges", "x", uri=far.uri())
    await_keys(far, {"key"})
    for number in 1, 2:
        far.send("", [number], "x", headers={"x-a": number})
    assert near.numbers("q", 1) == [2]


def test_a_message_goes_around_a_ring_once(near, far, other):
    ring = [near, far, other]
    for down, up in zip(ring, ring[1:] + ring[:1], strict=True):
        down.queue("q", "x")
        down.federate("exchanges", "x", uri=up.uri(), max_hops=9)
    for site in ring:
        await_keys(site, {"#"})
    for number, site in enumerate(ring):
        site.send("key", [number], "x")
    assert [sorted(site.numbers("q", 3)) for site in ring] == [[0, 1, 2]] * 3


def test_messages_stay_until_a_consumer_wants_them_also_when_both_sides_federate(pair):
    down, up = pair
    for site in pair:
        site.queue("q")
    up.send("q", range(500))
    for site, upstream in pair, pair[::-1]:
        site.federate("queues", "q", uri=upstream.uri(), prefetch_count=10)
    until(lambda: all([link["status"] for link in site.get("federation-links")] == ["running"] for site in pair))
    assert (up.depth("q"), down.depth("q")) == (500, 0)
    received = down.take("q", 500)
    assert sorted(message.number for message in received) == list(range(500))
    assert {len(message.properties.headers["x-received-from"]) for message in received} == {1}
    until(lambda: not up.inspect("q").consumer_count)


def test_a_busy_consumer_does_not_draw_the_whole_backlog(near, far):
    near.queue("q")
    far.queue("q")
    far.send("q", range(500))
    near.federate("queues", "q", uri=far.uri(), prefetch_count=10)
    with near.channel() as channel:
        channel.basic_qos(prefetch_count=1)
        channel.basic_consume("q", lambda *_: None)
        until(lambda: near.depth("q") >= 10 and not far.inspect("q").consumer_count)
        assert far.depth("q") >= 460
