"""The recipe of docs/how-to/run-openstack.md, with smaller sizes. RPC and notifications share a vhost and a user."""

import contextlib
import re
import shlex
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import oslo_messaging
import pytest
from oslo_config import cfg
from support.cluster import DEADLINE_S, until

PAGE = Path(__file__).parents[3] / "docs/how-to/run-openstack.md"
TARGET = oslo_messaging.Target(topic="compute", server="host-1")
REPLICATED = "&rabbit_quorum_queue=true&rabbit_transient_quorum_queue=true"
PAYLOAD = {"data": "x" * 8000}
# Their size is twice the quota.
NOTIFICATIONS = 100


class Endpoint:
    def ping(self, _context):
        return "pong"


def follow_recipe(cluster, vhost):
    for command in re.findall(r"^quorate ctl (.*)", PAGE.read_text(), re.MULTILINE):
        words = shlex.split(re.sub(r"0000\b", "", command))
        done = cluster.ctl(*(vhost if word == "/" else word for word in words))
        assert done.returncode == 0, done.stdout


@pytest.mark.parametrize("options", ["", REPLICATED], ids=["defaults", "replicated"])
def test_unread_notifications_do_not_block_rpc(cluster, vhost, options):
    follow_recipe(cluster, vhost)
    url = cluster.url("rabbit", vhost, "conductor") + options
    rpc = oslo_messaging.get_rpc_transport(cfg.CONF, url)
    notifications = oslo_messaging.get_notification_transport(cfg.CONF, url)
    server = oslo_messaging.get_rpc_server(rpc, TARGET, [Endpoint()])

    def notify(topic, rounds):
        notifier = oslo_messaging.Notifier(notifications, "nova", "messagingv2", topics=[topic])
        for _ in rounds:
            notifier.info({}, "event", PAYLOAD)

    def is_blocked():
        return any(one["state"] == "blocked" for one in cluster.api("GET", f"vhosts/{vhost}/connections"))

    with contextlib.ExitStack() as stack:
        server.start()
        for end in (rpc.cleanup, notifications.cleanup, server.wait, server.stop):
            stack.callback(end)
        pool = stack.enter_context(ThreadPoolExecutor())
        # Releases the notifier if the test fails.
        stack.callback(cluster.api, "DELETE", f"vhost-limits/{vhost}/max-stored-bytes-per-connection")

        pool.submit(notify, "versioned_notifications", range(NOTIFICATIONS)).result(DEADLINE_S)
        until(lambda: cluster.api("GET", f"queues/{vhost}/versioned_notifications.info").get("messages") == 2)

        stop = threading.Event()
        stack.callback(stop.set)
        notifying = pool.submit(notify, "missed_by_the_policy", iter(stop.is_set, True))
        until(is_blocked)
        assert oslo_messaging.get_rpc_client(rpc, TARGET).call({}, "ping") == "pong"
        assert is_blocked()
        stop.set()
        cluster.api("DELETE", f"queues/{vhost}/missed_by_the_policy.info/contents")
        notifying.result(DEADLINE_S)
