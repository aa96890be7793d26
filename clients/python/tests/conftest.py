"""Starts what the tests share. QUORATE_BINARY names the broker; everything listens on loopback."""

import uuid

import pytest
from support.cluster import Cluster


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with Cluster(tmp_path_factory.mktemp("cluster")) as cluster:
        yield cluster


@pytest.fixture
def vhost(cluster):
    """A new virtual host in which `guest`, `conductor` and `intruder` may do everything."""
    return cluster.vhost(uuid.uuid4().hex, "conductor", "intruder")
