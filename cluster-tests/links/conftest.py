"""Links run at `near`. The other end, `far`, is a second cluster, and with RABBITMQ_HTTP also a RabbitMQ."""

import contextlib
import os
import resource

import pytest

from brokers import Cluster, rabbitmq
from sites import PASSWORD, Site

RABBITMQ = os.environ.get("RABBITMQ_HTTP")
# A proxy has two sockets for each of a thousand clients.
resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)


def pytest_addoption(parser):
    parser.addoption("--sample", action="store_true", help="run each test only with its first parameters")


@pytest.hookimpl(trylast=True)
def pytest_collection_modifyitems(config, items):
    if config.getoption("sample"):
        first = {}
        for item in items:
            first.setdefault((item.path, item.originalname), item)
        items[:] = first.values()


@pytest.fixture(scope="session")
def new_cluster(tmp_path_factory):
    @contextlib.contextmanager
    def running(size, settings="", backup=None, options=()):
        cluster = Cluster(tmp_path_factory.mktemp("cluster"), size, settings)
        try:
            if backup:
                cluster.restore(backup, *options).check_returncode()
            cluster.start()
            yield cluster
        finally:
            cluster.kill()
        logs = "".join(log.read_text() for log in cluster.folder.glob("*.log"))
        assert not [line for line in logs.splitlines() if PASSWORD in line or "panicked" in line]

    return running


@pytest.fixture(scope="session")
def clusters(new_cluster):
    with new_cluster(3) as first, new_cluster(3) as second:
        yield first, second


def site_of(broker):
    site = Site(broker)
    yield site
    if isinstance(broker, Cluster):
        broker.start()
    site.close()


@pytest.fixture
def near(clusters):
    yield from site_of(clusters[0])


@pytest.fixture
def other(clusters):
    yield from site_of(clusters[1])


@pytest.fixture(params=["quorate", "rabbitmq"] if RABBITMQ else ["quorate"])
def far(request, clusters):
    yield from site_of(clusters[1] if request.param == "quorate" else rabbitmq(RABBITMQ))


class Way:
    """A shovel of `near` from the queue `in` to the queue `out`."""

    def __init__(self, near, source, destination, protocol):
        self.near, self.source, self.destination, self.protocol = near, source, destination, protocol

    def start(self, login="guest:guest", **keys):
        for side, site, queue in ("src", self.source, "in"), ("dest", self.destination, "out"):
            keys.setdefault(f"{side}_uri", site.local if site is self.near else site.uri())
            if site is not self.near and self.protocol == "amqp10":
                keys |= {f"{side}_protocol": "amqp10", f"{side}_address": f"/queues/{queue}"}
            elif f"{side}_exchange" not in keys:
                keys[f"{side}_queue"] = queue
        self.near.define("shovel", login, **keys)


def way_of(name, near, far):
    direction, _, protocol = name.partition(" ")
    return Way(near, far if direction == "pull" else near, far if direction == "push" else near, protocol)


@pytest.fixture(params=["pull", "push", "inside"])
def way091(request, near, far):
    return way_of(request.param, near, far)


@pytest.fixture(params=["pull", "push", "inside", "pull amqp10", "push amqp10"])
def way(request, near, far):
    return way_of(request.param, near, far)
