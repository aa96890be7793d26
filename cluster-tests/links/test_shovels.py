"""Messages, rights, secrets and settings of shovels."""

import subprocess

import pytest

from brokers import BINARY
from harness import HOST, free_port, until
from sites import ALL_RIGHTS, PASSWORD, Site


def test_bodies_and_properties_arrive_as_they_were(way):
    sizes = [1, 131_064, 131_065, 3_000_000]
    way.source.queue("in")
    way.destination.queue("out")
    for number, size in enumerate(sizes):
        way.source.send("in", [number], size=size, correlation_id="c", priority=2, headers={"h": "ü"})
    way.start(dest_add_timestamp_header=True, dest_publish_properties={"content_type": "text/plain"})
    received = way.destination.take("out", len(sizes))
    assert [message.size for message in received] == sizes
    last = received[-1].properties
    assert (last.correlation_id, last.priority, last.content_type, last.headers["h"]) == ("c", 2, "text/plain", "ü")
    assert last.headers["x-shovelled-timestamp"] > 0


def test_a_shovel_that_stops_returns_its_messages_uncounted(near):
    near.queue("in", queue_type="quorum", delivery_limit=0)
    near.send("in", range(300))
    near.define(
        "shovel",
        src_uri=near.local,
        src_queue="in",
        dest_uri=near.local,
        dest_exchange="amq.direct",
        src_prefetch_count=100,
    )
    near.link("failed", pending=100)
    assert near.broker.ctl("links", "stop", "shovel", "link", "--vhost", near.name).returncode == 0
    assert sorted(near.numbers("in", 300)) == list(range(300))
    assert "an operator has stopped it" in near.broker.ctl("links", "list").stdout


def test_a_worker_that_polls_is_demand(near, far):
    near.queue("q")
    far.queue("q")
    far.send("q", [1])
    near.define("shovel", src_uri=far.uri(), src_queue="q", dest_uri=near.local, dest_queue="q", src_on_demand=True)
    near.link(backlog=1, forwarded=0)
    with near.channel() as channel:
        assert until(lambda: channel.basic_get("q", auto_ack=True)[2]) == b"1"


def test_a_local_end_has_the_rights_of_the_user_who_set_it(near):
    near.tag_user("policymaker")
    near.queue("secret")
    near.send("secret", [1])
    rights = f"permissions/{near.name}/{near.name}"
    near.broker.api("PUT", rights, {**ALL_RIGHTS, "read": "^$"})
    near.define("shovel", near.login, src_uri=near.local, src_queue="secret", dest_uri=near.local, dest_queue="out")
    near.link("failed", "ACCESS_REFUSED", user=near.name)
    near.broker.api("PUT", rights, ALL_RIGHTS)
    assert near.numbers("out", 1) == [1]
    near.broker.api("PUT", rights, {**ALL_RIGHTS, "read": "^$"})
    near.link("failed", "ACCESS_REFUSED")
    with pytest.raises(AssertionError, match="may not connect to vhost"):
        near.define("shovel", near.login, src_uri="amqp://", src_queue="q", dest_uri=near.local)
    here = f"{HOST}:{near.broker.amqp}"
    for uri, reason in (
        (f"amqp://{here}", "loopback user"),
        (f"amqps://u:p@{here}?keyfile=k", "an administrator has to"),
    ):
        near.define("shovel", near.login, src_uri=uri, src_queue="q", dest_uri=near.local)
        near.link("failed", reason)


def test_passwords_show_only_to_administrators_and_survive_an_edit(near, other):
    near.define(
        "shovel", src_uri=other.uri(), src_queue="in", dest_uri=near.local, dest_queue="out", add_forward_headers=True
    )
    near.link()
    path = f"parameters/shovel/{near.name}/link"
    for shown in "shovels", "quorate/links", "connections":
        assert PASSWORD not in str(near.broker.api("GET", shown)), shown
    near.tag_user("policymaker,monitoring")
    for shown in "parameters", f"parameters/shovel/{near.name}", f"shovels/vhost/{near.name}/link", path:
        assert other.uri() in str(near.broker.api("GET", shown)), shown
        assert PASSWORD not in str(near.broker.api("GET", shown, None, near.login)), shown
    value = near.broker.api("GET", path, None, near.login)["value"] | {"dest-queue": "next"}
    assert near.broker.request("PUT", path, {"value": value}, near.login)[0] == 400
    assert near.broker.request("POST", f"quorate/links/shovel/{near.name}/link/start", None, near.login)[0] == 401
    near.broker.api("PUT", path, {"value": value})
    assert [one["value"] for one in near.get("definitions")["parameters"]] == [value | {"src-uri": other.uri()}]
    until(lambda: "next" in [queue["name"] for queue in near.get("queues")])
    other.send("in", [1])
    (entry,) = near.take("next", 1)[0].properties.headers["x-shovelled"]
    assert entry["src-uri"] == other.uri().replace(f"{other.login}@", "")


def test_an_import_starts_only_new_links(near):
    value = {"src-uri": near.local, "src-queue": "in", "dest-uri": near.local, "dest-queue": "out"}
    document = {"parameters": [{"vhost": near.name, "component": "shovel", "name": "link", "value": value}]}
    for query in "?links=stopped", "":
        near.broker.api("POST", f"definitions{query}", document)
        near.link("stopped", "without being started")
    assert near.get("queues") == []
    near.order("start")
    near.link(user="guest")
    near.broker.api("DELETE", f"parameters/shovel/{near.name}/link")
    near.broker.api("POST", "definitions", document)
    near.link(user=None)


def test_tls_is_verified_and_the_settings_limit_hosts_and_sizes(near, new_cluster, tmp_path):
    for words in ["ca"], ["node", "n1", HOST], ["client", "guest"]:
        subprocess.run([BINARY, "certs", "--dir", tmp_path, *words], check=True, capture_output=True)
    port = free_port()
    settings = f"""
        listen.amqps = "{HOST}:{port}"
        tls.certificate = "{tmp_path}/n1.pem"
        tls.key = "{tmp_path}/n1.key"
        tls.ca = "{tmp_path}/ca.pem"
        tls.client_certificates = "required"
        links.hosts = ["localhost"]
        limits.message_bytes_max = 100000
    """
    with new_cluster(1, settings) as cluster:
        secure = Site(cluster)
        uri = (
            secure.uri(port).replace("amqp:", "amqps:") + f"?certfile={tmp_path}/guest.pem&keyfile={tmp_path}/guest.key"
        )
        near.define("shovel", src_uri=near.local, src_queue="in", dest_uri=uri, dest_queue="out")
        near.link("failed", "certificate")
        near.define(
            "shovel",
            src_uri=near.local,
            src_queue="in",
            dest_uri=f"{uri}&cacertfile={tmp_path}/ca.pem",
            dest_queue="out",
        )
        near.link()
        near.send("in", [1], size=90_000)
        assert secure.numbers("out", 1) == [1]
        near.send("in", [2], size=900_000, message_id="large")
        near.link("failed", "message-id 'large'")
        near.order("stop")

        secure.define("shovel", src_uri=near.uri(), src_queue="in", dest_uri=secure.local, dest_queue="out")
        secure.link("failed", "links.hosts")
        secure.define(
            "shovel",
            src_uri=near.uri().replace(HOST, "localhost"),
            src_queue="in",
            dest_uri=secure.local,
            dest_queue="out",
        )
        secure.link("failed", "larger than limits.message_bytes_max")
    assert [message.size for message in near.take("in", 1)] == [900_000]
