"""stomp.py and stompjs with pika on the other side, and the WebSocket handshake."""

import os
import queue
import subprocess
from contextlib import closing

import pika
import pytest
import websocket

import stomp
from frames import connect_frame, encode
from harness import HOST, TIMEOUT_S
from nodes import ORIGIN
from sites import PASSWORD, dashed

BINARY = bytes(range(256)) * 1000


@pytest.mark.parametrize(("version", "listener"), [("10", "stomp"), ("11", "stomps"), ("12", "stomp")])
def test_stomp_py_calls_a_server_of_amqp(site, nodes, version, listener):
    addresses, frames, handler = [(HOST, nodes.port(listener, 2))], queue.Queue(), stomp.ConnectionListener()
    options = {} if version == "10" else {"vhost": site.name}
    client = getattr(stomp, f"Connection{version}")(addresses, auto_decode=False, **options)
    if listener == "stomps":
        client.set_ssl(addresses, ca_certs=str(nodes.ca))
    handler.on_message = handler.on_receipt = handler.on_error = frames.put
    client.set_listener("test", handler)
    client.connect(site.name, PASSWORD, wait=True, headers={"host": site.name})
    fields = {"content_type": "a", "content_encoding": "b", "correlation_id": "c", "type": "d", "app_id": "e"}
    fields |= {"expiration": "600000", "priority": 3, "timestamp": 5}
    own = "ä:b" if version == "10" else "ä:b\n\\"
    headers = {name: str(value) for name, value in dashed(fields).items()}
    headers |= {"amqp-message-id": "f", "persistent": "true", "own": own}
    client.send("/queue/calls", BINARY, headers=headers | {"reply-to": "/temp-queue/t", "receipt": "1"})
    assert frames.get(timeout=TIMEOUT_S).cmd == "RECEIPT"

    ((_, properties, body),) = site.fetch("calls")
    fields |= {"message_id": "f", "delivery_mode": 2, "headers": {"own": own}}
    assert body == BINARY and fields.items() <= vars(properties).items()
    with site.channel() as channel:
        channel.basic_publish("", properties.reply_to, body, properties)
    reply = frames.get(timeout=TIMEOUT_S)
    assert reply.body == BINARY and (headers | {"subscription": "/temp-queue/t"}).items() <= reply.headers.items()
    client.disconnect()


@pytest.mark.skipif("NODE_PROGRAM" not in os.environ, reason="needs Node.js")
@pytest.mark.parametrize(("version", "secure"), [("1.0", ""), ("1.1", ""), ("1.2", "s")])
def test_stompjs_moves_messages_of_amqp(site, nodes, version, secure):
    bodies = ["ä".encode(), BINARY, b""]
    site.queue("down")
    with site.channel() as channel:
        for body in bodies:
            channel.basic_publish("", "down", body, pika.BasicProperties(headers={"colour": 7}))
    url = f"ws{secure}://{HOST}:{nodes.port('stomp' + secure, 3)}/ws"
    command = ["node", os.environ["NODE_PROGRAM"], url, version, ORIGIN, nodes.ca, site.name, PASSWORD, "3"]
    assert subprocess.check_output(command, timeout=TIMEOUT_S) == b"receipt\n"
    moved = [(body, properties.headers) for _, properties, body in site.fetch("up", 3)]
    assert moved == [(body, {"colour": "7"}) for body in bodies] and site.depth("down") == 0


def browse(site, origin=ORIGIN, **headers):
    url = f"ws://{HOST}:{site.nodes.port('stomp')}/ws"
    page = websocket.create_connection(
        url, TIMEOUT_S, origin=origin, suppress_origin=not origin, subprotocols=["v12.stomp"], http_no_proxy=[HOST]
    )
    page.send(connect_frame(site, **headers))
    return closing(page)


def test_each_frame_is_one_websocket_message(site):
    with browse(site) as page:
        assert page.recv().startswith("CONNECTED\n")
        assert [one["protocol"] for one in site.connections()] == ["Web STOMP 1.2"]
        frames = b"".join(encode("SEND", body, destination="q") for body in (b"a" * 9000, b"\xff"))
        page.send_binary(frames[:10])
        page.send_binary(frames[10:] + encode("SUBSCRIBE", id=1, destination="q"))
        text, binary = page.recv(), page.recv()
        assert text.startswith("MESSAGE\n") and text.endswith("a\0")
        assert binary.startswith(b"MESSAGE\n") and binary.endswith(b"\xff\0")
    with browse(site, heart_beat="0,1000") as page:
        assert [page.recv()[:9], page.recv()] == ["CONNECTED", "\n"]


@pytest.mark.parametrize("login", ["guest", None])
def test_a_browser_is_not_a_local_guest(site, login):
    for origin, answer in (None, "CONNECTED\n"), (ORIGIN, "ERROR\n"):
        with browse(site, origin, login=login, passcode=login) as page:
            assert page.recv().startswith(answer)


def test_an_unlisted_origin_is_refused(site):
    with pytest.raises(websocket.WebSocketBadStatusException, match="403"):
        browse(site, "https://other.example")
