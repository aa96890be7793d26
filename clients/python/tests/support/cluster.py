"""Nodes of Quorate as processes, and clients of them."""

import functools
import itertools
import os
import ssl
import subprocess

import harness
import pika
import requests

from quorate_sender import Verifier
from quorate_sender.pika import ARGUMENTS

BINARY = os.environ["QUORATE_BINARY"]
DEADLINE_S = 60
until = functools.partial(harness.until, seconds=DEADLINE_S, ignoring=(requests.ConnectionError,))

web = requests.Session()
web.trust_env = False
web.headers["Connection"] = "close"


def take(channel, queue, count=1, arguments=ARGUMENTS):
    """Consumes so many messages."""
    got = list(itertools.islice(channel.consume(queue, arguments=arguments, inactivity_timeout=DEADLINE_S), count))
    channel.basic_ack(got[-1][0].delivery_tag, multiple=True)
    channel.cancel()
    return got


class Cluster:
    def __init__(self, folder, *flags, nodes=3, backends=None):
        self.folder, self.flags, self.running = folder, list(flags), {}
        kinds = ("amqp", "amqps", "http", "https", "peer", "stream", "stream-tls")
        self.ports = [{kind: harness.free_port() for kind in kinds} for _ in range(nodes)]
        self.keys = [f"http://127.0.0.1:{ports['http']}/.well-known/jwks.json" for ports in self.ports]
        self.verifier = Verifier(*self.keys)
        if not (folder / "ca.pem").exists():
            make_certificates(folder)
        if backends:
            (folder / "backends.toml").write_text(backends)
            self.flags.append("--auth-backends-file=backends.toml")

    def __enter__(self):
        try:
            self.start()
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_):
        for node in list(self.running):
            self.kill(node)

    def start(self):
        """Starts the nodes that do not run."""
        peers = ",".join(f"n{node}=127.0.0.1:{ports['peer']}" for node, ports in enumerate(self.ports))
        state = os.environ | {"XDG_STATE_HOME": str(self.folder)}
        for node, ports in enumerate(self.ports):
            flags = [f"--name=n{node}", f"--data-dir=n{node}", f"--cluster-nodes={peers}", *self.flags]
            flags += [f"--listen-{kind}=127.0.0.1:{port}" for kind, port in ports.items()]
            flags += ["--tls-certificate=localhost.pem", "--tls-key=localhost.key", "--tls-ca=ca.pem"]
            flags += ["--tls-client-certificates=requested", "--peer-tls-mode=off"]
            if node not in self.running:
                command, log = [BINARY, "server", *flags], self.folder / f"n{node}.log"
                self.running[node] = harness.Node(command, log, ports["http"], state, self.folder)
        until(lambda: all(self.is_ready(node) for node in self.running))

    def is_ready(self, node):
        return self.running[node].is_ready()

    def kill(self, node):
        self.running.pop(node).end()

    def log(self):
        return "".join(file.read_text() for file in self.folder.glob("n*.log"))

    def address(self):
        return f"http://127.0.0.1:{self.ports[min(self.running)]['http']}"

    def request(self, method, path, body=None, auth=("guest", "guest"), **more):
        return web.request(method, f"{self.address()}/api/{path}", json=body, auth=auth, **more)

    def api(self, *args, **more):
        answer = self.request(*args, **more)
        assert answer.ok, answer.text
        return answer.json() if answer.content else None

    def ctl(self, *words, user="guest", password="guest"):
        command = [BINARY, "ctl", "--node", self.address(), f"--user={user}", f"--password={password}", *words]
        return subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)

    def vhost(self, name, *users):
        self.api("PUT", f"vhosts/{name}")
        for user in users:
            self.api("PUT", f"users/{user}", {"password": user, "tags": "management"})
            self.permit(name, user)
        return name

    def permit(self, vhost, user, **patterns):
        self.api("PUT", f"permissions/{vhost}/{user}", {"configure": ".*", "write": ".*", "read": ".*", **patterns})

    def policy(self, vhost, name, definition):
        self.api("PUT", f"policies/{vhost}/{name}", {"pattern": f"^{name}$", "definition": definition})

    def channel(self, vhost, user="guest", password=None, node=None, certificate=None):
        ports, tls = self.ports[min(self.running) if node is None else node], None
        if certificate:
            context = ssl.create_default_context(cafile=self.folder / "ca.pem")
            context.load_cert_chain(self.folder / f"{certificate}.pem", self.folder / f"{certificate}.key")
            tls = pika.SSLOptions(context, "localhost")
        login, port = pika.PlainCredentials(user, password or user), ports["amqps" if tls else "amqp"]
        parameters = pika.ConnectionParameters("127.0.0.1", port, vhost, login, ssl_options=tls)
        channel = pika.BlockingConnection(parameters).channel()
        channel.confirm_delivery()
        return channel

    def url(self, scheme, vhost, user, password=None):
        """A transport_url of oslo.messaging, to which more of the query can be appended."""
        hosts = ",".join(f"{user}:{password or user}@127.0.0.1:{ports['amqp']}" for ports in self.ports)
        keys = f"sender_keys={','.join(self.keys)}" if scheme == "quorate" else ""
        return f"{scheme}://{hosts}/{vhost}?{keys}"


def make_certificates(folder):
    for words in (["ca"], ["node", "localhost"], ["node", "host-1"]):
        subprocess.run([BINARY, "certs", "--dir", folder, *words], check=True, capture_output=True)
