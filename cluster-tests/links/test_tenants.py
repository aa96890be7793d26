"""Nothing that a tenant can ask has another answer because of another tenant.

The tenant `own` asks everything twice: before the tenant `other` exists, and when that is at work.
It asks about its own objects, and about those of the other by their names.
A route that is open to tenants needs a line in tenant_routes.txt.
"""

import asyncio
import base64
import contextlib
import http.client
import itertools
import json
import re
import socket
import urllib.parse
import urllib.request
from pathlib import Path

import pika
import pytest
import rstream

from amqp10_frames import CLOSE, frame, opening
from brokers import quorate
from device import CONNECT, PUBLISH, SUBACK, SUBSCRIBE, text
from harness import HOST, TIMEOUT_S, free_port, until
from sites import ALL_RIGHTS

HERE = Path(__file__).parent
# `cargo xtask docs` writes it from the route table, and a test fails when it is out of date.
ROUTE_TABLE = HERE / "../../docs/reference/appendix-routes.md"
CLOSED = {"monitoring", "administrator", "backup"}
LISTENERS = {kind: free_port() for kind in ("mqtt", "stomp")}
OWN, OTHER, PASSWORD = "own", "other", "tenant's"
# Like `/metrics`, it has a total of the node for everybody, as in RabbitMQ.
TOTAL = "GET /api/health/checks/below-node-connection-limit"
# What changes as time passes.
CLOCKS = re.compile(r"timestamp|samples|idle_since|rate|(head_message_)?age|consumer_(capacity|utilisation)")


def route_table():
    rows = re.findall(r"^\| (GET|PUT|POST|DELETE) \| `(\S+)` \|.*\| ([^|]+) \|$", ROUTE_TABLE.read_text(), re.MULTILINE)
    return {f"{method} {path}": access for method, path, access in rows}


def known_routes():
    lines = (line.split(" ", 2) for line in (HERE / "tenant_routes.txt").read_text().splitlines() if line[0] != "#")
    return {f"{method} {path}": "".join(rest) for method, path, *rest in lines}


def test_each_route_that_is_open_to_tenants_is_known():
    assert {route for route, access in route_table().items() if access not in CLOSED} == known_routes().keys()


def without_clocks(value):
    if isinstance(value, dict):
        return {key: without_clocks(item) for key, item in value.items() if not CLOCKS.fullmatch(key)}
    return [without_clocks(item) for item in value] if isinstance(value, list) else value


def mqtt_login(user, vhost, client):
    return bytes([4, 0xC0, 0, 0]).join([text("MQTT"), b"".join(map(text, [client, f"{vhost}:{user}", PASSWORD]))])


def packet(kind, body):
    return bytes([kind, len(body)]) + body


def first_answer(port, request):
    with socket.create_connection((HOST, port), TIMEOUT_S) as connection:
        connection.sendall(request)
        return connection.recv(4096)


class Tenant:
    """A user and a virtual host of one name. Each object has that name too, or begins with it."""

    def __init__(self, node, stack, name):
        self.node, self.stack, self.name = node, stack, name
        # Its port is part of the connection's name, which is asked for before it exists.
        self.socket = stack.enter_context(socket.socket())
        self.socket.bind((HOST, 0))
        self.connection = f"{HOST}:{self.socket.getsockname()[1]} -> {HOST}:{LISTENERS['stomp']}"

    def parameters(self, vhost):
        login = pika.PlainCredentials(self.name, PASSWORD)
        return pika.ConnectionParameters(HOST, self.node.amqp, vhost, login, heartbeat=0)

    def begin_work(self):
        name, api = self.name, self.node.api
        api("PUT", f"vhosts/{name}", {})
        api("PUT", f"users/{name}", {"password": PASSWORD, "tags": "management,policymaker"})
        api("PUT", f"permissions/{name}/{name}", ALL_RIGHTS)
        api("PUT", f"topic-permissions/{name}/{name}", {"exchange": name, "write": ".*", "read": ".*"})
        api("PUT", f"user-limits/{name}/max-connections", {"value": 20})
        api("PUT", f"vhost-limits/{name}/max-queues", {"value": 20})
        for kind in "policies", "operator-policies":
            api("PUT", f"{kind}/{name}/{name}", {"pattern": f"^{name}$", "definition": {"max-length": 5}})
        api("PUT", f"parameters/federation-upstream/{name}/{name}", {"value": {"uri": f"amqp:///{name}"}})
        api("PUT", f"stream/super-streams/{name}/{name}-super", {"partitions": 2}, f"{name}:{PASSWORD}")
        channel = self.stack.enter_context(pika.BlockingConnection(self.parameters(name))).channel()
        channel.confirm_delivery()
        channel.exchange_declare(name, "topic", durable=True)
        for queue, kind in (name, "quorum"), (f"{name}-stream", "stream"):
            channel.queue_declare(queue, durable=True, arguments={"x-queue-type": kind})
            channel.queue_bind(queue, name, "#")
        for number in range(4):
            channel.basic_publish(name, name, str(number))
        channel.basic_qos(prefetch_count=1)
        next(channel.consume(name))
        self.socket.connect((HOST, LISTENERS["stomp"]))
        self.socket.sendall(self.stomp_login(name))
        assert self.socket.recv(4096).startswith(b"CONNECTED")
        device = self.stack.enter_context(socket.create_connection((HOST, LISTENERS["mqtt"]), TIMEOUT_S))
        device.sendall(packet(CONNECT, mqtt_login(name, name, name)))
        assert device.recv(4)[3] == 0
        device.sendall(packet(SUBSCRIBE, b"\0\1" + text("unused") + b"\1"))
        assert device.recv(5)[0] == SUBACK
        device.sendall(packet(PUBLISH & 0xF0 | 3, text(name) + b"\0\2kept"))
        assert device.recv(4)
        until(self._is_counted)

    def _is_counted(self):
        queue = self.node.api("GET", f"queues/{self.name}/{self.name}")
        counts = queue.get("messages_unacknowledged"), queue.get("message_stats", {}).get("publish")
        return counts == (1, 4) and len(self.node.api("GET", f"vhosts/{self.name}/connections")) == 3

    def stomp_login(self, vhost):
        return f"CONNECT\naccept-version:1.2\nhost:{vhost}\nlogin:{self.name}\npasscode:{PASSWORD}\n\n\0".encode()


