"""Causes each problem and each reason why messages wait on real nodes, and reads it back."""

import contextlib
import ctypes
import errno
import mmap
import os
import socket
import subprocess
import threading
import time
from pathlib import Path

import pika
import pytest

import brokers
from brokers import Broker, Cluster, quorate
from harness import HOST, TIMEOUT_S, free_port, until
from proxy import Proxy
from sites import Site

slow = pytest.mark.slow
SHIM = os.environ.get("QUORATE_SHIM")
needs_shim = pytest.mark.skipif(not SHIM, reason="QUORATE_SHIM does not name the library of cluster-tests/shim")
FIVE_MINUTES_NS = 300 * 10**9
DAY_NS = 86_400 * 10**9


def nodes(cluster):
    return [Broker(cluster.ports[name]["http"], cluster.ports[name]["amqp"]) for name in cluster.processes]


def problems(broker, kind, login="guest:guest"):
    return [one for one in broker.api("GET", "quorate/problems", login=login)["problems"] if one["kind"] == kind]


def problem(broker, kind, text):
    """Waits for a problem whose cause has that text."""
    found = until(
        lambda: [one for one in problems(broker, kind) if text in one["cause"]],
        lambda: (kind, text, broker.api("GET", "quorate/problems")),
    )
    return found[0]


def progress(site, broker=None, login="guest:guest"):
    return (broker or site.broker).api("GET", f"quorate/queues/{site.name}/q/progress", login=login)


def waits_for(site, *kinds):
    """Waits until every node gives exactly these reasons for the queue `q`."""

    def reasons():
        return {tuple(one["kind"] for one in progress(site, node)["reasons"]) for node in nodes(site.broker)}

    until(lambda: reasons() == {kinds}, reasons)
    return progress(site)


def consume(channel, tag, **arguments):
    channel.basic_consume("q", lambda *_: None, consumer_tag=tag, arguments=arguments)


def test_a_queue_names_what_holds_its_messages_back(near):
    near.queue("q")
    waits_for(near)
    near.send("q", range(3), message_id="m")
    waits_for(near, "no_consumer")
    with near.channel() as channel:
        consume(channel, "picky", **{"x-selector": "region = 'eu'"})
        waits_for(near, "no_selector_matches")
        channel.basic_cancel("picky")
        channel.basic_qos(prefetch_count=2)
        consume(channel, "slow")
        held = waits_for(near, "prefetch_full", "unacknowledged")["unacknowledged"]
        assert [(one["holder"]["consumer_tag"], one["message_id"]) for one in held] == [("slow", "m")] * 2
        near.broker.api("PUT", f"queues/{near.name}/q/pause")
        waits_for(near, "paused", "prefetch_full", "unacknowledged")
        shown = near.broker.ctl("queues", "show", "q", "--vhost", near.name).stdout
        assert "Deliveries are paused" in shown
        assert "slow at 127.0.0.1" in shown


def test_a_queue_in_the_memory_of_one_node_is_explained_by_all(near):
    with near.channel() as channel:
        channel.queue_declare("q")
        near.send("q", range(3))
        channel.basic_get("q")
        [held] = waits_for(near, "no_consumer", "unacknowledged")["unacknowledged"]
        assert held["holder"] == {"consumer_id": None, "node": "n1"}
        channel.basic_qos(prefetch_count=1, global_qos=True)
        consume(channel, "shared")
        waits_for(near, "no_credit", "unacknowledged")


def test_delayed_messages_are_a_reason(near):
    near.queue("q")
    near.send("q", range(2), headers={"x-opt-delivery-time": int(time.time() + 3600) * 1000})
    assert "2 messages. The first is due in 59 minutes" in waits_for(near, "delayed")["reasons"][0]["cause"]


