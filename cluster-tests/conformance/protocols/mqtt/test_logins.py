"""Logins, the choice of the virtual host, and rights."""

from contextlib import closing

import pytest

from client import MqttTenant, topics
from packets import PUBACK, PUBLISH, V5, V311, Reason, will
from sites import ALL_RIGHTS, PASSWORD


def test_refused_logins_have_their_codes(both):
    for login in (both.credentials[0], "wrong"), both.credentials[:1], ("nobody", "x"), ():
        assert both.refusal(login=login) == Reason.BAD_LOGIN, login
    for vhost in "/", "missing":
        assert both.refusal(login=(f"{vhost}:{both.name}", PASSWORD)) == Reason.NOT_AUTHORIZED


def test_a_certificate_is_no_login_by_default(site, nodes):
    assert site.refusal(login=(), tls=nodes.tls(site.name)) == Reason.BAD_LOGIN


def test_the_virtual_host_comes_from_the_name_the_certificate_the_port_or_the_setting(tuned):
    node, user, certificate = tuned.nodes, tuned.name, tuned.nodes.tls(tuned.name)
    for vhost in "fallback", "by-port", "by-certificate":
        node.api("PUT", f"vhosts/{vhost}", {})
        for name in user, "guest":
            node.api("PUT", f"permissions/{vhost}/{name}", ALL_RIGHTS)

    def chosen(login, tls=None):
        name = tuned.connect(login=login, tls=tls).connack.properties["AssignedClientIdentifier"]
        (listed,) = (one for one in node.api("GET", "connections") if one["client_id"] == name)
        return listed["vhost"], listed["user"]

    assert chosen((), certificate) == ("fallback", user)
    node.api("PUT", "global-parameters/mqtt_port_to_vhost_mapping", {"value": {node.port("mqtts"): "by-port"}})
    assert chosen((), certificate) == ("by-port", user)
    node.api("PUT", "global-parameters/mqtt_default_vhosts", {"value": {user: "by-certificate"}})
    assert chosen((), certificate) == ("by-certificate", user)
    assert chosen((user, PASSWORD), certificate) == ("by-port", user)
    assert chosen(tuned.credentials, certificate) == (user, user)
    assert chosen(()) == ("fallback", "guest")
    assert tuned.refusal(login=(), tls=node.tls("stranger")) == Reason.BAD_LOGIN


def test_anonymous_logins_and_the_colon_can_be_turned_off(new_nodes):
    settings = 'auth.anonymous_user = "guest"\nmqtt.allow_anonymous = false\nmqtt.ignore_colon_in_user_name = true'
    with new_nodes(1, settings) as node, closing(MqttTenant(node, V5)) as site:
        assert site.refusal(login=()) == site.refusal() == Reason.BAD_LOGIN
        node.api("PUT", "users/a:b", {"password": PASSWORD, "tags": ""})
        node.api("PUT", "permissions/%2F/a:b", ALL_RIGHTS)
        site.connect(login=("a:b", PASSWORD))


def test_the_documented_rights_are_enough(site):
    queue = "^mqtt-subscription-aqos1$"
    site.permit(configure=queue, write=f"{queue}|^amq.topic$", read=f"{queue}|^amq.topic$")
    client = site.persistent("a", will=will())
    client.publish("t", qos=2, retain=True)
    assert client.subscribe("t", options=2).receive().retain


def test_subscribing_needs_each_of_its_rights(both):
    both.connect().publish("t", retain=True)
    for rights in {"configure": "^amq"}, {"write": "^amq"}, {"read": "^amq"}, {"read": "^mqtt"}:
        both.permit(**rights)
        for topic_filter in "t", "$share/g/t":
            client = both.connect()
            client.send_subscribe(topic_filter)
            client.closed(Reason.NOT_AUTHORIZED)
            assert not client.unread[PUBLISH]


def test_publishing_retaining_and_wills_need_write_on_the_exchange(both):
    both.permit(write="^mqtt")
    for qos, retain in (0, False), (1, False), (0, True), (2, True):
        client = both.connect()
        client.send_publish("t", qos=qos, retain=retain)
        client.closed(Reason.NOT_AUTHORIZED)
    assert both.refusal(will=will()) == Reason.NOT_AUTHORIZED
    both.permit()
    assert both.retained() == {}


def test_a_session_is_neither_resumed_nor_discarded_without_the_right(site):
    site.persistent("a").subscribe("t").disconnect()
    site.connect().publish("t", b"kept")
    site.permit(read="^amq")
    assert site.refusal("a", clean=False) == Reason.NOT_AUTHORIZED
    site.permit(configure="^amq")
    assert site.refusal("a") == Reason.NOT_AUTHORIZED
    assert site.resume("a").receive().payload == b"kept"


@pytest.mark.parametrize("name", ["a", "a|b"])
def test_topic_permissions_contain_the_client_id_literally(site, name):
    site.permit_topics(r"^devices\.{client_id}\.")
    own = f"devices/{name}/state"
    assert site.connect(name, will=will(own)).subscribe(f"devices/{name}/#").drain(own) == []
    assert site.refusal(name, will=will("devices/b/state")) == Reason.NOT_AUTHORIZED
    for action in "send_publish", "send_subscribe":
        client = site.connect(name)
        getattr(client, action)("devices/b/state")
        client.closed(Reason.NOT_AUTHORIZED)


def test_a_missing_right_can_be_an_error_code(tuned):
    watcher = tuned.connect(login=(f"{tuned.name}:guest", "guest")).subscribe("#")
    tuned.permit_topics("^open", "devices")
    client = tuned.connect()
    assert client.try_subscribe("secret", "open") == [Reason.NOT_AUTHORIZED, 1]
    for retain in False, True:
        client.send_publish("secret", qos=0, retain=retain)
        assert [client.try_publish("secret", qos=qos, retain=retain) for qos in (1, 2)] == [Reason.NOT_AUTHORIZED] * 2
    assert watcher.drain("open", client) == []
    tuned.version = V311
    client = tuned.connect()
    assert client.try_subscribe("secret", "open") == [Reason.UNSPECIFIED, 1]
    client.send_publish("secret")
    client.closed()
    assert not client.unread[PUBACK]


def test_a_refused_member_takes_nothing_from_a_shared_subscription(tuned):
    member = tuned.connect(login=(f"{tuned.name}:guest", "guest"), ReceiveMaximum=1).subscribe("$share/g/secret")
    member.publish_all([("secret", b"x")] * 5)
    tuned.permit_topics("^open", "devices")
    client = tuned.connect()
    assert client.try_subscribe("$share/g/secret", "open") == [Reason.NOT_AUTHORIZED, 1]
    assert client.drain("open") == []
    assert topics(member.drain("secret")) == ["secret"] * 5


def test_virtual_hosts_share_neither_client_ids_nor_retained_messages(site, nodes):
    first = site.persistent("a")
    first.publish("t", retain=True)
    with closing(MqttTenant(nodes, V5)) as other:
        assert not other.persistent("a").connack.session_present
        assert other.retained() == {}
    first.publish("t")