def fetch(node, method, path, body):
    headers = {"Authorization": "Basic " + base64.b64encode(f"{OWN}:{PASSWORD}".encode()).decode()}
    with contextlib.closing(http.client.HTTPConnection(HOST, node.http, timeout=TIMEOUT_S)) as connection:
        connection.request(method, path, body, headers | {"Content-Type": "application/json"})
        response = connection.getresponse()
        content = response.read()
    is_json = content and "json" in response.getheader("Content-Type", "")
    return response.status, without_clocks(json.loads(content)) if is_json else content


def spellings(route, vhost, tenant):
    """Returns the ways to fill in a route and its body. A new kind of variable fails here."""
    name, is_client = tenant.name, "/connections/" in route or "/channels/" in route
    objects = [name, f"{name}-stream", f"{name}-super"]
    values = {"vhost": [vhost], "node": ["n1"], "port": ["1"], "protocols": ["mqtt"], "within": ["1"], "unit": ["days"]}
    values |= {"name": [tenant.connection, f"{tenant.connection} (1)", name] if is_client else objects}
    values |= {"component": ["federation-upstream"], "properties_key": ["%23"], "*file": ["none"], "group": ["1"]}
    values |= {"order": ["drain"], "filter": ["all"], "password": ["none"]}
    for key in "user", "source", "destination", "client_id", "pattern", "reference", "id", "exchange":
        values[key] = [name]
    keys = sorted(set(re.findall(r"\{([*\w]+)\}", route)))
    for chosen in itertools.product(*(values[key] for key in keys)):
        yield dict(zip(keys, chosen, strict=True))


def over_http(node, own, other):
    answers, known = {}, known_routes()
    for route, access in route_table().items():
        if route == TOTAL:
            continue
        method, path = route.split()
        rest = known.get(route, "")
        is_read = method == "GET" or rest.startswith("reads")
        # It changes nothing of its own, so that both rounds find the same.
        places = [(OWN, own), (OWN, other), (OTHER, other)] if is_read else [(OTHER, other)]
        pattern = f"{path} {rest.removeprefix('reads').strip()}"
        for vhost, tenant in places:
            for values in spellings(pattern, vhost, tenant):
                asked, body = pattern.split(" ", 1)
                for key, value in values.items():
                    asked = asked.replace(f"{{{key}}}", urllib.parse.quote(value, safe=""))
                    body = body.replace(f"{{{key}}}", value)
                query, body = (body, "") if body.startswith("?") else ("", body)
                status, answer = fetch(node, method, asked + query, body or (None if method == "GET" else "{}"))
                assert access not in CLOSED or status == 401 or values.get("user") == OWN, (route, answer)
                answers[f"{method} {asked}{query} {body}"] = status, answer
    return answers


def outcome(attempt, *arguments):
    try:
        return attempt(*arguments)
    except (pika.exceptions.AMQPError, rstream.exceptions.ServerError) as error:
        return repr(error)


