"""Each test has its own virtual host: `site` on three nodes, or `tuned` on a node with other settings."""

from contextlib import closing

import pytest

from nodes import Nodes, Tenant

TUNED = """
stomp.vhost = "fallback"
stomp.exchange = "news"
stomp.allow_anonymous = false
stomp.certificate_login = true
stomp.nack_requeue = false
stomp.frame_bytes_max = 20000
"""


@pytest.fixture(scope="session")
def new_nodes(tmp_path_factory):
    def new(size, settings=""):
        settings = f'auth.anonymous_user = "guest"\n{settings}'
        return Nodes(tmp_path_factory.mktemp("cluster"), size, ["stomp", "stomps"], settings)

    return new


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
    with closing(Tenant(nodes)) as site:
        yield site


@pytest.fixture
def tuned(tuned_node):
    with closing(Tenant(tuned_node)) as site:
        yield site
