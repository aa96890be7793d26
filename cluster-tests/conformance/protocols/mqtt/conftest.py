"""Each test has its own virtual host: `site` for MQTT 5, `both` for 3.1.1 and 5, and `tuned` with other settings."""

from contextlib import closing

import pytest

from client import MqttTenant
from nodes import Nodes
from packets import V5, V311

LISTENERS = ["mqtt", "mqtts"]
TUNED = """
auth.anonymous_user = "guest"
mqtt.vhost = "fallback"
mqtt.exchange = "devices"
mqtt.certificate_login = true
mqtt.disconnect_on_unauthorized = false
mqtt.session_expiry_s_max = 1
mqtt.prefetch = 3
mqtt.topic_aliases_max = 2
mqtt.retained_max = 3
mqtt.retained_bytes_max = 10000
limits.message_bytes_max = 65536
"""


@pytest.fixture(scope="session")
def new_nodes(tmp_path_factory):
    return lambda size, settings="": Nodes(tmp_path_factory.mktemp("cluster"), size, LISTENERS, settings)


@pytest.fixture(scope="session")
def nodes(new_nodes):
    with new_nodes(3) as nodes:
        yield nodes


@pytest.fixture(scope="session")
def tuned_node(new_nodes):
    with new_nodes(1, TUNED) as node:
        yield node


@pytest.fixture
def site(nodes):
    with closing(MqttTenant(nodes, V5)) as site:
        yield site


@pytest.fixture(params=[V311, V5], ids=["3.1.1", "5"])
def both(site, request):
    site.version = request.param
    return site


@pytest.fixture
def tuned(tuned_node):
    with closing(MqttTenant(tuned_node, V5)) as site:
        tuned_node.api("PUT", f"exchanges/{site.name}/devices", {"type": "topic", "durable": True})
        yield site
