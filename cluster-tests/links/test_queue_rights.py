"""AMQP and the HTTP API allow the same on each kind of queue, and only totals are shown without a login."""

import base64
import contextlib
import http.client
import itertools
from urllib.parse import quote

import pika
import pytest

from device import Device
from harness import HOST, TIMEOUT_S, free_port
from sites import ALL_RIGHTS, Site

NO_RIGHTS = dict.fromkeys(ALL_RIGHTS, "")
# All need the tag `management` for HTTP. The operator is an administrator without permissions.
USERS = {
    "administrator": ("administrator", ALL_RIGHTS),
    "operator": ("administrator", NO_RIGHTS),
    "all": ("management", ALL_RIGHTS),
    "narrow": ("management", ALL_RIGHTS),
    "reader": ("management", NO_RIGHTS | {"read": ".*"}),
    "none": ("management", NO_RIGHTS),
}
READ, ALL = {"get", "purge"}, {"get", "purge", "delete"}
ORDINARY = {"administrator": ALL, "all": ALL, "narrow": ALL, "reader": READ}
# What AMQP allows, by the kind of queue and the user.
ALLOWED = {
    "classic": ORDINARY,
    "quorum": ORDINARY,
    "stream": ORDINARY,
    "exclusive": {},
    "session": ORDINARY | {"narrow": set()},
    "share": ORDINARY | {"narrow": set()},
    "state": {"administrator": {"purge", "delete"}, "all": {"purge"}, "narrow": {"purge"}, "reader": {"purge"}},
}
GET = {"count": 1, "ackmode": "ack_requeue_true", "encoding": "auto"}
# Each route, with the AMQP method whose rights it needs.
ROUTES = {
    "get": ("get", "POST", "queues/{}/get", GET),
    "browse": ("get", "GET", "quorate/queues/{}/messages", None),
    "search": ("get", "GET", "quorate/queues/{}/messages/search?selector=true", None),
    "purge": ("purge", "DELETE", "queues/{}/contents", None),
    "pause": ("delete", "PUT", "queues/{}/pause", None),
    "delete": ("delete", "DELETE", "queues/{}", None),
}
MQTT, PROMETHEUS = free_port(), free_port()
TOKEN = "the-token-of-the-scraper"
NUMBERS = itertools.count()


@pytest.fixture(scope="module")
def node(new_cluster):
    listeners = f'listen.mqtt = "{HOST}:{MQTT}"\nlisten.prometheus = "{HOST}:{PROMETHEUS}"'
    with new_cluster(1, f"{listeners}\nmanagement.metrics_token = '{TOKEN}'") as cluster:
        for name, (tags, _) in USERS.items():
            cluster.api("PUT", f"users/{name}", {"password": name, "tags": tags})
        yield cluster


@pytest.fixture
def site(node):
    with contextlib.closing(Site(node)) as site:
        for name, (_, rights) in USERS.items():
            node.api("PUT", f"permissions/{site.name}/{name}", rights)
        own_topics = {"exchange": "amq.topic", "write": r"^own\.", "read": r"^own\."}
        node.api("PUT", f"topic-permissions/{site.name}/narrow", own_topics)
        yield site


@contextlib.contextmanager
def new_queue(site, kind):
    """Makes a queue as guest, who stays connected if it is exclusive or of MQTT."""
    name = f"q{next(NUMBERS)}"
    if kind == "exclusive":
        with site.channel() as channel:
            yield channel.queue_declare(name, exclusive=True).method.queue
    elif kind in ("session", "share", "state"):
        with contextlib.closing(Device(site, MQTT, name)) as device:
            device.subscribe(f"$share/{name}/plant/#" if kind == "share" else "plant/#")
            names = {"session": f"mqtt-subscription-{name}qos1", "share": f"mqtt-share-{name}/plant/#"}
            yield names.get(kind, "amq.state")
    else:
        site.queue(name, queue_type=kind)
        yield name