def test_a_held_message_group_is_named_to_those_who_may_read_it(near):
    near.queue("q", message_groups="ordered", group_key="header:customer")
    near.send("q", range(5), headers={"customer": "acme"})
    with near.channel() as channel:
        channel.basic_qos(prefetch_count=1)
        consume(channel, "slow")
        waits_for(near, "prefetch_full", "unacknowledged")
        consume(channel, "idle")
        [group] = waits_for(near, "prefetch_full", "message_group_held", "unacknowledged")["held_groups"]
        assert (group["message"]["message_group"], group["waiting"]) == ("acme", 4)
        assert group["message"]["holder"]["consumer_tag"] == "slow"

        near.tag_user("management")
        near.broker.api("PUT", f"permissions/{near.name}/{near.name}", {"configure": "", "write": "", "read": "^$"})
        for node in nodes(near.broker):
            until(lambda node=node: node.api("GET", f"permissions/{near.name}/{near.name}")["read"] == "^$")
            [group] = progress(near, node, near.login)["held_groups"]
            assert not group["message"].keys() & {"message_group", "routing_key"}


def test_a_retry_holds_its_message_group_back(near):
    retry = {"delayed_retry_type": "all", "delayed_retry_min": 600_000}
    near.queue("q", queue_type="quorum", message_groups="ordered", group_key="header:customer", **retry)
    near.send("q", range(3), headers={"customer": "acme"})
    with near.channel() as channel:
        channel.basic_qos(prefetch_count=1)
        method, _, _ = next(channel.consume("q"))
        channel.basic_reject(method.delivery_tag)
        waits_for(near, "message_group_delayed", "delayed")


def test_a_full_quota_is_shown_to_its_tenant_and_to_no_other(near):
    cluster, stranger = near.broker, Site(near.broker)
    near.queue("q")
    near.send("q", range(9), size=10_000)
    cluster.api("PUT", f"vhost-limits/{near.name}/max-stored-bytes", {"value": 100_000})
    problem(cluster, "quota_fills", near.name)
    cluster.api("PUT", f"vhost-limits/{near.name}/max-stored-bytes", {"value": 50_000})
    for node in nodes(cluster):
        assert problem(node, "quota_full", "(messages 88.4 KiB)")["object"] == {"type": "vhost", "name": near.name}
    assert "so its publishers are blocked" in cluster.ctl("status").stdout
    alarms = cluster.ctl("alarms")
    assert alarms.stdout == "no alarms\n" and "quorate ctl status" in alarms.stderr
    for site, count in (near, 1), (stranger, 0):
        site.tag_user("management")
        assert len(problems(cluster, "quota_full", site.login)) == count
    stranger.close()

    def reasons():
        return [one.get("blocked_reason") for one in cluster.api("GET", f"vhosts/{near.name}/connections")]

    with near.channel() as channel:
        channel.basic_publish("", "q", b"")
        until(lambda: any("max-stored-bytes" in (reason or "") for reason in reasons()), reasons)
        cluster.api("DELETE", f"queues/{near.name}/q/contents")
        until(lambda: reasons() == [None] and not problems(cluster, "quota_full"), reasons)


def test_links_that_forward_nothing_are_problems(near):
    near.queue("in")
    near.queue("out", max_length=1, overflow="reject-publish")
    near.send("in", range(3))
    near.define("shovel", src_uri=near.local, src_queue="in", dest_uri=near.local, dest_queue="out")
    problem(near.broker, "link_blocked", near.name)
    near.define("shovel", src_uri="amqp:///nowhere", src_queue="in", dest_uri=near.local, dest_queue="out")
    problem(near.broker, "link_failed", "vhost nowhere not found")
    stranger = Site(near.broker)
    for site in near, stranger:
        site.tag_user("policymaker")
    until(lambda: problems(near.broker, "link_failed", near.login))
    assert not problems(near.broker, "link_failed", stranger.login)
    stranger.close()


def test_a_standby_that_has_stopped_following_is_a_problem(near):
    near.broker.api("PUT", f"quorate/backup/follower?time_ms={int(time.time() - 600) * 1000}", {})
    for node in nodes(near.broker):
        problem(node, "round_overdue", "10 minutes old")
    near.broker.api("DELETE", "quorate/backup/follower")
    assert not problems(near.broker, "round_overdue")


