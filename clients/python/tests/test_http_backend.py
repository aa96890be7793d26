"""Logins and permissions by the four calls of RabbitMQ's HTTP back end."""

import contextlib

import pytest
from pika import exceptions
from support.checks import await_revocation, clear_refusal, refused, round_trip, try_login
from support.cluster import Cluster, make_certificates, take, until
from support.services import Authorizer

LOGIN = "ann", Authorizer.PASSWORD


@contextlib.contextmanager
def site(folder, settings="", method="post"):
    make_certificates(folder)
    service = Authorizer(folder)
    paths = "".join(f"{call}_path = '{service.url}/{call}'\n" for call in ("user", "vhost", "resource", "topic"))
    backends = f"ca = 'ca.pem'\ntimeout_s = 2\n{settings}\n[[http]]\nname = 'web'\nhttp_method = '{method}'\n{paths}"
    with Cluster(folder, nodes=1, backends=backends) as cluster:
        yield cluster, service


@pytest.mark.parametrize("method", ["get", "post"])
def test_each_question_is_asked_once_with_the_fields_of_rabbitmq(tmp_path, method):
    with site(tmp_path, method=method) as (cluster, service):
        for login in (LOGIN, LOGIN, ("guest", "guest")):
            cluster.channel("/", *login).basic_publish("amq.topic", "k", b"")
        who = {"username": "ann", "vhost": "/", "tags": "management"}
        write = {**who, "name": "amq.topic", "permission": "write"}
        variables = {"variable_map.username": "ann", "variable_map.vhost": "/"}
        assert service.asked == [
            ("/user", {"username": "ann", "password": LOGIN[1]}),
            ("/vhost", {**who, "ip": "127.0.0.1"}),
            ("/resource", {**write, "resource": "exchange"}),
            ("/topic", {**write, "resource": "topic", "routing_key": "k", **variables}),
        ]


def test_each_call_can_deny_and_messages_keep_their_order(tmp_path):
    with site(tmp_path, "internal.authorize_by = 'web'") as (cluster, _):
        assert not try_login(cluster, "/", "ann", "wrong")
        for login, auth in ((LOGIN, "http/PLAIN"), (("guest", "guest"), "internal/PLAIN")):
            assert round_trip(cluster.channel("/", *login), queue="") == (login[0], auth)
            with pytest.raises(exceptions.ProbableAccessDeniedError):
                cluster.channel(cluster.vhost("forbidden"), *login)
            with refused("queue 'forbidden'"):
                cluster.channel("/", *login).queue_declare("forbidden", passive=True)
            with refused("topic 'forbidden'"):
                cluster.channel("/", *login).basic_publish("amq.topic", "forbidden", b"")
        basic = tuple(part.encode() for part in LOGIN)
        for path, status in (("%2F/q", 201), ("%2F/forbidden", 401), ("forbidden/q", 401)):
            assert cluster.request("PUT", f"queues/{path}", {"durable": True}, basic).status_code == status
        unconfirmed = cluster.channel("/", *LOGIN).connection.channel()
        unconfirmed.queue_bind("q", "amq.topic", "#")
        for number in range(200):
            unconfirmed.basic_publish("amq.topic", str(number // 2), str(number))
        assert [int(body) for *_, body in take(unconfirmed, "q", 200)] == list(range(200))


def test_clients_work_through_an_outage_and_lose_what_is_denied_later(tmp_path):
    with site(tmp_path, "cache_s = 1", "get") as (cluster, service):
        channel = cluster.channel("/", *LOGIN)
        round_trip(channel)
        with service.outage("hangs"):
            until(lambda: round_trip(channel) and "login back end is unavailable" in cluster.log())
            assert not try_login(cluster, "/", "bob", "his-password")
            with refused("queue 'new'"):
                cluster.channel("/", *LOGIN).queue_declare("new")
        assert "his-password" not in cluster.log()
        service.denied.add("amq.default")
        with refused("amq.default"):
            until(lambda: channel.basic_publish("", "work", b""))
        clear_refusal(channel)
        service.denied.add("ann")
        await_revocation(channel)
