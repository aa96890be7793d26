"""A cluster is closed by its secret, and a node that loses its disk comes back to it."""

import itertools
import json
import shutil
import signal

import pika
import pytest

from brokers import Cluster, quorate
from harness import HOST, until
from sites import Site


class Machines(Cluster):
    """Nodes that share no state directory. Each reads its secrets from a file of its own."""

    def __init__(self, folder):
        super().__init__(folder, 3)
        for name in self.ports:
            self.set_secrets(name, "the first secret")
            with (folder / f"{name}.toml").open("a") as config:
                config.write(f'\nnode.state_dir = "{folder / name}.state"\n')
                config.write(f'cluster.secret_file = "{folder / name}.secret"\n')

    def set_secrets(self, name, *secrets):
        draft = self.folder / "draft"
        draft.write_text("".join(f"{secret}\n" for secret in secrets))
        draft.replace(self.folder / f"{name}.secret")

    def reload(self, name):
        self.processes[name].send_signal(signal.SIGHUP)

    def wipe(self, name):
        self.kill(name)
        shutil.rmtree(self.folder / name)

    def problems(self):
        return {problem["kind"] for problem in self.api("GET", "quorate/problems")["problems"]}

    def can_lose_a_node(self):
        status = json.loads(self.ctl("cluster", "status", "--format", "json").stdout)
        return status["waiting"] is None and all(len(group["members"]) == 3 for group in status["groups"])

    def running(self):
        return sum(node["running"] for node in self.api("GET", "nodes"))


@pytest.fixture
def machines(tmp_path):
    cluster = Machines(tmp_path)
    try:
        cluster.start()
        yield cluster
    finally:
        cluster.kill()
    assert not [name for name in cluster.ports if "first secret" in cluster.log(name)]


@pytest.fixture
def site(machines):
    site = Site(machines)
    site.queue("q")
    site.send("q", range(10))
    return site


def test_a_wrong_secret_is_named_on_both_sides(machines):
    assert machines.ctl("cluster", "secret").stdout == "the first secret\n"
    machines.stop("n3")
    machines.set_secrets("n3", "another")
    machines.launch("n3")
    for name in machines.ports:
        until(lambda: "it has another cluster secret" in machines.log(name), name)  # noqa: B023
    until(lambda: "handshake_fails" in machines.problems(), machines.problems)
    assert machines.running() == 2


def test_the_secret_is_rotated_while_the_nodes_run(machines, site):
    for changes, secrets in enumerate([["the first secret", "the second"], ["the second"]], 1):
        for name in machines.ports:
            machines.set_secrets(name, *secrets)
            machines.reload(name)
            until(lambda: machines.log(name).count("new cluster secrets are in use") == changes)  # noqa: B023
            site.send("q", [0])
    machines.kill("n2")
    machines.start()
    assert site.depth("q") == 16
    machines.stop("n3")
    machines.set_secrets("n3", "the first secret")
    machines.launch("n3")
    until(lambda: "it has another cluster secret" in machines.log("n3"))


def test_no_direct_reply_is_lost_when_a_secret_is_withdrawn(machines):
    def connect(name):
        return pika.BlockingConnection(pika.ConnectionParameters(HOST, machines.ports[name]["amqp"], heartbeat=0))

    def use(*secrets):
        for name in machines.ports:
            changes = machines.log(name).count("new cluster secrets are in use")
            machines.set_secrets(name, *secrets)
            machines.reload(name)
            while machines.log(name).count("new cluster secrets are in use") == changes:
                reply()
            reply()

    def reply():
        for _ in range(20):
            sent.append(str(len(sent)).encode())
            server.basic_publish("", address, sent[-1])

    sent, received = [], []
    with connect("n1") as serving, connect("n2") as asking:
        server, asker = serving.channel(), asking.channel()
        requests = server.queue_declare("", exclusive=True).method.queue
        server.confirm_delivery()
        asker.basic_consume("amq.rabbitmq.reply-to", lambda *delivery: received.append(delivery[3]), auto_ack=True)
        asker.basic_publish("", requests, b"", pika.BasicProperties(reply_to="amq.rabbitmq.reply-to"))
        address = next(server.consume(requests, auto_ack=True))[1].reply_to
        for old, new in itertools.pairwise(["the first secret", "the second", "the third", "the fourth"]):
            use(new, old)
            use(new)
        until(lambda: asking.process_data_events(0.05) or sent[-1] in received)
    assert received == sent


def test_a_secret_file_that_is_emptied_leaves_the_secret_in_use(machines):
    machines.set_secrets("n1")
    machines.reload("n1")
    until(lambda: "secret_unreadable" in machines.problems(), machines.problems)
    machines.kill("n2")
    machines.start()


