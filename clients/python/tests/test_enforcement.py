"""The broker protects consumers that know nothing of senders."""

import pytest
from pika import BasicProperties
from support.checks import refused
from support.cluster import Cluster, take


@pytest.fixture
def channel(cluster, vhost):
    channel = cluster.channel(vhost, "conductor")
    channel.exchange_declare("nova", "topic")
    channel.queue_declare("compute", durable=True)
    channel.queue_bind("compute", "nova", "compute.*")
    return channel


@pytest.mark.parametrize("guarded", ["nova", "compute"])
def test_no_way_leads_around_require_origin(cluster, vhost, channel, guarded):
    channel.exchange_declare("bound", "fanout")
    channel.exchange_bind("nova", "bound")
    channel.exchange_declare("alternate", arguments={"alternate-exchange": "nova"})
    before = cluster.channel(vhost, "intruder")
    before.basic_publish("nova", "compute.1", b"before")
    cluster.policy(vhost, guarded, {"require-origin": {"^compute": ["cond*"], r"^status\.{username}$": ["*"]}})
    before.basic_publish("nova", "status.intruder", b"")
    with refused("require-origin"):
        before.basic_publish("nova", "compute.1", b"")
    ways = [("bound", "compute.1", None), ("alternate", "compute.1", None)]
    ways += [("nova", "status.intruder", {header: ["compute.1"]}) for header in ("CC", "BCC")]
    ways += [("", "compute", None) if guarded == "compute" else ("nova", "status.other", None)]
    for exchange, key, headers in ways:
        with refused(f"require-origin of .* '{guarded}'"):
            cluster.channel(vhost, "intruder").basic_publish(exchange, key, b"", BasicProperties(headers=headers))
    channel.basic_publish("bound", "compute.1", b"after")
    assert [body for *_, body in take(channel, "compute", 2)] == [b"before", b"after"]


def test_stored_messages_pass_require_origin_only_from_named_queues(cluster, vhost, channel):
    cluster.policy(vhost, "compute", {"require-origin": ["conductor", "via:retry"]})
    channel.queue_declare("witness")
    channel.queue_bind("witness", "nova", "#")
    channel.exchange_declare("history", "x-recent-history")
    channel.basic_publish("history", "", b"replayed")
    channel.queue_bind("compute", "history")
    arguments = {"x-message-ttl": 0, "x-dead-letter-exchange": "nova", "x-dead-letter-routing-key": "compute.1"}
    for user, queue in (("intruder", "retry"), ("conductor", "detour"), ("conductor", "retry")):
        channel.queue_declare(queue, arguments=arguments)
        cluster.channel(vhost, user).basic_publish("", queue, f"{user} {queue}")
        take(channel, "witness")
    assert take(channel, "compute")[0][2] == b"conductor retry"
    move = cluster.request("POST", f"quorate/queues/{vhost}/witness/move", {"to": "compute"}, ("intruder", "intruder"))
    assert move.status_code == 401


@pytest.mark.parametrize("rules", ["conductor", [1], {"a": "b"}, {"(": ["a"]}], ids=str)
def test_a_wrong_rule_is_refused(cluster, vhost, rules):
    policy = {"pattern": ".*", "definition": {"require-origin": rules}}
    assert cluster.request("PUT", f"policies/{vhost}/p", policy).status_code == 400


def test_a_host_consumes_and_binds_only_what_its_certificate_names(cluster, vhost, channel):
    cluster.permit(vhost, "intruder", read=r"^(nova|compute\.{san})$")
    topics = {"exchange": "nova", "write": "^{username}$", "read": r"^compute\.{san}$"}
    cluster.api("PUT", f"topic-permissions/{vhost}/intruder", topics)
    host = cluster.channel(vhost, "intruder", certificate="host-1")
    for name in ("compute.host-1", "compute.host-2"):
        host.queue_declare(name)
    host.queue_bind("compute.host-1", "nova", "compute.host-1")
    channel.basic_publish("nova", "compute.host-1", b"own")
    assert take(host, "compute.host-1")[0][2] == b"own"
    with refused("topic 'compute.#'"):
        host.queue_bind("compute.host-1", "nova", "compute.#")
    for certificate, queue in (("host-1", "host-2"), ("localhost", "host-1"), (None, "host-1")):
        with refused("read access to queue"):
            cluster.channel(vhost, "intruder", certificate=certificate).basic_get(f"compute.{queue}")


def test_the_default_exchange_checks_the_queue_only_when_told(cluster, vhost, channel, tmp_path):
    cluster.permit(vhost, "intruder", write="^amq.default$")
    cluster.channel(vhost, "intruder").basic_publish("", "compute", b"")
    with Cluster(tmp_path, "--auth-default-exchange-checks-queue=true", nodes=1) as strict:
        strict.permit(strict.vhost("v", "intruder"), "intruder", write="^(amq.default|own)$")
        strict.channel("v", "intruder").basic_publish("", "own", b"")
        for key, headers in (("reply", None), ("own", {"CC": ["reply"]})):
            with refused("write access to queue 'reply'"):
                strict.channel("v", "intruder").basic_publish("", key, b"", BasicProperties(headers=headers))
        for key in ({"x-dead-letter-routing-key": "reply"}, {}):
            with refused("write access to queue"):
                strict.channel("v", "intruder").queue_declare("own", arguments={"x-dead-letter-exchange": "", **key})
