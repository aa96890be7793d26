"""Logins with the tokens of three issuers."""

import time

import jwt
import pytest
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat
from pika import exceptions
from support.checks import await_expiry, await_revocation, refused, round_trip, thumbprint, try_login
from support.cluster import Cluster, make_certificates, until
from support.services import NEW_KEY, Issuer

BACKENDS = """
ca = "ca.pem"
cache_s = 1
timeout_s = 2
[[oauth2]]
name = "corp"
issuer = "{corp}"
accepted_issuers = ["https://sts.windows.net/tenant/", "{corp}/oauth/token"]
resource_server_id = "mq"
[[oauth2]]
name = "partner"
issuer = "{partner}"
resource_server_id = "mq"
username_prefix = "partner:"
introspection = {{ url = "{partner}/introspect", client_id = "mq", client_secret = "secret" }}
[[oauth2]]
name = "offline"
issuer = "offline"
resource_server_id = "mq"
signing_keys.RS256 = "issuer.pem"
authorize_by = "internal"
"""


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    folder = tmp_path_factory.mktemp("oauth2")
    make_certificates(folder)
    corp, partner = Issuer(folder), Issuer(folder)
    key = corp.keys["RS256"][1].public_key()
    (folder / "issuer.pem").write_bytes(key.public_bytes(Encoding.PEM, PublicFormat.SubjectPublicKeyInfo))
    with Cluster(folder, nodes=1, backends=BACKENDS.format(corp=corp.url, partner=partner.url)) as cluster:
        cluster.corp, cluster.partner = corp, partner
        yield cluster


@pytest.mark.parametrize("algorithm", NEW_KEY)
def test_the_token_names_the_user(cluster, vhost, algorithm):
    token = cluster.corp.token(algorithm, groups=["group"] * 4000)
    assert round_trip(cluster.channel(vhost, "conductor", token)) == ("app", "oauth2/PLAIN")
    assert round_trip(cluster.channel(vhost, "", cluster.partner.token(algorithm)))[0] == "partner:app"


def test_the_issuers_of_entra_id_and_uaa_are_accepted_if_listed(cluster: Cluster, vhost: str) -> None:
    for issuer in ("https://sts.windows.net/tenant/", f"{cluster.corp.url}/oauth/token"):
        assert try_login(cluster, vhost, "", cluster.corp.token(iss=issuer))
        assert not try_login(cluster, vhost, "", cluster.partner.token(iss=issuer))


def test_wrong_tokens_are_refused_and_the_log_says_why(cluster, vhost):
    corp = cluster.corp
    claims = jwt.decode(corp.token(), options={"verify_signature": False})
    for token, reason in [
        (corp.token(exp=int(time.time()) - 1), "'corp' refuses: the token has expired"),
        (corp.token(exp=None), "lacks the claim 'exp'"),
        (corp.token(nbf=int(time.time()) + 300), "not valid yet"),
        (corp.token(aud="other"), "lacks the audience 'mq'"),
        (corp.token(aud=None), "lacks the claim 'aud'"),
        (corp.token(sub=None), "names no user"),
        (corp.token(sub="conductor"), "has the name of an internal user"),
        (corp.token(iss="https://sts.windows.net/other/"), f"is 'https://sts.windows.net/other/', not '{corp.url}'"),
        (corp.token("RS256", iss="offline"), "no internal user"),
        (corp.token(iss=cluster.partner.url), "'partner' refuses: no key of the issuer"),
        (jwt.encode(claims, bytes(32), "HS256", {"kid": "shared"}), "'corp' refuses: no key of the issuer"),
        (jwt.encode(claims, None, "none"), "no known algorithm"),
    ]:
        assert not try_login(cluster, vhost, "", token), reason
        until(lambda reason=reason: reason in cluster.log())
        assert token not in cluster.log()