def test_emptied_nodes_wait_for_their_cluster_until_they_are_reset(machines, site):
    machines.kill("n2", "n3")
    machines.wipe("n1")
    machines.launch("n1")
    until(lambda: "quorate reset" in machines.log("n1"), lambda: machines.log("n1"))
    machines.start()
    assert site.depth("q") == 10

    machines.kill()
    for name in machines.ports:
        done = quorate("reset", "--config", machines.folder / f"{name}.toml")
        assert "has forgotten its cluster" in done.stdout, done.stderr
        assert list((machines.folder / name).glob("store.reset-*"))
    machines.start()
    assert [vhost["name"] for vhost in machines.api("GET", "vhosts")] == ["/"]


def joining_the_first(folder):
    cluster = Machines(folder)
    for name in cluster.ports:
        seeds = "" if name == "n1" else f'cluster.seeds = ["{HOST}:{cluster.ports["n1"]["peer"]}"]'
        config = folder / f"{name}.toml"
        lines = [seeds if line.startswith("cluster.nodes") else line for line in config.read_text().splitlines()]
        config.write_text("\n".join(lines))
    return cluster


def test_a_node_that_has_lost_its_secret_too_stops_serving_when_its_members_return(tmp_path):
    cluster = joining_the_first(tmp_path)
    try:
        cluster.start()
        until(cluster.can_lose_a_node)
        cluster.kill("n2", "n3")
        cluster.wipe("n1")
        shutil.rmtree(tmp_path / "n1.state")
        config = tmp_path / "n1.toml"
        config.write_text(config.read_text().replace("cluster.secret_file", "# cluster.secret_file"))
        cluster.launch("n1")
        until(lambda: cluster.is_ready("n1"))
        cluster.launch("n2")
        until(lambda: "second_cluster" in cluster.problems(), cluster.problems)
        assert not cluster.is_ready("n1")
    finally:
        cluster.kill()


def test_a_first_node_without_seeds_finds_its_members_again(tmp_path):
    cluster = joining_the_first(tmp_path)
    try:
        cluster.start()
        site = Site(cluster)
        record = next((tmp_path / "n1.state").glob("node-*.toml"))
        until(lambda: record.read_text().count(HOST) == 2, record.read_text)
        until(cluster.can_lose_a_node)
        cluster.wipe("n1")
        cluster.start()
        assert site.name in [vhost["name"] for vhost in cluster.api("GET", "vhosts")]

        # Without its record too, it has only the calls of the others to go by.
        until(cluster.can_lose_a_node)
        cluster.wipe("n1")
        shutil.rmtree(tmp_path / "n1.state")
        cluster.launch("n1")
        until(lambda: "dials this one as a member" in cluster.log("n1"), lambda: cluster.log("n1"))
        assert cluster.request("GET", "vhosts")[0] == 503
    finally:
        cluster.kill()


@pytest.mark.parametrize("is_then_configured", [False, True])
def test_a_trial_node_whose_directory_is_deleted_starts_anew(tmp_path, is_then_configured):
    cluster = Cluster(tmp_path, 1)
    config = tmp_path / "n1.toml"
    configured = config.read_text()
    config.write_text("\n".join(line for line in configured.splitlines() if "cluster.nodes" not in line))
    try:
        cluster.start()
        Site(cluster)
        cluster.kill()
        shutil.rmtree(tmp_path / "n1")
        if is_then_configured:
            config.write_text(configured)
        cluster.start()
        assert [vhost["name"] for vhost in cluster.api("GET", "vhosts")] == ["/"]
    finally:
        cluster.kill()


def test_a_certificate_that_the_own_authority_rejects_is_not_used(tmp_path):
    for authority in "own", "foreign":
        for words in ["ca"], ["node", "n1", HOST], ["node", "n2", HOST]:
            quorate("certs", "--dir", tmp_path / authority, *words).check_returncode()
    cluster = Cluster(tmp_path, 2, f'peer_tls.mode = "required"\npeer_tls.ca = "{tmp_path}/own/ca.pem"')
    for name in cluster.ports:
        with (tmp_path / f"{name}.toml").open("a") as config:
            config.write(f'\npeer_tls.certificate = "{tmp_path}/own/{name}.pem"')
            config.write(f'\npeer_tls.key = "{tmp_path}/own/{name}.key"')
    try:
        cluster.start()
        for file in "n1.pem", "n1.key":
            shutil.copy(tmp_path / "foreign" / file, tmp_path / "own")
        cluster.processes["n1"].send_signal(signal.SIGHUP)
        until(lambda: "certificate_refused" in Machines.problems(cluster))
        cluster.kill("n2")
        cluster.start()
        Site(cluster)
    finally:
        cluster.kill()
