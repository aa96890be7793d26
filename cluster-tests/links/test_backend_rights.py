"""A right that an HTTP login back end withdraws from a connected consumer."""

import http.server
import threading

import pika

from brokers import HOST, until


class Backend(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        self.rfile.read(int(self.headers["Content-Length"]))
        status, answer = self.server.for_topics if self.path == "/topic" else (200, b"allow")
        self.server.failures += status != 200
        self.wfile.write(b"HTTP/1.0 %d -\r\nContent-Length: %d\r\n\r\n%s" % (status, len(answer), answer))


def test_a_consumer_outlasts_an_outage_and_ends_with_its_topic(new_cluster, tmp_path):
    with http.server.ThreadingHTTPServer((HOST, 0), Backend) as backend:
        backend.for_topics, backend.failures = (200, b"allow"), 0
        threading.Thread(target=backend.serve_forever, daemon=True).start()
        url, settings = f"http://{HOST}:{backend.server_port}", tmp_path / "backends.toml"
        paths = [f'{kind}_path = "{url}/{kind}"' for kind in ("user", "vhost", "resource", "topic")]
        settings.write_text("\n".join(["cache_s = 1", "[[http]]", 'name = "web"', *paths]))
        with (
            new_cluster(1, f'auth.backends_file = "{settings}"') as cluster,
            pika.BlockingConnection(pika.URLParameters(f"amqp://ann:pw@{HOST}:{cluster.amqp}")) as connection,
        ):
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
        backend.shutdown()
