"""The package against three nodes: what it takes, and what it refuses."""

import contextlib
import copy
import json
from datetime import datetime
from decimal import Decimal

import kombu
import pytest
from pika import BasicProperties
from pika.exceptions import ChannelClosedByBroker
from support.checks import refused, thumbprint
from support.cluster import DEADLINE_S, take, until, web

from quorate_sender import KeysUnavailable, NotVerified, Verifier
from quorate_sender.kombu import Transport
from quorate_sender.pika import sender_of

HEADERS = {"z": [1, -(2**40), None, True, {"ü": b"\xff", "a": ""}], "d": Decimal("-1.50"), "t": datetime(2020, 1, 2)}
TEXTS = ("content_type", "content_encoding", "correlation_id", "reply_to", "message_id", "type", "app_id", "cluster_id")
PROPERTIES = {name: name for name in TEXTS} | {"expiration": "900000", "user_id": "conductor"}
PROPERTIES |= {"delivery_mode": 2, "priority": 1, "timestamp": 7}


@pytest.fixture
def channel(cluster, vhost):
    channel = cluster.channel(vhost, "conductor")
    channel.queue_declare("q", durable=True)
    return channel


def senders(cluster, vhost, count=1, queue="q", node=None):
    deliveries = take(cluster.channel(vhost, node=node), queue, count)
    return [sender_of(cluster.verifier, *delivery, vhost=vhost, queue=queue) for delivery in deliveries]


@pytest.mark.parametrize("sizes", [[0], [1, 2, 3], range(200), [16 * 2**20, 200_000]], ids=len)
def test_messages_of_all_sizes_verify_on_every_node(cluster, vhost, channel, sizes):
    found = []
    for node in range(3):
        for size in sizes:
            channel.basic_publish("", "q", b"x" * size)
        found += senders(cluster, vhost, len(sizes), node=node)
    assert {(one.user, one.backend, one.mechanism) for one in found} == {("conductor", "internal", "PLAIN")}
    assert [one.sequence for one in found] == list(range(1, 3 * len(sizes) + 1))


def changes(method, properties, body):
    """Yields the delivery with each of its parts changed, one at a time."""
    for at in range(len(body)):
        yield method, properties, body[:at] + bytes([body[at] ^ 1]) + body[at + 1 :]
    for place, names in enumerate([("exchange", "routing_key"), PROPERTIES, [*properties.headers, "x-sender-cert"]]):
        for name in names:
            changed = copy.deepcopy((method, properties, body))
            fields = [vars(changed[0]), vars(changed[1]), changed[1].headers][place]
            value = fields.get(name)
            fields[name] = value[:-9] + "A" * 9 if isinstance(value, str) else 99
            yield changed


def test_forgeries_and_changes_are_found_while_the_leader_is_killed(cluster, vhost, channel):
    channel.queue_declare("guarded", durable=True)
    cluster.policy(vhost, "guarded", {"require-origin": ["conductor"]})
    channel.basic_publish("", "q", b"delete vm-7", BasicProperties(headers=HEADERS, **PROPERTIES))
    cluster.kill(int(cluster.api("GET", f"queues/{vhost}/q")["leader"][-1]))
    verifier = Verifier(*cluster.keys, allow=["cond*"])
    intruder = cluster.channel(vhost, "intruder")
    [genuine] = take(intruder, "q")
    assert sender_of(verifier, *genuine, vhost=vhost, queue="q").user == "conductor"
    for changed in changes(*genuine):
        with pytest.raises(NotVerified, match="was changed|not valid"):
            sender_of(verifier, *changed, vhost=vhost, queue="q")
    for place in ({"vhost": "/", "queue": "q"}, {"vhost": vhost, "queue": "other"}):
        with pytest.raises(NotVerified, match="signed for queue 'q'"):
            sender_of(verifier, *genuine, **place)

    forged = BasicProperties(headers={name: value for name, value in genuine[1].headers.items() if name != "z"})
    intruder.basic_publish("", "q", genuine[2], forged)
    with pytest.raises(NotVerified, match="not allowed.*user='intruder'"):
        sender_of(verifier, *take(intruder, "q")[0], vhost=vhost, queue="q")
    with refused("require-origin of queue 'guarded'"):
        intruder.basic_publish("", "guarded", genuine[2], forged)
    cluster.channel(vhost, "conductor").basic_publish("", "guarded", b"")
    assert senders(cluster, vhost, queue="guarded")[0].user == "conductor"
    cluster.start()


