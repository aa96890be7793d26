"""Logins against OpenLDAP."""

import contextlib
import select
from collections.abc import Iterator
from pathlib import Path

import pytest
from harness import free_port
from pika import exceptions
from pika.adapters.blocking_connection import BlockingChannel
from support.checks import await_revocation, refused, round_trip, try_login
from support.cluster import Cluster, make_certificates, until
from support.services import Authorizer
from support.slapd import GROUPS, ODD, PEOPLE, READER, Slapd, dn, password

PATTERN = f"user_dn_pattern = 'uid={{username}},{PEOPLE}'\n"
SEARCH = f"""
user_base = '{PEOPLE}'
user_attribute = 'uid'
user_filter = 'objectClass=account'
bind_dn = '{READER}'
bind_password_file = 'reader.txt'
group_base = '{GROUPS}'
nested_groups = true
"""
RULES = f"""
[[ldap.rule]]
group = 'CN=Ops, {GROUPS}'
tags = ['monitoring']
vhost = '*'
configure = '.*'
write = '.*'
read = '.*'
[[ldap.rule]]
group = 'cn=mq-{{vhost}},{GROUPS}'
configure = '^{{username}}$'
write = '^amq\\.default$'
read = '^{{username}}$'
"""


@pytest.fixture(scope="module")
def folder(tmp_path_factory: pytest.TempPathFactory) -> Path:
    folder = tmp_path_factory.mktemp("ldap")
    make_certificates(folder)
    (folder / "reader.txt").write_text(f"{password('reader')}\r\n", encoding="utf-16")
    return folder


@pytest.fixture(scope="module")
def slapd(folder: Path) -> Iterator[Slapd]:
    with Slapd(folder) as slapd:
        yield slapd


@contextlib.contextmanager
def node(folder: Path, backends: str) -> Iterator[Cluster]:
    """A node with its own data and log, and the files of `folder`. Its log must not show a password."""
    own = folder / f"node-{free_port()}"
    own.mkdir()
    for file in filter(Path.is_file, folder.iterdir()):
        (own / file.name).symlink_to(file)
    with Cluster(own, nodes=1, backends=f"ca = 'ca.pem'\n{backends}") as cluster:
        yield cluster
        assert password("") not in cluster.log()


def section(servers: list[str], settings: str, name: str = "directory") -> str:
    return f"[[ldap]]\nname = '{name}'\nservers = {servers}\n{settings}{RULES}"


def log_in(cluster: Cluster, user: str, vhost: str = "/") -> BlockingChannel:
    return cluster.channel(vhost, user, password(user))


def assert_refused(cluster: Cluster, user: str, secret: str, *reasons: str) -> None:
    assert not try_login(cluster, "/", user, secret), user
    until(lambda: all(reason in cluster.log() for reason in reasons))


@pytest.mark.parametrize("way", ["pattern", "search"])
def test_groups_grant_tags_vhosts_and_permissions(folder: Path, slapd: Slapd, way: str) -> None:
    by_pattern = section([slapd.tls_url], PATTERN)
    with node(folder, by_pattern if way == "pattern" else section([slapd.url], f"starttls = true{SEARCH}")) as cluster:
        cluster.vhost("shop")
        assert round_trip(cluster.channel("/", "ANN", password("ann"))) == ("ann", "ldap/PLAIN")
        whoami = cluster.api("GET", "whoami", auth=("Ann", password("ann")))
        assert (whoami["name"], whoami["tags"]) == ("ann", ["monitoring"])
        for user in ("bob", ODD):
            channel = log_in(cluster, user, "shop")
            assert round_trip(channel, queue=user)[0] == user
            with refused("configure access"):
                channel.queue_declare("ann", durable=True)
            with pytest.raises(exceptions.ProbableAccessDeniedError):
                log_in(cluster, user)
        assert bool(try_login(cluster, "/", "cat", password("cat"))) == (way == "search"), "a nested group"

        assert_refused(cluster, "ann", password("bob"), "invalidCredentials")
        assert_refused(cluster, "eve", password("eve"), "no rule applies to 'eve'")
        assert_refused(cluster, "GUEST", password("guest"), "has the name of an internal user")
        for user in ("an*", "ann)(uid=ann", "ann ", "\N{FULLWIDTH LATIN SMALL LETTER A}nn", "twin,ou=guests"):
            assert_refused(cluster, user, password("twin" if "twin" in user else "ann"))
        assert cluster.request("GET", "whoami", auth=("ann", "")).status_code == 401
        if way == "search":
            assert_refused(cluster, "twin", password("twin"), "more than one entry")
        assert not select.select([slapd.referred], [], [], 0)[0], "the referral was followed"


