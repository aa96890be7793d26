"""Each test has its own virtual host: `site` for PLAIN, `both` for PLAIN and CURVE, and `tuned` with other settings."""

from contextlib import closing

import pytest

from nodes import Nodes
from sockets import SERVER_SECRET, ZmqTenant

TUNED = """
auth.anonymous_user = "guest"
zeromq.vhost = "fallback"
zeromq.queue = "inbox"
zeromq.exchange = "amq.fanout"
zeromq.prefetch = 3
limits.message_bytes_max = 65536
"""


@pytest.fixture(scope="session")
def cluster(tmp_path_factory):
    key = tmp_path_factory.mktemp("cluster") / "curve.key"
    key.write_bytes(SERVER_SECRET + b"\n")
    settings = f'zeromq.curve_secret_key_file = "{key}"\nzeromq.allow_anonymous = false\nauth.anonymous_user = "guest"'
    with Nodes(key.parent, 3, ["zeromq"], settings) as nodes:
        yield nodes


@pytest.fixture
def nodes(cluster):
    cluster.start()
    return cluster


@pytest.fixture(scope="session")
def tuned_node(tmp_path_factory):
    with Nodes(tmp_path_factory.mktemp("tuned"), 1, ["zeromq"], TUNED) as node:
        yield node


@pytest.fixture
def site(nodes):
    with closing(ZmqTenant(nodes)) as site:
        yield site


@pytest.fixture(params=["PLAIN", "CURVE"])
def both(site, request):
    site.uses_curve = request.param == "CURVE"
    return site


@pytest.fixture
def tuned(tuned_node):
    with closing(ZmqTenant(tuned_node)) as site:
        yield site
