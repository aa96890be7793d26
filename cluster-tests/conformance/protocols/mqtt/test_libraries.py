"""paho, MQTT.js and Mosquitto's clients on each transport, with messages to and from AMQP."""

import contextlib
import os
import queue
import shutil
import subprocess
import time

import paho.mqtt.client as paho
import pytest

from client import TIMEOUT_S
from harness import HOST
from nodes import ORIGIN
from packets import V5, V31, V311

LISTENERS = {"mqtt": "mqtt", "mqtts": "mqtts", "ws": "mqtt", "wss": "mqtts"}


@contextlib.contextmanager
def paho_client(site, scheme, version, login, headers=None):
    """Yields the client, and a function that returns its next CONNACK code, SUBACK codes or message."""
    transport, events = "websockets" if scheme.startswith("ws") else "tcp", queue.Queue()
    client = paho.Client(paho.CallbackAPIVersion.VERSION2, "paho", protocol=version, transport=transport)
    client.on_connect = client.on_subscribe = lambda *arguments: events.put(arguments[3])
    client.on_message = lambda *arguments: events.put(arguments[2])
    client.username_pw_set(*login)
    client.ws_set_options("/any/path", headers)
    if LISTENERS[scheme] == "mqtts":
        client.tls_set_context(site.nodes.tls())
    client.connect(HOST, site.nodes.port(LISTENERS[scheme]))

    def next_event():
        while events.empty():
            assert client.loop() == paho.MQTT_ERR_SUCCESS or not events.empty()
            assert time.monotonic() < deadline, "paho got nothing"
        return events.get()

    deadline = time.monotonic() + TIMEOUT_S
    try:
        yield client, next_event
    finally:
        client.disconnect()


def run(*words):
    result = subprocess.run(list(map(str, words)), capture_output=True, text=True, timeout=TIMEOUT_S, check=False)
    assert result.returncode == 0, result.stderr
    return result.stdout


@pytest.mark.parametrize("version", [V31, V311, V5])
@pytest.mark.parametrize("scheme", LISTENERS)
def test_paho(site, scheme, version):
    site.queue("up", "amq.topic", "up.*")
    sent = [b"", b"small", bytes(range(256)) * 300]
    with paho_client(site, scheme, version, site.credentials) as (client, next_event):
        assert next_event() == "Success"
        client.subscribe([("up/+", 2), ("$share/g/down/+", 1)])
        assert next_event() == [2, 1]
        for qos, payload in enumerate(sent):
            client.publish("up/1", payload, qos)
            assert ((message := next_event()).qos, message.payload) == (qos, payload)
        site.send("down.1", [7], "amq.topic")
        assert ((message := next_event()).topic, message.payload) == ("down/1", b"7")
        (listed,) = site.connections()
        assert (listed["ssl"], "Web" in listed["protocol"]) == (LISTENERS[scheme] == "mqtts", "ws" in scheme)
    assert [body for _, _, body in site.fetch("up", 3)] == sent


def test_a_web_page_needs_a_listed_origin_and_is_never_a_local_guest(tuned):
    def answer(login, **headers):
        with paho_client(tuned, "ws", V5, login, headers) as (_, next_event):
            return next_event()

    guest = f"{tuned.name}:guest", "guest"
    assert answer(guest) == answer(tuned.credentials, Origin=ORIGIN) == "Success"
    assert answer(guest, Origin=ORIGIN) == answer([None], Origin=ORIGIN) == "Bad user name or password"
    with pytest.raises(paho.WebsocketConnectionError):
        answer(tuned.credentials, Origin="https://other.example")


@pytest.mark.skipif("NODE_PROGRAM" not in os.environ, reason="needs Node.js")
def test_mqtt_js_on_all_transports_with_both_versions_of_amqp(site, nodes):
    for name in "amqp091", "amqp10":
        site.queue(name, "amq.topic", "up.*")
    site.persistent("js").subscribe("down/+").disconnect()
    site.send("down.first", [7], "amq.topic")
    urls = [f"{scheme}://{HOST}:{nodes.port(listener, 2)}" for scheme, listener in LISTENERS.items()]
    run("node", os.environ["NODE_PROGRAM"], *site.credentials, nodes.ca, nodes.amqp, *urls)
    expected = [f"{url} {version} {qos}" for url in urls for version in (V311, V5, V31) for qos in range(3)]
    assert [body.decode() for _, _, body in site.fetch("amqp091", len(expected))] == expected


@pytest.mark.skipif(not shutil.which("mosquitto_pub"), reason="needs Mosquitto's clients")
@pytest.mark.parametrize(("version", "listener"), [("31", "mqtt"), ("311", "mqtts"), ("5", "mqtt")])
def test_mosquitto(site, nodes, version, listener):
    site.queue("up", "amq.topic", "up.*")
    user, password = site.credentials
    options = ["-h", HOST, "-p", nodes.port(listener, 3), "-V", version, "-u", user, "-P", password, "--nodelay"]
    options += ["--cafile", nodes.ca] if listener == "mqtts" else []
    subscribe = ["mosquitto_sub", *options, "-c", "-i", "a", "-q", 2, "-t", "#"]
    run(*subscribe, "-E")
    site.send("down.1", [7], "amq.topic")
    for qos in range(3):
        run("mosquitto_pub", *options, "-t", "up/1", "-q", qos, "-m", qos)
        assert site.fetch("up")[0][2] == b"%d" % qos
    lines = run(*subscribe, "-C", 4, "-F", "%t %q %p").splitlines()
    assert sorted(lines) == ["down/1 1 7", "up/1 0 0", "up/1 1 1", "up/1 2 2"]
