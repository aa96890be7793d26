"""Sessions and retained messages in the HTTP API, `quorate ctl mqtt` and the metrics."""

import json
from urllib.parse import quote, urlencode

from client import payloads
from harness import until
from packets import NO_LOCAL, Reason, will

ADMIN = "guest:guest"
PRIVATE = "amq/gen-x~topic"


def request(site, method, path, login=ADMIN, **query):
    return site.nodes.request(method, f"quorate/mqtt/{site.name}/{path}?{urlencode(query)}", login=login)


def get(site, path, login=ADMIN, **query):
    status, answer = request(site, "GET", path, login, **query)
    assert status == 200, answer
    return answer


def names(site, path, login=ADMIN, **query):
    """Returns the client ids or topics on all pages."""
    found, after = [], ""
    while after is not None:
        page = get(site, path, login, after=after, **query)
        assert len(page["items"]) <= query.get("limit", 100)
        found += [item["topic" if path == "retained" else "client_id"] for item in page["items"]]
        after = page["next"]
    return found


def ctl(site, *words):
    done = site.nodes.ctl("--vhost", site.name, *words)
    assert done.returncode == 0, done.stderr
    return done


def test_a_session_is_shown_disconnected_and_discarded(site):
    name = "hall/7 ü?"
    path = f"sessions/{quote(name, safe='')}"
    client = site.persistent(name, 2, will=will("last/v1.2", retain=True))
    client.subscribe("a/+/v1.2", options=2 | NO_LOCAL).subscribe("/*/#", options=0).subscribe("$share/g/s")
    until(lambda: get(site, path)["subscription_count"] == 3)
    shown = json.loads(ctl(site, "mqtt", "session", name, "--format", "json").stdout)
    assert [shown[key] for key in ("user", "connected", "node", "expiry_s")] == [site.name, True, "n2", 3600]
    assert shown["will"] == {"topic": "last/v1.2", "delay_s": 0, "retain": True}
    subscriptions = [(one["filter"], one["qos"], one["no_local"]) for one in shown["subscriptions"]]
    assert subscriptions == [("$share/g/s", 1, False), ("/*/#", 0, False), ("a/+/v1.2", 2, True)]

    ctl(site, "mqtt", "disconnect", name)
    client.closed(Reason.ADMINISTRATIVE_ACTION)
    assert until(site.retained) == {"last/v1.2": b"gone"}
    site.connect().publish("a/b/v1.2", b"kept")
    until(lambda: get(site, path).get("messages") == 1)
    shown = get(site, path)
    assert not shown["connected"] and shown["expires_at"] == shown["disconnected_at"] + 3_600_000
    assert "offline since" in ctl(site, "mqtt", "session", name).stdout
    client = site.resume(name, 3)
    assert payloads([client.receive()]) == [b"kept"]

    ctl(site, "mqtt", "discard", name)
    client.closed(Reason.ADMINISTRATIVE_ACTION)
    until(lambda: list(site.queues()) == ["amq.state"], site.queues)
    assert "there is no MQTT session" in site.nodes.ctl("--vhost", site.name, "mqtt", "discard", name).stderr
    assert not site.persistent(name).connack.session_present


def test_sessions_are_paged_and_searched(site):
    assert names(site, "sessions") == []
    ids = ["a1", "a2", "b1", "b2", "c1"]
    for name in ids:
        site.persistent(name).disconnect()
    for limit in 1, 2, 5:
        assert names(site, "sessions", limit=limit) == ids
    assert names(site, "sessions", name="1", limit=1) == ["a1", "b1", "c1"]
    listed = json.loads(ctl(site, "mqtt", "sessions", "1", "--limit", "2", "--format", "json").stdout)
    assert [one["client_id"] for one in listed] == ["a1", "b1"]
    for query in {"limit": 0}, {"limit": 1001}, {"after": "x" * 256}:
        assert request(site, "GET", "sessions", **query)[0] == 400


def test_only_administrators_end_the_sessions_of_others(site):
    site.persistent("own").subscribe("t").disconnect()
    other = site.connect("other", login=(f"{site.name}:guest", "guest"))
    for tag, seen, status in ("management", ["own"], 401), ("monitoring", ["other", "own"], 200):
        site.tag_user(tag)
        assert names(site, "sessions", site.login) == seen
        assert request(site, "GET", "sessions/other", site.login)[0] == status
        for path in "sessions/other", "sessions/other/connection":
            assert request(site, "DELETE", path, site.login)[0] == 401
    other.ping()
    for configure, status in ("^$", 401), (".*", 204):
        site.permit(configure=configure)
        assert request(site, "DELETE", "sessions/own", site.login)[0] == status