def test_the_first_sender_outlives_deaths_moves_and_a_restart_of_all_nodes(cluster, vhost, channel):
    for name, to in (("a", "b"), ("b", "q")):
        arguments = {"x-message-ttl": 0, "x-dead-letter-exchange": "", "x-dead-letter-routing-key": to}
        channel.queue_declare(name, durable=True, arguments=arguments)
    channel.queue_declare("parked", durable=True)
    secure = cluster.channel(vhost, "conductor", certificate="host-1")
    for queue in ("a", "parked"):
        secure.basic_publish("", queue, b"", BasicProperties(delivery_mode=2))
    until(lambda: channel.queue_declare("q", passive=True).method.message_count)
    cluster.api("POST", f"quorate/queues/{vhost}/parked/move", {"to": "q"})
    for node in range(3):
        cluster.kill(node)
    cluster.start()
    shown = thumbprint(cluster.folder / "host-1.pem")
    found = [(one.user, one.certificate, one.hop) for one in senders(cluster, vhost, 2)]
    assert found == [("conductor", shown, "expired/b"), ("conductor", shown, "moved/parked")]


def test_a_policy_sets_the_view_of_running_consumers_and_of_get(cluster, vhost, channel):
    deliveries = channel.consume("q", auto_ack=True, inactivity_timeout=DEADLINE_S)
    for view, expected in (("off", (None, "x")), ("user-id", ("conductor", "x")), ("headers", (None, "conductor"))):
        cluster.policy(vhost, "q", {"sender-identity": view})
        channel.basic_publish("", "q", b"", BasicProperties(headers={"x-sender": "x"}))
        properties = next(deliveries)[1]
        assert (properties.user_id, properties.headers["x-sender"]) == expected
    channel.cancel()
    cluster.policy(vhost, "q", {"sender-identity": "signed"})
    channel.basic_publish("", "q", b"")
    channel.basic_reject(channel.basic_get("q")[0].delivery_tag)
    assert sender_of(cluster.verifier, *channel.basic_get("q"), vhost=vhost, queue="q").user == "conductor"
    with pytest.raises(ChannelClosedByBroker, match="406.*x-sender-identity"):
        take(channel, "q", arguments={"x-sender-identity": "sealed"})


def test_old_keys_stay_known_until_they_are_deleted(cluster, vhost, channel, tmp_path):
    (tmp_path / "keys").write_text(web.get(cluster.keys[0]).text)
    channel.basic_publish("", "q", b"")
    [old] = take(channel, "q")
    new_key, old_key, *_ = json.loads(cluster.ctl("keys", "rotate", "--format=json").stdout)
    channel.basic_publish("", "q", b"")
    [new] = take(channel, "q")
    place, pinned = {"vhost": vhost, "queue": "q"}, Verifier(str(tmp_path / "keys"))
    for verifier, delivery in ((cluster.verifier, new), (Verifier(*cluster.keys), old), (pinned, old)):
        assert sender_of(verifier, *delivery, **place).user == "conductor"
    assert "rotate the keys first" in cluster.ctl("keys", "delete", new_key["id"]).stdout
    assert cluster.ctl("keys", "delete", old_key["id"]).returncode == 0
    for verifier, delivery in ((pinned, new), (Verifier(*cluster.keys), old)):
        with pytest.raises(KeysUnavailable):
            sender_of(verifier, *delivery, **place)
    for path in ("definitions", "global-parameters", "global-parameters/%FFsigning-key%2F" + new_key["id"]):
        assert "seed" not in cluster.request("GET", path).text