def amqp_allows(site, user, method, queue):
    """A method that the queue does not support counts as allowed, since that is found after the rights."""
    parameters = pika.ConnectionParameters(HOST, site.broker.amqp, site.name, pika.PlainCredentials(user, user))
    try:
        with pika.BlockingConnection(parameters) as connection:
            channel = connection.channel()
            {"get": channel.basic_get, "purge": channel.queue_purge, "delete": channel.queue_delete}[method](queue)
    except (pika.exceptions.ChannelClosedByBroker, pika.exceptions.ConnectionClosedByBroker) as closed:
        if closed.reply_code in (403, 405):
            return False
        assert "stream" in closed.reply_text, "only a stream lacks a method"
    return True


def http_allows(site, user, route, queue):
    _, verb, path, body = ROUTES[route]
    status, answer = site.broker.request(verb, path.format(f"{site.name}/{quote(queue, '')}"), body, f"{user}:{user}")
    if status // 100 == 2:
        return True
    assert status in (400, 401), (route, answer)
    if status == 401 or any(text in answer["reason"] for text in ("exclusive", "state of MQTT")):
        return False
    is_supported = "stream" not in answer["reason"] and (route, queue) != ("pause", "amq.state")
    assert not is_supported, (route, answer)
    return True


@pytest.mark.parametrize("kind", ALLOWED)
def test_http_allows_what_amqp_allows(site, kind):
    over_amqp, over_http, expected = {}, {}, {}
    for user in USERS:
        with new_queue(site, kind) as queue:
            over_amqp[user] = {one for one in ("get", "purge", "delete") if amqp_allows(site, user, one, queue)}
        with new_queue(site, kind) as queue:
            over_http[user] = {route for route in ROUTES if http_allows(site, user, route, queue)}
        expected[user] = {route for route, (method, *_) in ROUTES.items() if method in over_amqp[user]}
    # Over HTTP an administrator needs no permissions, and may clear up after a client.
    if kind == "exclusive":
        expected["administrator"] = {"browse", "purge", "pause", "delete"}
    # The route `get` opens a connection as its user.
    expected["operator"] = expected["administrator"] - {"get"}
    assert over_http == expected
    assert over_amqp == {user: ALLOWED[kind].get(user, set()) for user in USERS}


def status_of(port, path, user=None, **headers):
    if user:
        headers["Authorization"] = "Basic " + base64.b64encode(f"{user}:{user}".encode()).decode()
    with contextlib.closing(http.client.HTTPConnection(HOST, port, timeout=TIMEOUT_S)) as connection:
        connection.request("GET", path, headers=headers)
        return connection.getresponse().status


TOTALS = ["/metrics", "/metrics/", "/metrics/memory-breakdown"]
WITH_NAMES = ["/metrics/per-object", "/metrics/detailed"]


def test_names_on_the_management_port_need_a_monitoring_user_or_the_token(node, site):
    site.queue("q")
    node.api("PUT", "users/monitor", {"password": "monitor", "tags": "monitoring"})
    for path in [*WITH_NAMES, "/quorate/v1/cluster", f"/quorate/v1/queues/{site.name}/q"]:
        assert [status_of(node.http, path, user) for user in (None, "all", "monitor")] == [401, 401, 200], path
        assert [status_of(node.http, path, Authorization=f"Bearer {one}") for one in (TOKEN, "x")] == [200, 401], path
    assert status_of(node.http, "/api/overview", Authorization=f"Bearer {TOKEN}") == 401


def test_probes_and_totals_need_no_login(node):
    for path in "/health/live", "/health/ready", "/healthz/live", "/healthz/ready", "/healthz/startup", *TOTALS:
        assert status_of(node.http, path) == 200, path


def test_the_prometheus_port_shows_names_only_to_its_own_machine(node):
    for path in TOTALS + WITH_NAMES:
        assert status_of(PROMETHEUS, path) == 200, path
        assert status_of(PROMETHEUS, path, Forwarded="for=203.0.113.7") == (200 if path in TOTALS else 401), path
    assert status_of(PROMETHEUS, "/quorate/v1/cluster") == 404


def test_public_metrics_opens_the_names(new_cluster):
    with new_cluster(1, "management.public_metrics = true") as cluster:
        assert {status_of(cluster.http, path) for path in [*WITH_NAMES, "/quorate/v1/cluster"]} == {200}
