"""An OpenID Connect issuer and a service for the HTTP back end, both with TLS. Either can fail or hang."""

import base64
import contextlib
import json
import ssl
import threading
import time
import uuid
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qsl, urlsplit

import jwt
from cryptography.hazmat.primitives.asymmetric import ec, ed25519, rsa
from harness import free_port
from jwt.utils import base64url_decode, base64url_encode

from .cluster import DEADLINE_S

NEW_KEY = {
    "RS256": lambda: rsa.generate_private_key(65537, 2048),
    "ES256": lambda: ec.generate_private_key(ec.SECP256R1()),
    "ES512": lambda: ec.generate_private_key(ec.SECP521R1()),
    "EdDSA": ed25519.Ed25519PrivateKey.generate,
}


class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        url = urlsplit(self.path)
        form = self.rfile.read(int(self.headers.get("Content-Length", 0))).decode() or url.query
        fields = dict(parse_qsl(form, keep_blank_values=True))
        self.server.asked.append((url.path, fields))
        if self.server.fault == "hangs":
            self.server.is_back.wait(DEADLINE_S)
        body = self.server.answer(url.path, fields, self.headers).encode()
        self.send_response(503 if self.server.fault else 200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    do_POST = do_GET

    def log_message(self, *_):
        pass


class Service(ThreadingHTTPServer):
    request_queue_size = 128

    def __init__(self, certificates):
        super().__init__(("127.0.0.1", free_port()), Handler)
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(certificates / "localhost.pem", certificates / "localhost.key")
        self.socket = tls.wrap_socket(self.socket, server_side=True, do_handshake_on_connect=False)
        self.url, self.asked = f"https://localhost:{self.server_port}", []
        self.fault, self.is_back = None, threading.Event()
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def handle_error(self, *_):
        """The broker has given up on an answer that hung."""

    @contextlib.contextmanager
    def outage(self, fault):
        self.is_back.clear()
        self.fault = fault
        try:
            yield
        finally:
            self.fault = None
            self.is_back.set()


class Issuer(Service):
    def __init__(self, certificates):
        self.keys, self.revoked = {name: (name, new()) for name, new in NEW_KEY.items()}, set()
        super().__init__(certificates)

    def token(self, kid="ES256", **claims):
        scope = "mq.configure:*/* mq.write:*/* mq.read:*/*"
        usual = {"iss": self.url, "aud": ["mq"], "sub": "app", "exp": int(time.time()) + 600, "scope": scope}
        claims = {name: value for name, value in {**usual, **claims}.items() if value is not None}
        algorithm, key = self.keys[kid]
        return jwt.encode({"jti": uuid.uuid4().hex, **claims}, key, algorithm, {"kid": kid})

    def answer(self, path, fields, headers):
        if path == "/.well-known/openid-configuration":
            return json.dumps({"issuer": self.url, "jwks_uri": f"{self.url}/keys"})
        if path == "/introspect":
            assert headers["Authorization"] == "Basic " + base64.b64encode(b"mq:secret").decode()
            return json.dumps({"active": fields["token"] not in self.revoked})
        keys = [{"kty": "of the future"}, {"kty": "oct", "kid": "shared", "k": "A" * 43}]
        for kid, (algorithm, key) in list(self.keys.items()):
            keys.append({"kid": kid, **jwt.get_algorithm_by_name(algorithm).to_jwk(key.public_key(), as_dict=True)})
            if algorithm == "RS256":
                # With a zero byte as its sign, as issuers that are written in Java encode it.
                keys[-1]["n"] = base64url_encode(b"\0" + base64url_decode(keys[-1]["n"])).decode()
        return json.dumps({"keys": keys})


class Authorizer(Service):
    """Denies every question with a value that is in `denied`, and all passwords but one."""

    PASSWORD = "a b&c=ü+%"

    def __init__(self, certificates):
        self.denied = {"forbidden"}
        super().__init__(certificates)

    def answer(self, path, fields, _):
        if self.denied & set(fields.values()) or fields.get("password", self.PASSWORD) != self.PASSWORD:
            return "deny"
        return "allow management" if path == "/user" else "allow\n"