def over_protocols(node, own, stream_port):
    def on_channel(vhost, method, *arguments, **options):
        with pika.BlockingConnection(own.parameters(vhost)) as connection:
            return repr(getattr(connection.channel(), method)(*arguments, **options))

    async def stream_exists(vhost):
        async with rstream.Producer(HOST, stream_port, vhost=vhost, username=OWN, password=PASSWORD) as producer:
            return await producer.stream_exists(f"{OTHER}-stream")

    answers = {}
    for vhost in OWN, "/", OTHER:
        answers[f"queue in {vhost}"] = outcome(lambda: on_channel(vhost, "queue_declare", OTHER, passive=True))  # noqa: B023
        answers[f"exchange in {vhost}"] = outcome(lambda: on_channel(vhost, "exchange_declare", OTHER, passive=True))  # noqa: B023
        answers[f"stream in {vhost}"] = outcome(asyncio.run, stream_exists(vhost))
        answers[f"AMQP 1.0 in {vhost}"] = amqp10_open(node.amqp, vhost)
    answers["events"] = outcome(on_channel, "/", "queue_bind", "listener", "amq.rabbitmq.event", "#")
    assert "ACCESS_REFUSED" in answers["events"]
    answers["STOMP"] = first_answer(LISTENERS["stomp"], own.stomp_login(OTHER))
    for user in OWN, OTHER + "?":
        answers[f"MQTT as {user}"] = first_answer(LISTENERS["mqtt"], packet(CONNECT, mqtt_login(user, OTHER, OTHER)))
    return answers


def amqp10_open(port, vhost):
    """Returns the error with which the broker answers `open`, if any."""
    with socket.create_connection((HOST, port), TIMEOUT_S) as connection:
        connection.sendall(opening(OWN, PASSWORD, vhost) + frame(CLOSE))
        answer = b"".join(iter(lambda: connection.recv(4096), b""))
    assert b"\0\x53\x18" in answer, answer
    return answer.rpartition(b"\0\x53\x18")[2]


def by_commands(node):
    login = ["ctl", "--node", f"{HOST}:{node.http}", "--user", OWN, "--password", PASSWORD]
    groups = re.findall(r"^  (\w[\w-]*) ", quorate("ctl", "--help").stdout, re.MULTILINE)
    lists = [group for group in groups if re.search(r"^  list ", quorate("ctl", group, "--help").stdout, re.MULTILINE)]
    assert {"queues", "users", "vhosts"} <= set(lists)
    results = {group: quorate(*login, group, "list", "--format", "json") for group in lists}
    return {
        f"ctl {group}": (without_clocks(json.loads(done.stdout or "null")), done.stderr)
        for group, done in results.items()
    }


@pytest.fixture
def node(new_cluster):
    with new_cluster(1, "\n".join(f'listen.{kind} = "{HOST}:{port}"' for kind, port in LISTENERS.items())) as cluster:
        cluster.stream_port = free_port()
        cluster.kill()
        config = cluster.folder / "n1.toml"
        config.write_text(config.read_text().replace('stream = "off"', f'stream = "{HOST}:{cluster.stream_port}"'))
        cluster.start()
        yield cluster


def test_no_answer_to_a_tenant_depends_on_another_tenant(node):
    with contextlib.ExitStack() as stack:
        own, other = Tenant(node, stack, OWN), Tenant(node, stack, OTHER)
        own.begin_work()
        node.api("PUT", f"permissions/%2F/{OWN}", ALL_RIGHTS)
        node.api("PUT", "queues/%2F/listener", {"durable": True})
        protocols_before = over_protocols(node, own, node.stream_port)
        until(own._is_counted)
        # Some reads have an effect the first time, such as the queue of the aliveness test.
        before = settled(lambda: over_http(node, own, other) | by_commands(node))
        other.begin_work()
        assert node.request("GET", "whoami", login=f"{OTHER}:wrong")[0] == 401
        after = over_http(node, own, other) | by_commands(node)
        assert {key: (before[key], after[key]) for key in before if before[key] != after[key]} == {}
        assert over_protocols(node, own, node.stream_port) == protocols_before
        # The totals of the node do change, and stock scrapers read them without a login. They name no tenant.
        with urllib.request.urlopen(f"http://{HOST}:{node.http}/metrics") as totals:
            assert not re.findall(rf'(?:vhost|user|queue|name)="(?:{OWN}|{OTHER})', totals.read().decode())
        assert sum(answer[0] == 200 for answer in after.values()) > 100


def settled(ask):
    """Returns the answers once they are the same twice in a row."""
    rounds = [ask()]

    def differences():
        return {key: (rounds[-2][key], answer) for key, answer in rounds[-1].items() if rounds[-2][key] != answer}

    until(lambda: rounds.append(ask()) or not differences(), differences, seconds=20)
    return rounds[-1]
