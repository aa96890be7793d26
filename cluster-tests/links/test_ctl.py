"""`quorate ctl` as a person uses it, against one node."""

import contextlib
import fcntl
import json
import os
import pty
import socket
import struct
import subprocess
import termios

import pika
import pytest

from brokers import BINARY
from harness import HOST, TIMEOUT_S, until
from sites import PASSWORD, Site


@pytest.fixture(scope="module")
def node(new_cluster):
    with new_cluster(1) as cluster:
        yield cluster


class Ctl:
    def __init__(self, node):
        self.node, self.site = node, Site(node)

    def command(self, words):
        vhost = [] if words[0] in ("users", "log-level", "report") or "close" in words else ["-p", self.site.name]
        return [BINARY, "ctl", *self.node.login(), *words, *vhost]

    def __call__(self, *words, code=0, stdin=""):
        done = subprocess.run(
            self.command(words), input=stdin, capture_output=True, text=True, timeout=TIMEOUT_S, check=False
        )
        assert done.returncode == code, done.stderr
        return done

    def json(self, *words):
        return json.loads(self(*words, "--format", "json").stdout)

    def on_terminal(self, *words):
        ours, its = pty.openpty()
        fcntl.ioctl(its, termios.TIOCSWINSZ, struct.pack("HHHH", 24, 80, 0, 0))
        shown = b""
        with subprocess.Popen(self.command(words), stdin=its, stdout=its, start_new_session=True):
            os.close(its)
            # Linux reports the end of a terminal's output as an error.
            with contextlib.suppress(OSError):
                while part := os.read(ours, 4096):
                    shown += part
        os.close(ours)
        return shown.decode()


@pytest.fixture
def ctl(node):
    tool = Ctl(node)
    yield tool
    tool.site.close()


def test_a_message_is_routed_by_a_new_binding_and_shown_whole(ctl):
    ctl("queues", "declare", "q", "--type", "quorum", "--arguments", '{"x-message-ttl": "1h"}')
    assert ctl.site.get("queues")[0]["arguments"] == {"x-queue-type": "quorum", "x-message-ttl": 3_600_000}
    ctl("bindings", "add", "amq.topic", "q", "a/b.#")
    body = "x" * 100
    ctl("messages", "publish", "--exchange", "amq.topic", "a/b.c", "--header", "tenant=acme", stdin=body)
    for words in ("messages", "search", "q"), ("queues", "peek", "q"):
        [message] = ctl.json(*words)
        assert (message["payload"], message["properties"]["headers"]) == (body, {"tenant": "acme"})
        shown = ctl.on_terminal(*words)
        assert body in shown and 'header tenant: "acme"' in shown
    said = ctl("messages", "search", "q", "--selector", "tenant=acme").stderr
    assert "1 examined, 0 found" in said and "'acme'" in said
    ctl("messages", "publish", "q", "x", "--properties", '{"expiration": "10m"}')
    assert ctl.json("messages", "search", "q")[1]["properties"]["expiration"] == "600000"
    ctl("bindings", "delete", "amq.topic", "q", "a/b.#", "--arguments", "")
    assert "no binding" in ctl("messages", "publish", "--exchange", "amq.topic", "a/b.c", "x", code=1).stderr


def test_a_return_warns_of_an_origin_that_a_publisher_has_written(ctl):
    ctl.site.queue("dead")
    ctl.site.queue("q", dead_letter_exchange="", dead_letter_routing_key="dead")
    ctl.site.send("dead", [0], headers={"x-death": [{"queue": "q", "exchange": "", "routing-keys": ["q"]}]})
    assert "the origin 'q' is unverified for 1 " in ctl("messages", "return", "dead", "--dry-run").stderr


def test_an_error_names_what_is_missing(ctl):
    ctl("queues", "declare", "q")
    for line in (
        "messages search gone",
        "messages move q --to gone",
        "messages publish gone x",
        "messages publish --exchange gone q x",
        "bindings add gone q",
        "bindings add amq.topic gone",
        "bindings delete gone q",
        "queues show gone",
    ):
        assert "'gone' in virtual host" in ctl(*line.split(), code=1).stderr, line
    assert "did you mean 'max-length'" in ctl("policies", "set", "p", ".*", '{"max-lenght": 1}', code=1).stderr
    said = ctl("policies", "set", "--operator", "p", ".*", '{"dead-letter-exchange": "x"}', code=1).stderr
    assert "'dead-letter-exchange' (not in this kind of policy)" in said


def test_only_a_terminal_gets_a_narrower_list(ctl):
    ctl("queues", "declare", "orders.europe.priority")
    shown = ctl.on_terminal("queues", "list")
    assert "orders.europe.priority" in shown and max(map(len, shown.splitlines())) <= 80
    assert "messages_unacknowledged ┆ consumers ┆ policy ┆ leader" in ctl("queues", "list").stdout


def test_a_connection_is_closed_by_the_name_of_its_channel(ctl):
    ctl.site.queue("q")
    connection = pika.BlockingConnection(pika.ConnectionParameters(HOST, ctl.node.amqp, ctl.site.name))
    connection.channel().basic_consume("q", print)
    [consumer] = until(lambda: ctl.json("consumers", "list"))
    assert consumer["messages_unacknowledged"] == 0
    ctl("connections", "close", consumer["channel_details.name"])
    assert not [event for event in ctl.node.api("GET", "quorate/events")["events"] if "%29" in event["text"]]
    with pytest.raises(pika.exceptions.ConnectionClosedByBroker):
        connection.process_data_events(TIMEOUT_S)


def test_a_user_loses_no_tag_silently(ctl):
    assert "did you mean 'administrator'" in ctl("users", "add", "ann", "a", "--tags", "adminstrator,management").stderr
    ctl("users", "add", "ann", "--password-stdin", stdin="b\n")
    assert ctl.node.request("GET", "whoami", login="ann:b")[1]["tags"] == ["adminstrator", "management"]
    assert "lost the tags adminstrator, management" in ctl("users", "add", "ann", "c", "--tags", "").stderr
    ctl("users", "password", "ann", "--password-stdin", code=1)


def test_the_log_level_changes_while_the_node_runs(ctl):
    assert " DEBUG " not in ctl.node.log("n1")
    ctl("log-level", "debug")
    socket.create_connection((HOST, ctl.node.amqp)).close()
    until(lambda: " DEBUG " in ctl.node.log("n1"))
    ctl("log-level", "inof", code=1)
    [level] = ctl.json("log-level", "--reset")
    assert level["filter"] == level["configured"]


def test_a_report_has_no_secret_and_no_body(ctl, tmp_path):
    site = ctl.site
    site.queue("in")
    ctl("messages", "publish", "in", "private-body", "--header", "a=private-header")
    keys = {"src_uri": site.uri(), "src_queue": "in", "dest_uri": site.uri(), "dest_exchange": "amq.direct"}
    site.define("shovel", **keys)
    site.link("failed")
    ctl("messages", "delete", "in", "--selector", "a = 'private-selector'")
    ctl("policies", "set", "p", "x", '{"federation-uri": "amqp://u:private-password@host"}', code=1)
    assert not ctl("report", tmp_path / "report").stderr
    text = (tmp_path / "report").read_text()
    report = json.loads(text)
    assert report["links"] and report["events"]["events"] and report["longest_queues"]["items"]
    assert "[listen]" in report["settings"]
    hashes = [user["password_hash"] for user in ctl.node.api("GET", "users")]
    assert not [secret for secret in (PASSWORD, "private-", *hashes) if secret in text]