def test_kombu_gets_verified_messages_only(cluster, vhost, channel):
    cluster.channel(vhost, "intruder").basic_publish("", "q", b"forged")
    url, got = f"amqp://conductor:conductor@127.0.0.1:{cluster.ports[1]['amqp']}/{vhost}", []
    options = {"verifier": Verifier(*cluster.keys, allow=["conductor"])}
    with kombu.Connection(url, transport=Transport, transport_options=options) as connection:
        for compression in (None, "zlib"):
            connection.Producer().publish(["ü"], "q", headers={"f": 0.1, **HEADERS}, compression=compression)
        with connection.Consumer([kombu.Queue("q")], on_message=got.append):
            until(lambda: connection.drain_events(timeout=DEADLINE_S) or len(got) >= 2)
    assert [(message.payload, message.sender.user) for message in got] == [(["ü"], "conductor")] * 2


@pytest.mark.parametrize(("kind", "no_ack"), [("quorum", False), ("quorum", True), ("stream", False)])
def test_kombu_loses_nothing_while_keys_are_unavailable(cluster, vhost, channel, tmp_path, monkeypatch, kind, no_ack):
    for constant in ("kombu.HOLD_S", "kombu.PAUSE_S", "_keys.PAUSE_S"):
        monkeypatch.setattr(f"quorate_sender.{constant}", 0.01)
    arguments = {"x-queue-type": kind} | ({"x-delivery-limit": 1} if kind == "quorum" else {})
    channel.queue_declare("work", durable=True, arguments=arguments)
    for body in (b"1", b"2", b"3"):
        channel.basic_publish("", "work", body)
    keys, got = tmp_path / "keys.json", []
    url = f"amqp://conductor:conductor@127.0.0.1:{cluster.ports[1]['amqp']}/{vhost}"
    with kombu.Connection(url, transport=Transport, transport_options={"verifier": Verifier(str(keys))}) as connection:
        consuming = connection.channel()
        consuming.basic_qos(0, 10, False)
        start = {"x-stream-offset": "first"} if kind == "stream" else {}
        consuming.basic_consume("work", callback=got.append, no_ack=no_ack, arguments=start)
        connection.drain_events(timeout=DEADLINE_S)
        for answer in ("", "null", "[]", '{"keys": [1]}', "[" * 100_000) * 4:
            keys.write_text(answer)
            with contextlib.suppress(TimeoutError):
                connection.drain_events(timeout=0.05)
        assert not got
        keys.write_text(web.get(cluster.keys[0]).text)
        until(lambda: connection.drain_events(timeout=DEADLINE_S) or len(got) >= 3)
    assert sorted(message.raw_body for message in got) == [b"1", b"2", b"3"]


def test_no_secret_of_a_url_is_logged(cluster, vhost, channel, caplog):
    channel.basic_publish("", "q", b"")
    [delivery] = take(channel, "q")
    verifier = Verifier("http://user:secret@127.0.0.1/keys", f"{cluster.address()}/api/overview?token=secret")
    with pytest.raises(KeysUnavailable, match="/api/overview") as raised:
        sender_of(verifier, *delivery, vhost=vhost, queue="q")
    assert "secret" not in caplog.text + str(raised.value)


def test_operators_see_the_sender(cluster, vhost, channel):
    message = {"routing_key": "q", "properties": {}, "payload": "hello", "payload_encoding": "string"}
    cluster.api("POST", f"exchanges/{vhost}/amq.default/publish", message, auth=("intruder", "intruder"))
    assert {"intruder", "internal", "hello"} <= set(cluster.ctl("queues", "peek", "q", "--vhost", vhost).stdout.split())
    [got] = cluster.api(
        "POST", f"queues/{vhost}/q/get", {"ackmode": "ack_requeue_false", "count": 1, "encoding": "auto"}
    )
    assert (got["sender"]["user"], got["sender"]["mechanism"]) == ("intruder", "HTTP")
