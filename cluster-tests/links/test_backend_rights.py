"""Rights that an HTTP login back end is asked about."""

import http.server
import socket
import threading
import urllib.parse

import pika
import pytest

from amqp10_frames import opening, sender
from harness import HOST, until


class Backend(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        asked = urllib.parse.parse_qs(self.rfile.read(int(self.headers["Content-Length"])).decode())
        status, answer = self.server.for_topics if self.path == "/topic" else (200, b"allow")
        if asked.get("name") == ["denied"]:
            answer = b"deny"
        self.server.failures += status != 200
        self.wfile.write(b"HTTP/1.0 %d -\r\nContent-Length: %d\r\n\r\n%s" % (status, len(answer), answer))


@pytest.fixture
def backend():
    with http.server.ThreadingHTTPServer((HOST, 0), Backend) as backend:
        backend.for_topics, backend.failures = (200, b"allow"), 0
        threading.Thread(target=backend.serve_forever, daemon=True).start()
        yield backend
        backend.shutdown()


@pytest.fixture
def cluster(new_cluster, backend, tmp_path):
    url, settings = f"http://{HOST}:{backend.server_port}", tmp_path / "backends.toml"
    paths = [f'{kind}_path = "{url}/{kind}"' for kind in ("user", "vhost", "resource", "topic")]
    settings.write_text("\n".join(["cache_s = 1", "[[http]]", 'name = "web"', *paths]))
    with new_cluster(1, f'auth.backends_file = "{settings}"') as cluster:
        yield cluster


def test_a_consumer_outlasts_an_outage_and_ends_with_its_topic(cluster, backend):
    with pika.BlockingConnection(pika.URLParameters(f"amqp://ann:pw@{HOST}:{cluster.amqp}")) as connection:
        channel = connection.channel()
        channel.queue_declare("q", exclusive=True)
        channel.queue_bind("q", "amq.topic", "a.#")
        channel.basic_consume("q", print)

        def consumers():
            return channel.queue_declare("q", passive=True).method.consumer_count

        backend.for_topics = 503, b""
        until(lambda: backend.failures > 1)
        assert consumers() == 1
        backend.for_topics = 200, b"deny"
        until(lambda: consumers() == 0)


@pytest.mark.parametrize(("address", "queue"), [("allowed::allowed", "allowed"), ("denied::denied", "denied::denied")])
def test_the_back_end_is_asked_before_a_qualified_name_gets_its_meaning(cluster, address, queue):
    with socket.create_connection((HOST, cluster.amqp)) as connection:
        connection.sendall(opening("ann", "pw", "/") + sender(address))
        assert until(lambda: [one["name"] for one in cluster.api("GET", "queues")], seconds=20) == [queue]
