"""Logins through a real Keystone."""

import os
import re
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor, wait
from pathlib import Path

import pytest
import requests
from pika import exceptions
from support.checks import await_expiry, await_revocation, refused, round_trip, try_login
from support.cluster import Cluster, until
from support.keystone import Keystone, User

PIFPAF = Path(__file__).resolve().parents[3] / "cluster-tests/pifpaf"
QUORUM = ["rabbit_quorum_queue", "rabbit_transient_quorum_queue", "use_queue_manager"]
OSLO_OPTIONS = {"defaults": [], "quorum": QUORUM, "streams": [*QUORUM, "rabbit_stream_fanout"]}
BACKENDS = """
cache_s = {cache_s}
timeout_s = 30
[[keystone]]
name = "cloud"
url = "{url}"
notifications_vhost = "/"
[[keystone.rule]]
role = "member"
project = "*"
vhost = "{{project_name}}"
configure = "^{{user_name}}$"
tags = ["management"]
"""
SERVICES = """
[[keystone.rule]]
role = "service"
project = "admin"
vhost = "{}"
configure = ".*"
write = ".*"
read = ".*"
"""


@pytest.fixture(scope="module")
def keystone(tmp_path_factory):
    keystone = Keystone(tmp_path_factory.mktemp("keystone"))
    yield keystone
    keystone.stop()


@pytest.fixture(scope="class")
def cluster(request, keystone, tmp_path_factory):
    backends = BACKENDS.format(url=keystone.url, cache_s=request.cls.cache_s)
    backends += "".join(SERVICES.format(vhost) for vhost in ("nova", *OSLO_OPTIONS))
    with Cluster(tmp_path_factory.mktemp("cluster"), backends=backends) as cluster:
        cluster.vhost("nova")
        keystone.start(notify=cluster.url("rabbit", "", "guest"))
        yield cluster


class TestWithAnswersThatLastAnHour:
    cache_s = 3600

    def test_roles_give_vhosts_permissions_and_tags(self, cluster, keystone):
        service, member, reader = (User(keystone, role) for role in ("service", "member", "reader"))
        for login in (service.login, ("", keystone.token(service.name))):
            assert round_trip(cluster.channel("nova", *login)) == (f"{service.name}@Default", "keystone/PLAIN")
        for login in (reader.login, (service.login[0], "wrong"), ("appcred/none", "x"), ("", "gAAAAAwrong")):
            assert not try_login(cluster, "nova", *login)
        assert "is unavailable" not in cluster.log()
        with pytest.raises(exceptions.ProbableAccessDeniedError):
            cluster.channel("nova", *member.login)
        channel = cluster.channel(cluster.vhost("admin"), *member.login)
        channel.queue_declare(member.name)
        with refused("configure access"):
            channel.queue_declare("other")
        assert cluster.api("GET", "whoami", auth=member.login)["backend"] == "cloud"

    @pytest.mark.parametrize("what", ["credential", "role", "user", "disabled"])
    def test_a_notification_ends_the_connections_on_every_node(self, cluster, keystone, what):
        user, bystander = User(keystone), cluster.channel("nova", *User(keystone).login)
        logins = [user.login] + [("", keystone.token(user.name))] * (what != "credential")
        channels = [cluster.channel("nova", *login, node=node) for node in range(3) for login in logins]
        if what == "disabled":
            keystone.api("PATCH", user.paths["user"], {"user": {"enabled": False}})
        else:
            keystone.api("DELETE", user.paths[what])
        for channel in channels:
            await_revocation(channel)
        assert not try_login(cluster, "nova", *user.login)
        assert round_trip(bystander)

    def test_the_suite_of_oslo_messaging_with_an_application_credential(self, cluster, keystone, tmp_path):
        login, failures = User(keystone).login, []
        # Keystone has one thread, and a refused login hangs the suite. So every node caches the login first.
        for node in range(3):
            until(lambda node=node: try_login(cluster, "nova", *login, node=node))

        def run(part, vhost):
            env = {**os.environ, "OSLO_LOCK_PATH": str(tmp_path)}
            url = cluster.url("rabbit", cluster.vhost(vhost), *login)
            env["RPC_TRANSPORT_URL"] = env["NOTIFY_TRANSPORT_URL"] = url
            # Its tests start `python3` and `rabbitmq-server`.
            env["PATH"] = f"{Path(sys.executable).parent}:{PIFPAF}:{env['PATH']}"
            command = [sys.executable, Path(__file__).parent / "support/oslo_suite.py", part, *OSLO_OPTIONS[vhost]]
            # The queue manager reads the start time of its process group's leader, which must still run.
            done = subprocess.run(command, env=env, capture_output=True, text=True, timeout=700, start_new_session=True)
            if done.returncode != 0:
                findings = re.findall(r"^(?:FAIL|ERROR|[\w.]+(?:Error|Empty|Timeout))\b.*", done.stderr, re.MULTILINE)
                # The report is cut short, and the exception that ended the test comes last.
                latest_first = list(dict.fromkeys(reversed(findings)))
                failures.append(f"{part} with {vhost}: {latest_first or done.stderr[-300:]}")

        # The options of "streams" include those of "quorum".
        vhosts, serial = (["defaults", "streams"], []) if "QUICK" in os.environ else (OSLO_OPTIONS, OSLO_OPTIONS)
        # A run sleeps for most of its time, so they run in parallel, except those with fixed ports.
        with ThreadPoolExecutor(2 * len(vhosts)) as pool:
            parts = ("test_functional", "notify.test_logger")
            parallel = [pool.submit(run, part, vhost) for part in parts for vhost in vhosts]
            wait(parallel[: len(vhosts)])
            for vhost in serial:
                run("test_rabbitmq", vhost)
                run("test_functional.MetricsTestCase", vhost)
            for future in parallel:
                future.result()
        assert not failures, "; ".join(failures)


class TestWithAnswersThatLastASecond:
    cache_s = 1

    def test_a_revoked_token_ends_its_connection(self, cluster, keystone):
        token = keystone.token(User(keystone).name)
        channel = cluster.channel("nova", "", token)
        keystone.api("DELETE", "auth/tokens", headers={"X-Subject-Token": token})
        await_revocation(channel)

    def test_an_outage_costs_only_new_logins(self, cluster, keystone):
        known, new = User(keystone), User(keystone)
        channel = cluster.channel("nova", *known.login)
        keystone.stop()
        until(lambda: round_trip(channel) and "login back end is unavailable" in cluster.log())
        assert round_trip(cluster.channel("nova", *known.login)) and round_trip(cluster.channel("nova"))
        assert not try_login(cluster, "nova", *new.login)
        until(lambda: f"back end 'cloud' is unavailable: {keystone.url}" in cluster.log())
        metrics = requests.get(f"http://127.0.0.1:{cluster.ports[0]['http']}/metrics", timeout=30).text
        assert 'quorate_login_backend_checks_total{backend="cloud",outcome="unavailable"}' in metrics
        keystone.start()
        until(lambda: try_login(cluster, "nova", *new.login))
        assert round_trip(channel)

    def test_a_jws_token_expires_and_a_credential_outlives_its_tokens(self, cluster, keystone):
        keystone.start(provider="jws", expiration=20)
        user = User(keystone)
        lasting, token = cluster.channel("nova", *user.login), keystone.token(user.name)
        assert token.count(".") == 2
        channel = cluster.channel("nova", "", token)
        await_expiry(channel)
        channel.connection.update_secret(keystone.token(user.name), "expired")
        assert round_trip(channel.connection.channel()) == round_trip(lasting)
