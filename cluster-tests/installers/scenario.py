"""The checks, in their order: `scenario.py DEBIAN CGROUP OLD.deb NEW.deb`. Each needs those before it."""

import http.client
import itertools
import json
import re
import socket
import ssl
import sys
from contextlib import closing
from pathlib import Path
from typing import Any

import yaml

import openstack
from harness import until
from hosts import Host, attempt, boot, run
from load import USER, Load

PLAYBOOKS = Path(__file__).parents[2] / "crates/packaging/ansible"
MAJORITY = "Wait until the cluster has a majority without this node"


def ok(title: str) -> None:
    print(f"ok - {title}", flush=True)


class Cluster:
    def __init__(self, hosts: list[Host], package: Path) -> None:
        self.hosts = hosts
        self.variables: dict[str, Any] = {
            "ansible_python_interpreter": "/usr/bin/python3",
            "quorate_package": str(package),
            "quorate_certificates": "{{ inventory_dir }}/certs",
            "quorate_admin_password": "admin-s3cret",
            "quorate_users": [USER],
        }
        Path("ansible.cfg").write_text(f"[ssh_connection]\npipelining = true\nssh_args = -F {Path.cwd()}/ssh_config\n")
        run("dpkg-deb", "--extract", package, "package")
        run("package/usr/bin/quorate", "certs", "ca")
        service = f"quorate.{openstack.DOMAIN}"
        for host in hosts:
            run("package/usr/bin/quorate", "certs", "node", host.name, host.address, service, f"*.{service}")

    def play(self, *arguments: str, playbook: str = "site.yml", fails_at: str | None = None) -> int:
        """Runs a playbook, and returns the number of changes. With `fails_at`, the task of that name must fail."""
        hosts = {host.name: {"ansible_host": host.address} for host in self.hosts}
        Path("inventory.json").write_text(json.dumps({"quorate": {"hosts": hosts, "vars": self.variables}}))
        done = attempt("ansible-playbook", "-i", "inventory.json", PLAYBOOKS / playbook, *arguments)
        failed = [task.partition("]")[0] for task in done.stdout.split("TASK [quorate : ") if "\nfatal: " in task]
        expected = [fails_at] if fails_at else []
        assert (failed, bool(done.returncode)) == (expected, bool(fails_at)), done.stdout + done.stderr
        return sum(map(int, re.findall(r" changed=(\d+) ", done.stdout)))

    def restarts(self) -> list[tuple[int, int]]:
        return [host.last_restart() for host in self.hosts]

    def ctl(self, words: str) -> Any:
        return json.loads(self.hosts[-1].run(f"quorate ctl {words} --format json"))


def status_at_metrics_port(host: Host, path: str) -> int:
    with closing(http.client.HTTPConnection(host.address, 15692, timeout=30)) as connection:
        connection.request("GET", path)
        return connection.getresponse().status


def install(cluster: Cluster) -> None:
    changes = cluster.play()
    assert [node["running"] for node in cluster.ctl("nodes")] == [True] * 3
    assert sorted(user["name"] for user in cluster.ctl("users list")) == ["admin", "shop"]
    for host in cluster.hosts:
        assert host.run("systemctl is-enabled quorate") == "enabled"
        assert host.run("find /etc/quorate -type f -perm /o=r ! -name '*.pem'") == ""
        with socket.create_connection((host.address, 25672)) as peer:
            ssl.create_default_context(cafile=openstack.CA).wrap_socket(peer, server_hostname=host.name).close()
        for port in 5552, 5672, 15672:
            with socket.socket() as probe:
                assert probe.connect_ex((host.address, port)), f"{host.name} serves port {port} without TLS"
        statuses = [status_at_metrics_port(host, path) for path in ("/metrics", "/metrics/per-object", "/api/overview")]
        assert statuses == [200, 401, 404], f"port 15692 of {host.name} must serve only totals: {statuses}"
    ok(f"the first run founds a cluster of three nodes with TLS and without guest ({changes} changes)")
    before = cluster.restarts()
    assert cluster.play() == 0 and cluster.restarts() == before
    ok("the second run changes nothing")


def upgrade(cluster: Cluster, package: Path) -> None:
    load, before = Load(cluster.hosts), cluster.restarts()
    cluster.variables["quorate_package"] = str(package)
    with load.running():
        cluster.play()
    for host in cluster.hosts:
        assert host.run("dpkg-query -Wf '${Version}' quorate") == run("dpkg-deb", "-f", package, "Version").strip()
        host.run("test /proc/$(systemctl show quorate --value --property MainPID)/exe -ef /usr/bin/quorate")
    assert_rolling(before, cluster.restarts())
    assert load.interrupted == {host.name for host in cluster.hosts}, load.interrupted
    confirmed, lost = sum(map(len, load.confirmed.values())), load.count_lost()
    assert lost == 0, f"{lost} of {confirmed} confirmed messages are lost"
    ok(f"an upgrade node by node keeps all {confirmed} confirmed messages (longest wait {load.longest_wait_s:.1f} s)")


def assert_rolling(before: list[tuple[int, int]], after: list[tuple[int, int]]) -> None:
    """Every node has restarted, and was up again before the next began to stop."""
    moments = [max(up for _, up in before), *itertools.chain(*sorted(after))]
    assert moments == sorted(moments), f"the restarts are missing or overlap: {before}, then {after}"