def test_a_bound_token_needs_its_certificate(cluster, vhost):
    token = cluster.corp.token(cnf={"x5t#S256": thumbprint(cluster.folder / "host-1.pem")})
    logins = [try_login(cluster, vhost, "", token, certificate=name) for name in ("host-1", "localhost", None)]
    assert [login is not None for login in logins] == [True, False, False]


def test_scopes_hold_for_amqp_and_for_the_http_api(cluster, vhost):
    token = cluster.corp.token(scope=f"mq.tag:management mq.configure:{vhost}/own-* mq.write:{vhost}/amq.topic/a.*")
    channel = cluster.channel(vhost, "", token)
    channel.basic_publish("amq.topic", "a.b", b"")
    with refused("topic 'b.a'"):
        channel.basic_publish("amq.topic", "b.a", b"")
    with pytest.raises(exceptions.ProbableAccessDeniedError):
        cluster.channel("/", "", token)
    bearer = {"auth": None, "headers": {"Authorization": f"Bearer {token}"}}
    assert [one["name"] for one in cluster.api("GET", "vhosts", **bearer)] == [vhost]
    for name, status in (("own-1", 201), ("other", 401)):
        assert cluster.request("PUT", f"queues/{vhost}/{name}", {"durable": True}, **bearer).status_code == status
    assert {"app", "corp", "management"} <= set(cluster.ctl("users", "whoami", user="", password=token).stdout.split())


def test_internal_permissions_can_take_the_place_of_scopes(cluster, vhost):
    cluster.permit(vhost, "conductor", configure="^work$")
    channel = cluster.channel(vhost, "", cluster.corp.token("RS256", iss="offline", sub="conductor"))
    assert round_trip(channel) == ("conductor", "oauth2/PLAIN")
    with refused("configure access"):
        channel.queue_declare("other")


def test_expiry_ends_operations_until_the_secret_is_updated(cluster, vhost):
    token = cluster.corp.token(exp=int(time.time()) + 5)
    late, early = cluster.channel(vhost, "", token), cluster.channel(vhost, "", token)
    early.connection.update_secret(cluster.corp.token(), "in time")
    await_expiry(late)
    late.connection.update_secret(cluster.corp.token(), "late")
    assert round_trip(early) == round_trip(late.connection.channel())
    with pytest.raises(exceptions.ConnectionClosedByBroker, match="530"):
        early.connection.update_secret(cluster.corp.token(sub="another"), "another user")


def test_a_revoked_token_and_a_withdrawn_key_end_their_connections(cluster, vhost):
    cluster.corp.keys["new"] = "EdDSA", NEW_KEY["EdDSA"]()
    tokens = cluster.partner.token(), cluster.corp.token("new")
    channels = [until(lambda token=token: try_login(cluster, vhost, "", token)) for token in tokens]
    cluster.partner.revoked.add(tokens[0])
    del cluster.corp.keys["new"]
    for channel, token in zip(channels, tokens, strict=True):
        await_revocation(channel)
        assert not try_login(cluster, vhost, "", token)


@pytest.mark.parametrize("fault", ["fails", "hangs"])
def test_an_outage_costs_only_new_logins_that_need_the_issuer(cluster, vhost, fault):
    token = cluster.partner.token()
    channel, before = cluster.channel(vhost, "", token), len(cluster.log())
    cluster.channel(vhost, "", cluster.corp.token())
    with cluster.partner.outage(fault), cluster.corp.outage(fault):
        until(lambda: round_trip(channel) and "login back end is unavailable" in cluster.log()[before:])
        assert not try_login(cluster, vhost, "", cluster.partner.token())
        for login in (("", token), ("", cluster.corp.token()), ("conductor", "conductor")):
            assert round_trip(cluster.channel(vhost, *login))
    until(lambda: f"back end 'partner' is unavailable: {cluster.partner.url}" in cluster.log()[before:])
    until(lambda: try_login(cluster, vhost, "", cluster.partner.token()))
    assert round_trip(channel)