@slow
def test_the_problems_of_one_node_are_seen_from_another(new_cluster):
    with new_cluster(3, "listen.connections_max = 20") as cluster:
        site, last = Site(cluster), nodes(cluster)[-1]
        until(lambda: not last.api("GET", "quorate/problems")["unchecked_nodes"])
        dropping = {"dead_letter_exchange": "nowhere", "dead_letter_strategy": "at-most-once"}
        site.queue("q", max_length=1, overflow="reject-publish", **dropping)
        site.queue("keeps", dead_letter_exchange="nowhere", message_ttl=0)
        site.send("keeps", [0, 1])
        assert problem(last, "messages_parked", "2 parked messages")["object"]["name"] == "keeps"
        with site.channel() as channel:
            channel.confirm_delivery()
            channel.basic_publish("", "q", b"")
            with pytest.raises(pika.exceptions.NackError):
                channel.basic_publish("", "q", b"")
            channel.basic_reject(channel.basic_get("q")[0].delivery_tag, requeue=False)
        problem(last, "publishes_refused", "refused 1 published message")
        problem(last, "dead_letters_lost", "dropped 1 dead letter")

        with contextlib.ExitStack() as clients:
            for _ in range(19):
                clients.enter_context(site.channel())
            problem(last, "connections_many", "19 of at most 20")
            for _ in range(5):
                clients.enter_context(socket.create_connection((HOST, cluster.amqp)))
            problem(last, "clients_turned_away", "rejected")

        node = cluster.api("GET", f"nodes/{cluster.api('GET', 'overview')['node']}")
        cluster.ctl("limits", "set-node", "--disk-free", str(node["disk_free"] - 900_000_000)).check_returncode()
        problem(last, "disk_fills", "of disk left")
        cluster.ctl("limits", "set-node", "--disk-free", str(node["disk_free"] * 2)).check_returncode()
        problem(last, "resource_alarm", "is low on disk")

        def is_nearly_full():
            used = cluster.api("GET", f"nodes/{node['name']}")["mem_used"]
            cluster.ctl("limits", "set-node", "--memory", str(used * 100 // 95)).check_returncode()
            return problems(last, "memory_fills")

        until(is_nearly_full)


@slow
def test_missing_nodes_are_problems(new_cluster):
    with new_cluster(3) as cluster:
        site = Site(cluster)
        site.queue("q")
        cluster.api("POST", "cluster/nodes/n3/drain", {})
        problem(cluster, "node_not_in_service", "n3 is drained")
        cluster.kill("n3")
        assert problem(cluster, "node_down", "n3")["object"] == {"type": "node", "name": "n3"}
        problem(cluster, "no_spare_node", "would stop if one more node failed")
        cluster.kill("n2")
        problem(cluster, "majority_lost", "no majority")
        waits_for(site, "unavailable")


@slow
def test_a_change_that_waits_for_a_node_is_a_problem(new_cluster):
    with new_cluster(3) as cluster, cluster.paused("n3"):
        problem(cluster, "node_down", "n3")
        cluster.ctl("cluster", "decommission", "n2", "--force").check_returncode()
        problem(cluster, "cluster_changing", "no other node can take a replica")


@slow
def test_a_node_that_only_one_other_cannot_reach_is_a_problem(tmp_path):
    cluster = Cluster(tmp_path, 3)
    proxy = Proxy(cluster.ports["n3"]["peer"])
    for path in tmp_path.glob("*.toml"):
        direct = f'peer = "{HOST}:{cluster.ports["n3"]["peer"]}"}}'
        path.write_text(path.read_text().replace(direct, f'peer = "{HOST}:{proxy.port}"}}'))
    try:
        cluster.start()
        cluster.stop("n2")
        proxy.refuse()
        cluster.launch("n2")
        problem(cluster, "node_unreachable", "Node n2 cannot reach node n3")
        assert not problems(cluster, "node_down")
    finally:
        cluster.kill()


@slow
def test_a_node_of_another_version_is_a_problem(new_cluster, tmp_path, monkeypatch):
    version = quorate("--version").stdout.split()[1]
    other = version[:-1] + ("8" if version.endswith("9") else "9")
    binary = tmp_path / "quorate"
    binary.write_bytes(Path(brokers.BINARY).read_bytes().replace(version.encode(), other.encode()))
    binary.chmod(0o700)
    with new_cluster(3) as cluster:
        cluster.stop("n3")
        monkeypatch.setattr(brokers, "BINARY", str(binary))
        cluster.start()
        problem(cluster, "mixed_versions", ", ".join(sorted([version, other])))
    binary.unlink()


@slow
def test_a_virtual_host_that_takes_the_memory_is_a_problem(new_cluster):
    with new_cluster(1) as cluster:
        large, small = Site(cluster), Site(cluster)
        # A virtual host is held back only if another would gain.
        small.queue("q")
        with large.channel() as channel:
            for number in range(10_000):
                channel.queue_declare(str(number))

        def held():
            used = cluster.api("GET", "nodes/n1")["mem_used"]
            cluster.ctl("limits", "set-node", "--memory", str(used * 100 // 92)).check_returncode()
            return [one["object"]["name"] for one in problems(cluster, "vhost_held_for_memory")]

        assert until(held, lambda: cluster.api("GET", "quorate/problems")) == [large.name]


@slow
def test_a_growing_backlog_is_a_problem(new_cluster):
    with new_cluster(1) as cluster:
        site = Site(cluster)
        for number in range(101):
            site.queue(f"q{number}", "x")
        site.send("", [0], "x")
        until(lambda: cluster.api("GET", "overview")["backlog"].get("messages") == 101)
        site.send("", range(999), "x")
        problem(cluster, "backlog_grows", "101000 ready messages")


@slow
def test_a_client_that_is_evicted_is_a_problem(new_cluster):
    with new_cluster(1) as cluster:
        site = Site(cluster)
        site.queue("q")
        limit = cluster.api("GET", "nodes/n1")["mem_used"] + (64 << 20)
        cluster.ctl("limits", "set-node", "--memory", str(limit)).check_returncode()
        # The transaction stays open, since the node takes some seconds to act on a new limit.
        with pytest.raises(pika.exceptions.ConnectionClosedByBroker), site.channel() as channel:
            channel.tx_select()
            for _ in range(64):
                channel.basic_publish("", "q", bytes(1 << 20))
            channel.connection.sleep(TIMEOUT_S)
        problem(cluster, "clients_evicted", "disconnected 1 client")


def split_queues(site: Site) -> tuple[str, str]:
    """Binds a queue of one replica, and `q`, to the exchange `x`. Returns the leaders of both."""
    cluster = site.broker
    site.queue("q", "x")
    site.queue("alone", "x", quorum_initial_group_size=1)
    home = until(lambda: cluster.api("GET", f"queues/{site.name}/alone")["leader"])
    group = cluster.api("GET", f"queues/{site.name}/q")["group"]
    other = min({"n1", "n2"} - {home})
    cluster.api("PUT", f"cluster/groups/{group}/leader", {"node": other})
    return home, other


def open_transaction(site: Site, port: int) -> threading.Thread:
    """Publishes to the exchange `x`, and returns a thread that commits."""
    channel = pika.BlockingConnection(pika.ConnectionParameters(HOST, port, site.name, heartbeat=0)).channel()
    channel.tx_select()
    channel.basic_publish("x", "", b"", pika.BasicProperties(delivery_mode=2))

    def commit() -> None:
        with contextlib.suppress(pika.exceptions.AMQPError):
            channel.tx_commit()

    return threading.Thread(target=commit, daemon=True)


@slow
def test_a_transaction_that_waits_for_a_node_is_a_reason(new_cluster):
    with new_cluster(3) as cluster:
        site = Site(cluster)
        home, other = split_queues(site)
        commit = open_transaction(site, cluster.ports[other]["amqp"])
        with cluster.paused(home):
            commit.start()
            waits_for(site, "prepared_transaction")


@slow
def test_a_certificate_that_expires_is_a_problem(new_cluster, tmp_path):
    key, certificate = tmp_path / "key.pem", tmp_path / "certificate.pem"
    request = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 5 -subj /CN=localhost"
    subprocess.run([*request.split(), "-keyout", key, "-out", certificate], check=True, capture_output=True)
    settings = f'tls.certificate = "{certificate}"\ntls.key = "{key}"\nlisten.amqps = "{HOST}:{free_port()}"'
    with new_cluster(1, settings + '\nlisten.https = "off"') as cluster:
        problem(cluster, "certificate_expires", "expires in 4 days")


def flip_bytes(cluster, name, pattern, marker):
    """Damages the files of a stopped node wherever they have the marker."""
    files = [path for path in (cluster.folder / name).rglob(pattern) if path.is_file() and marker in path.read_bytes()]
    assert files, list((cluster.folder / name).rglob("*"))
    for path in files:
        path.write_bytes(path.read_bytes().replace(marker, bytes(len(marker))))


@slow
def test_a_message_that_the_disk_has_lost_is_a_problem_and_a_reason(new_cluster):
    with new_cluster(1) as cluster:
        site, body = Site(cluster), os.urandom(1 << 20)
        site.queue("q")
        site.queue("filler")
        with site.channel() as channel:
            channel.confirm_delivery()
            channel.basic_publish("", "q", body)
            # These push the message out of the write-ahead log.
            for _ in range(80):
                channel.basic_publish("", "filler", os.urandom(1 << 20))
        cluster.stop("n1")
        flip_bytes(cluster, "n1", "*", body[500_000:500_032])
        cluster.start()
        cluster.api("POST", "cluster/disks/scrub", {})
        problem(cluster, "disk_damaged", "n1")
        problem(cluster, "messages_lost", "n1")
        waits_for(site, "repair")


@slow
def test_a_store_that_is_set_aside_is_a_problem(new_cluster):
    with new_cluster(3) as cluster:
        cluster.stop("n3")
        flip_bytes(cluster, "n3", "MANIFEST-*", b"leveldb")
        cluster.start()
        problem(cluster, "store_set_aside", "n3")


class Orders(ctypes.Structure):
    """The struct of that name in cluster-tests/shim."""

    NAMES = """
        clock_offset sync_delay sync_errors syncs unreadable_device unreadable_inode failed_reads read_error
        uptime_offset
    """
    _fields_ = tuple((name, ctypes.c_int64) for name in NAMES.split())


def relaunch_with_shim(cluster: Cluster, name: str) -> Orders:
    cluster.stop(name)
    path = cluster.folder / f"{name}.orders"
    path.write_bytes(bytes(mmap.PAGESIZE))
    cluster.launch(name, LD_PRELOAD=str(SHIM), QUORATE_FAULTS_SHIM=str(path))
    maps = Path(f"/proc/{cluster.processes[name].pid}/maps")
    until(lambda: Path(SHIM).name in maps.read_text(), f"{name} to load the shim")
    with path.open("r+b") as file:
        return Orders.from_buffer(mmap.mmap(file.fileno(), 0))


def restart_with_shim(cluster: Cluster) -> dict[str, Orders]:
    orders = {name: relaunch_with_shim(cluster, name) for name in cluster.ports}
    cluster.start()
    return orders


@slow
@needs_shim
def test_a_wrong_clock_is_a_problem(new_cluster):
    with new_cluster(3) as cluster:
        restart_with_shim(cluster)["n3"].clock_offset = 30 * 10**9
        problem(cluster, "clock_off", "n3")


@slow
@needs_shim
def test_what_is_overdue_is_a_problem(new_cluster, tmp_path):
    with new_cluster(1, "storage.scrub_interval_hours = 0\nlimits.consumer_timeout_ms = 0") as cluster:
        orders, site = restart_with_shim(cluster)["n1"], Site(cluster)
        cluster.ctl("backup", "create", tmp_path / "backup").check_returncode()
        cluster.ctl("disks", "scrub", "--wait").check_returncode()
        site.queue("q")
        site.send("q", [0])
        site.queue("mqtt-subscription-pumpqos1")
        site.send("mqtt-subscription-pumpqos1", [0])
        with site.channel() as channel:
            consume(channel, "slow")
            orders.clock_offset = 15 * DAY_NS
            assert problem(cluster, "queue_stuck", "15 days old")["object"]["name"] == "q"
        assert problem(cluster, "session_idle", "15 days old")["object"]["name"] == "mqtt-subscription-pumpqos1"
        problem(cluster, "backup_overdue", "15 days old")
        problem(cluster, "scrub_overdue", "15 days")


@slow
@needs_shim
def test_a_slow_disk_is_a_problem_after_five_minutes(new_cluster):
    with new_cluster(1) as cluster:
        orders = restart_with_shim(cluster)["n1"]
        orders.sync_delay = 150_000
        Site(cluster)
        assert not problems(cluster, "disk_slow")
        orders.uptime_offset = FIVE_MINUTES_NS
        problem(cluster, "disk_slow", "over 100 ms")


@slow
@needs_shim
def test_a_replica_whose_disk_hangs_is_a_problem(new_cluster):
    with new_cluster(3) as cluster:
        orders, site = restart_with_shim(cluster)["n3"], Site(cluster)
        site.queue("q")
        cluster.api("POST", "cluster/nodes/n3/drain", {})
        orders.sync_delay = 600 * 10**6
        until(lambda: site.send("q", [0]) or problems(cluster, "replica_stuck"))


@slow
@needs_shim
def test_an_election_that_the_disks_hold_up_is_a_problem(new_cluster):
    with new_cluster(3) as cluster:
        orders = restart_with_shim(cluster)
        cluster.api("PUT", "cluster/groups/1/leader", {"node": "n3"})
        for name in "n1", "n2":
            # A node whose syncs take much longer counts as down.
            orders[name].sync_delay = 700_000
        cluster.kill("n3")
        problem(cluster, "no_leader", "A leader is being elected")


@slow
@needs_shim
def test_a_replica_that_cannot_read_its_log_is_a_problem(new_cluster):
    with new_cluster(3, "storage.scrub_interval_hours = 0") as cluster:
        site = Site(cluster)
        site.queue("q")
        group = cluster.api("GET", f"queues/{site.name}/q")["group"]
        cluster.stop("n3")
        site.send("q", range(10), size=5000)
        # The start writes the messages to a file, from which n2 has to read them for n3.
        orders = relaunch_with_shim(cluster, "n2")
        until(lambda: cluster.request("PUT", f"cluster/groups/{group}/leader", {"node": "n2"})[0] < 300)
        until(lambda: cluster.api("GET", f"queues/{site.name}/q")["leader"] == "n2")
        [file] = [path.stat() for path in (cluster.folder / "n2/store").glob("*.blob")]
        # After EIO the node would repair its store.
        orders.read_error, orders.unreadable_device, orders.unreadable_inode = errno.EACCES, file.st_dev, file.st_ino
        cluster.launch("n3")
        problem(cluster, "replica_failed", "Node n2 has 1 failed replica")


@slow
@needs_shim
def test_a_transaction_whose_decision_is_on_a_lost_node_is_a_problem_after_five_minutes(new_cluster):
    with new_cluster(3) as cluster:
        orders, site = restart_with_shim(cluster), Site(cluster)
        home, other = split_queues(site)
        # A Raft group that the client's node leads decides, which here is that of the one replica.
        commit = open_transaction(site, cluster.ports[home]["amqp"])
        orders[home].sync_delay = 600 * 10**6
        commit.start()
        leader = Broker(cluster.ports[other]["http"], cluster.ports[other]["amqp"])
        until(lambda: progress(site, leader)["reasons"])
        cluster.kill(home)
        until(lambda: cluster.total(other, "quorate_replication_unfinished_transaction_age_seconds") > 0)
        assert not problems(cluster, "transaction_unfinished")
        for name in cluster.processes:
            orders[name].uptime_offset = FIVE_MINUTES_NS
        problem(cluster, "transaction_unfinished", "unfinished after 5 minutes")
