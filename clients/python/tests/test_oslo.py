"""The driver for `quorate://`, called by clients that use `rabbit://`."""

import contextlib
import queue
import subprocess
import sys
from pathlib import Path

import oslo_messaging
import pytest
from oslo_config import cfg
from support.cluster import DEADLINE_S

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


@pytest.mark.parametrize(("user", "said"), [("conductor", "deleted vm-7"), ("intruder", "intruder has sent it")])
def test_the_example(cluster, vhost, user, said):
    command = [sys.executable, Path(__file__).parent / "../examples/compute.py", cluster.url("quorate", vhost, user)]
    assert said in subprocess.check_output(command, text=True, timeout=DEADLINE_S)
