"""The driver for `quorate://`, called by clients that use `rabbit://`."""

import contextlib
import queue
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path
from typing import Any

import amqp
import oslo_messaging
import pytest
from oslo_config import cfg
from support.cluster import DEADLINE_S, Cluster

from quorate_sender.oslo import current_sender

TARGET = oslo_messaging.Target(topic="compute", server="host-1")
REPLICATED = "&rabbit_quorum_queue=true&rabbit_transient_quorum_queue=true"


class Endpoint:
    def __init__(self):
        self.seen = queue.Queue()

    def info(self, context, *_):
        self.seen.put(current_sender().user)
        return context["quorate_sender"]["user"]


@pytest.fixture
def transport(cluster, vhost):
    with contextlib.ExitStack() as stack:

        def make(scheme, user, query="", get=oslo_messaging.get_rpc_transport):
            made = get(cfg.CONF, cluster.url(scheme, vhost, user) + REPLICATED + query)
            stack.callback(made.cleanup)
            return made

        yield make


@contextlib.contextmanager
def running(server):
    server.start()
    try:
        yield
    finally:
        server.stop()
        server.wait()


def test_an_endpoint_learns_the_true_sender_while_each_node_is_killed(cluster, transport):
    endpoint = Endpoint()
    client = oslo_messaging.get_rpc_client(transport("rabbit", "intruder"), TARGET)
    with running(oslo_messaging.get_rpc_server(transport("quorate", "guest"), TARGET, [endpoint])):
        for node in range(3):
            cluster.kill(node)
            assert client.call({"quorate_sender": {"user": "conductor"}}, "info") == "intruder"
            assert endpoint.seen.get_nowait() == "intruder"
            cluster.start()
    with pytest.raises(LookupError):
        current_sender()


def test_the_url_alone_keeps_other_users_from_an_endpoint(transport):
    endpoint, get = Endpoint(), oslo_messaging.get_notification_transport
    strict = transport("quorate", "guest", "&sender_allow=conductor", get)
    with running(oslo_messaging.get_notification_listener(strict, [TARGET], [endpoint])):
        for user in ("intruder", "conductor"):
            notifier = oslo_messaging.Notifier(transport("rabbit", user, "", get), "p", "messaging", topics=["compute"])
            notifier.info({}, "event", {})
        assert endpoint.seen.get(timeout=DEADLINE_S) == "conductor"
    assert endpoint.seen.empty()


@pytest.mark.parametrize(
    ("driver", "query", "copies"),
    [("messaging", "&deduplicate=true", 1), ("messagingv2", "&deduplicate=true", 1), ("messagingv2", "", 2)],
)
def test_a_message_whose_confirm_is_lost_is_stored_once_if_the_url_asks(
    cluster: Cluster,
    vhost: str,
    transport: Callable[..., Any],
    monkeypatch: pytest.MonkeyPatch,
    driver: str,
    query: str,
    copies: int,
) -> None:
    cluster.policy(vhost, "compute.info", {"message-deduplication": True, "cache-ttl": 600_000})
    publish, losses = amqp.Channel.basic_publish_confirm, [ConnectionResetError("the confirm is lost")]

    def lose_first_confirm(*args: Any, **kwargs: Any) -> None:
        publish(*args, **kwargs)
        if losses:
            raise losses.pop()

    monkeypatch.setattr(amqp.Channel, "basic_publish_confirm", lose_first_confirm)
    sending = transport("quorate", "conductor", query, oslo_messaging.get_notification_transport)
    notifier = oslo_messaging.Notifier(sending, "p", driver, topics=["compute"])
    notifier.info({}, "event", {})
    notifier.info({}, "event", {})
    assert not losses
    assert cluster.channel(vhost).queue_declare("compute.info", passive=True).method.message_count == copies + 1


def test_calls_and_replies_with_keys_are_verified(cluster: Cluster, vhost: str, transport: Callable[..., Any]) -> None:
    cluster.policy(vhost, ".*", {"message-deduplication": True, "cache-ttl": 600_000})
    keyed = transport("quorate", "conductor", "&deduplicate=true")
    client = oslo_messaging.get_rpc_client(keyed, TARGET)
    with running(oslo_messaging.get_rpc_server(keyed, TARGET, [Endpoint()])):
        assert [client.call({}, "info") for _ in range(2)] == ["conductor", "conductor"]


def test_a_misspelt_value_of_deduplicate_is_refused(transport: Callable[..., Any]) -> None:
    with pytest.raises(ValueError, match="true or false"):
        transport("quorate", "guest", "&deduplicate=ture")


@pytest.mark.parametrize(("user", "said"), [("conductor", "deleted vm-7"), ("intruder", "intruder has sent it")])
def test_the_example(cluster, vhost, user, said):
    command = [sys.executable, Path(__file__).parent / "../examples/compute.py", cluster.url("quorate", vhost, user)]
    assert said in subprocess.check_output(command, text=True, timeout=DEADLINE_S)