def reconfigure(cluster: Cluster) -> None:
    before = cluster.restarts()
    cluster.variables["quorate_settings"] = {"listen": {"no_such_setting": 1}}
    cluster.play(fails_at="Start or restart the node")
    # Ansible takes the hosts in the order in which they have answered.
    after = cluster.restarts()
    (first,) = (host for host, old, new in zip(cluster.hosts, before, after, strict=True) if old != new)
    others = [host for host in cluster.hosts if host is not first]
    untouched = [host.last_restart() for host in others]
    ok("a wrong setting stops the run at the first node")

    limits = [{"pattern": "^nova_", "max_queues": 5000}]
    cluster.variables["quorate_settings"] = {"listen": {"mqtts": "*"}, "default_limits": {"vhosts": limits}}
    cluster.play(f"--limit=!{first.name}", "-equorate_timeout_seconds=3", fails_at=MAJORITY)
    assert [host.last_restart() for host in others] == untouched
    ok("while one node is down, no other is restarted")

    # Reaches systemd's limit of starts, as its own retries sometimes do.
    first.run("systemctl reset-failed quorate; for i in 1 2 3 4 5; do ! systemctl restart quorate; done")
    cluster.play()
    assert_rolling(before, cluster.restarts())
    for host in cluster.hosts:
        socket.create_connection((host.address, 8883)).close()
    ok("corrected settings start that node first, and then reach the others one at a time")


def kolla_ansible(cluster: Cluster) -> None:
    file, own = PLAYBOOKS / "kolla-ansible.yml", {"rabbitmq_password": "Kolla0s3cret", "quorate_nova_cells": ["cell1"]}
    cluster.play(f"-e@{file}", f"-e{json.dumps(own)}")
    variables = yaml.safe_load(file.read_text()) | own
    for purpose, cell in ("rpc", ""), ("notify", ""), ("rpc", "cell1"):
        openstack.call_as_kolla(variables, {"quorate": cluster.hosts}, purpose, cell)
    streams = [queue for queue in cluster.ctl("queues list") if queue["type"] == "stream"]
    assert {(queue["vhost"], queue["policy"]) for queue in streams} == {("/", "fanout"), ("nova_cell1", "fanout")}
    ok("kolla-ansible's URLs for RPC, notifications and a cell of Nova carry a call and a fanout cast")


def openstack_helm(cluster: Cluster) -> None:
    cluster.play(playbook="openstack-helm.yml")
    assert cluster.play(playbook="openstack-helm.yml") == 0
    openstack.resolve_service(Path("openstack-helm/service.yaml"))
    values = yaml.safe_load(Path("openstack-helm/values.yaml").read_text())
    for chart in values["conf"]:
        openstack.call_as_chart(values, chart)
    policies = {queue["vhost"]: queue["policy"] for queue in cluster.ctl("queues list") if queue["name"] == "compute"}
    assert all(policies[chart] == f"ha_ttl_{chart}" for chart in values["conf"]), policies
    ok(f"openstack-helm's URLs carry a call and a fanout cast: {', '.join(values['conf'])}")


def without_certificates(cluster: Cluster) -> None:
    def secrets() -> set[str]:
        assert [node["running"] for node in cluster.ctl("nodes")] == [True] * 3
        return {host.run("quorate ctl cluster secret") for host in cluster.hosts}

    for host in cluster.hosts:
        host.run("apt-get purge --yes quorate && rm -rf /etc/quorate")
    del cluster.variables["quorate_certificates"], cluster.variables["quorate_settings"]
    cluster.play("--limit=node1", fails_at="Check that no skipped host may have the secret")
    cluster.play()
    (generated,) = secrets()
    assert cluster.play() == 0
    for host in cluster.hosts:
        assert host.run("find /etc/quorate /var/lib/quorate-state -type f -perm /o=r") == ""
        socket.create_connection((host.address, 5672)).close()
    ok("without certificates, the nodes share a generated secret")

    cluster.hosts[0].run("systemctl stop quorate && rm -r /etc/quorate/cluster-secret /var/lib/quorate/*")
    cluster.play()
    assert secrets() == {generated}
    ok("the first host loses its data and its secret, and joins again")

    before, new = cluster.restarts(), "the next secret of this cluster"
    for lines in f"{new}\n{generated}", new:
        cluster.variables["quorate_cluster_secret"] = lines
        cluster.play()
        until(lambda: secrets() == {new}, "the new secret")
    assert cluster.restarts() == before
    ok("quorate_cluster_secret rotates the secret without a restart")


def main() -> None:
    debian, cgroup, old, new = map(Path, sys.argv[1:])
    cluster = Cluster(boot(debian, cgroup), old)
    try:
        install(cluster)
        upgrade(cluster, new)
        reconfigure(cluster)
        kolla_ansible(cluster)
        openstack_helm(cluster)
        without_certificates(cluster)
    except Exception:
        for host in cluster.hosts:
            print(f"the end of {host.name}'s log:\n{host.run('journalctl --unit quorate --lines 20')}")
        print("not ok - the check after the last one that passed", flush=True)
        raise


if __name__ == "__main__":
    main()