def test_retained_messages_are_paged_read_and_deleted(site, nodes):
    topics = [f"d/{number:03}/v1.2" for number in range(150)]
    client = site.connect()
    client.publish_all([(topic, b"state") for topic in topics], retain=True)
    client.publish("$raw/*", b"\xff\0\0\0", qos=2, retain=True)
    assert names(site, "retained", limit=40) == ["$raw/*", *topics]
    listed = json.loads(ctl(site, "mqtt", "retained", "d/+/v1.2", "--format", "json").stdout)
    assert [(one["topic"], one["payload"]) for one in listed] == [(topic, "state") for topic in topics]
    (raw,) = get(site, "retained", filter="$raw/*", truncate=2)["items"]
    assert [raw[key] for key in ("qos", "payload", "payload_encoding", "payload_bytes")] == [2, "/wA=", "base64", 4]

    for query in {}, {"filter": ""}, {"filter": "#/x"}, {"filter": "x" * 256}, {"filter": "#", "limit": 1}:
        assert request(site, "DELETE", "retained", **query)[0] == 400
    assert ctl(site, "mqtt", "delete-retained", "d/#").stdout == "Retained messages deleted: 150\n"
    assert site.retained("d/#", 2) == {} and names(site, "retained") == ["$raw/*"]
    until(lambda: "deleted=150 filter=d/#" in (nodes.folder / "n1.log").read_text(), "the audit log")


def test_retained_messages_need_the_rights_of_clients(site):
    def status(method, topic_filter):
        return request(site, method, "retained", site.login, filter=topic_filter)[0]

    site.connect().publish_all([(topic, b"x") for topic in (PRIVATE, "other/a", "own/a", "own/b")], retain=True)
    site.tag_user("management")
    assert names(site, "retained", site.login, limit=1) == ["other/a", "own/a", "own/b"]
    assert [status("GET", PRIVATE), status("DELETE", PRIVATE), status("DELETE", "$SYS/x")] == [401] * 3
    site.permit(read="^$")
    assert status("GET", "own/a") == 401
    site.permit(write="^$")
    assert status("DELETE", "own/a") == 401
    site.permit()
    rights = {"exchange": "amq.topic", "write": r"^own\.", "read": r"^other\."}
    site.nodes.api("PUT", f"topic-permissions/{site.name}/{site.name}", rights)
    assert [status("GET", one) for one in ("#", "own/a", "other/#")] == [401, 401, 200]
    assert [status("DELETE", one) for one in ("own/#", "other/a", "own/a")] == [401, 401, 200]
    site.policy(r"^amq\.topic$", {"require-origin": ["guest"]})
    assert status("DELETE", "own/b") == 401
    assert names(site, "retained") == [PRIVATE, "other/a", "own/b"]


def test_the_cluster_counts_everything_once(site, nodes):
    site.persistent("a").subscribe("x", "y", "$share/g/s").disconnect()
    site.connect("b", 2).subscribe("x", "$share/g/s", options=0)
    site.connect("c", 3).publish_all([(topic, b"x" * 1000) for topic in "klm"], retain=True)
    expected = {"connected_sessions": 2, "offline_sessions": 1, "subscriptions": 4, "retained_messages": 3}

    def total(name):
        return sum(nodes.metric(f"quorate_mqtt_{name}", site.name, "vhost", node) for node in (1, 2, 3))

    def counted():
        return {name: total(name) for name in expected}

    until(lambda: counted() == expected and 3000 <= total("retained_bytes") < 4000, counted)


def test_the_state_queue_is_explained_and_scripts_can_delete_it(site):
    site.connect("a").subscribe("t")
    roles = {name: queue.get("role") for name, queue in site.queues().items()}
    assert roles == {"amq.state": "mqtt-state", "mqtt-subscription-aqos1": None}
    assert "retained messages" in ctl(site, "queues", "list").stderr
    assert "delete-retained" in ctl(site, "queues", "purge", "amq.state").stderr
    assert "disconnects all MQTT clients" in ctl(site, "queues", "delete", "amq.state").stderr
    assert "amq.state" not in site.queues()