def test_a_bind_with_the_pattern_does_not_stand_for_another_entry(folder: Path, slapd: Slapd) -> None:
    other = f"ou=guests,{PEOPLE}"
    slapd.change(
        f"dn: {dn('dan', other)}\nobjectClass: account\nobjectClass: simpleSecurityObject\nuserPassword: other\n"
    )
    search = f"user_base = '{PEOPLE}'\nuser_filter = '(memberOf=*)'\n"
    with node(folder, section([slapd.url], PATTERN.replace(PEOPLE, other) + search)) as cluster:
        assert_refused(cluster, "dan", "other", f"the bind as '{dn('dan')}' failed")
    slapd.change(f"dn: {dn('dan', other)}\nchangetype: delete\n")


def test_failures_are_logged_with_their_cause_and_the_next_back_end_is_asked(folder: Path, slapd: Slapd) -> None:
    web = Authorizer(folder)
    with Slapd(folder, verify_client="demand") as strict:
        backends = [
            section([f"ldaps://127.0.0.1:{slapd.port}"], PATTERN, "no-tls"),
            section([slapd.url], f"starttls = true\nca = 'host-1.pem'\n{PATTERN}", "other-ca"),
            section([slapd.url], SEARCH.replace("_file = 'reader.txt'", " = 'wrong'"), "wrong-account"),
            section([slapd.url], f"user_base = 'ou=elsewhere,{PEOPLE}'\nuser_attribute = 'uid'", "referred"),
            section([strict.tls_url], PATTERN, "no-certificate"),
            section([strict.tls_url], f"certificate = 'host-1.pem'\nkey = 'host-1.key'\n{PATTERN}", "certified"),
            f"[[http]]\nname = 'web'\nuser_path = '{web.url}/user'\nauthorize_by = 'internal'\n",
        ]
        with node(folder, "".join(backends)) as cluster:
            assert round_trip(log_in(cluster, "ann"))
            names = "no-tls", "other-ca", "wrong-account", "referred", "no-certificate"
            causes = "not signed by a trusted CA", "the bind as bind_dn failed", "rc=10 (referral)"
            assert_refused(cluster, "ann", "wrong", *(f"'{name}' is unavailable" for name in names), *causes)
            assert round_trip(cluster.channel("/", "guest", Authorizer.PASSWORD)) == ("guest", "http/PLAIN")
    assert not select.select([slapd.referred], [], [], 0)[0], "the referral was followed"


def test_an_outage_costs_only_new_logins_and_a_lost_group_ends_connections(folder: Path, slapd: Slapd) -> None:
    with Slapd(folder) as second:
        servers = [f"ldap://127.0.0.1:{free_port()}", slapd.url, second.url]
        with node(folder, f"cache_s = 1\ntimeout_s = 1\n{section(servers, PATTERN)}") as cluster:
            cluster.vhost("shop")
            channel = until(lambda: try_login(cluster, "/", "ann", password("ann")))
            with slapd.hanging():
                until(lambda: try_login(cluster, "shop", "bob", password("bob")))
                until(lambda: f"{slapd.url}: no response within 1 s" in cluster.log())
                with second.hanging():
                    assert_refused(cluster, "dan", password("dan"), f"{second.url}: no response within 1 s")
                    assert round_trip(channel) and round_trip(log_in(cluster, "ann"))
                    assert round_trip(cluster.channel("/"))
                until(lambda: try_login(cluster, "shop", "dan", password("dan")))
                assert round_trip(channel)
                second.change(f"dn: cn=ops,{GROUPS}\nchangetype: modify\ndelete: member\nmember: {dn('ann')}\n")
                await_revocation(channel)
