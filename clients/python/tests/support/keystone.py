"""Keystone from PyPI with SQLite, in a process of its own."""

import os
import shutil
import subprocess
import sys
import uuid
from pathlib import Path

from harness import free_port

from .cluster import until, web

PROGRAMS = Path(sys.executable).parent
SETTINGS = """
[database]
connection = sqlite:///{folder}/keystone.db
[cache]
enabled = false
[identity]
password_hash_rounds = 4
[token]
provider = {provider}
expiration = {expiration}
[fernet_tokens]
key_repository = {folder}/fernet
[fernet_receipts]
key_repository = {folder}/fernet
[credential]
key_repository = {folder}/fernet
[jwt_tokens]
jws_private_key_repository = {folder}
jws_public_key_repository = {folder}/public
[oslo_messaging_notifications]
driver = {driver}
transport_url = {notify}
"""
SERVE = """
import sys, waitress
listen = sys.argv.pop()
from keystone.wsgi.api import application
waitress.serve(application, listen=listen, threads=1)
"""


class Keystone:
    def __init__(self, folder):
        self.folder, self.address, self.process = folder, f"127.0.0.1:{free_port()}", None
        self.url = f"http://{self.address}/v3"
        self.admin_token, self.ids = None, {}
        self.configure()
        owner = ["--keystone-user", str(os.getuid()), "--keystone-group", str(os.getgid())]
        steps = ["db_sync"], ["fernet_setup", *owner], ["create_jws_keypair", *owner]
        for words in (*steps, ["bootstrap", "--bootstrap-password", "admin"]):
            command = [PROGRAMS / "keystone-manage", "--config-file", "keystone.conf", *words]
            done = subprocess.run(command, cwd=folder, capture_output=True, text=True)
            assert done.returncode == 0, done.stdout + done.stderr
        (folder / "public").mkdir()
        shutil.copy(folder / "public.pem", folder / "public")

    def configure(self, provider="fernet", expiration=3600, notify=""):
        values = {"provider": provider, "expiration": expiration, "notify": notify, "folder": self.folder}
        text = SETTINGS.format(driver="messagingv2" if notify else "noop", **values)
        (self.folder / "keystone.conf").write_text(text)

    def start(self, **settings):
        self.stop()
        self.configure(**settings)
        env = {**os.environ, "OS_KEYSTONE_CONFIG_FILES": str(self.folder / "keystone.conf")}
        with open(self.folder / "log", "a") as log:
            command = [sys.executable, "-c", SERVE, self.address]
            self.process = subprocess.Popen(command, env=env, stdout=log, stderr=log)
        until(lambda: web.get(self.url).ok)
        # A token costs Keystone much CPU time, so the admin's is reused unless it could expire during the tests.
        self.admin_token = None if "expiration" in settings else self.token("admin")

    def stop(self):
        if self.process:
            self.process.kill()
            self.process.wait()

    def token(self, name):
        """A token in the project `admin` for a user, whose password is their name."""
        domain = {"domain": {"id": "default"}}
        identity = {"methods": ["password"], "password": {"user": {"name": name, "password": name, **domain}}}
        auth = {"identity": identity, "scope": {"project": {"name": "admin", **domain}}}
        return web.post(f"{self.url}/auth/tokens", json={"auth": auth}).headers["X-Subject-Token"]

    def api(self, method, path, body=None, user="admin", headers=None):
        token = self.admin_token if user == "admin" else None
        headers = {"X-Auth-Token": token or self.token(user), **(headers or {})}
        answer = web.request(method, f"{self.url}/{path}", json=body, headers=headers)
        assert answer.ok, answer.text
        return answer.json() if answer.content else None

    def id_of(self, collection, name):
        """The id of one of the projects or roles that the bootstrap created."""
        path = f"{collection}?name={name}"
        if path not in self.ids:
            self.ids[path] = self.api("GET", path)[collection][0]["id"]
        return self.ids[path]


class User:
    """A new user with a role and an application credential, and the paths of these in Keystone's API."""

    def __init__(self, keystone, role="service"):
        self.name = uuid.uuid4().hex[:8]
        user = keystone.api("POST", "users", {"user": {"name": self.name, "password": self.name}})["user"]["id"]
        project, role = keystone.id_of("projects", "admin"), keystone.id_of("roles", role)
        self.paths = {"user": f"users/{user}", "role": f"projects/{project}/users/{user}/roles/{role}"}
        keystone.api("PUT", self.paths["role"])
        path = f"users/{user}/application_credentials"
        made = keystone.api("POST", path, {"application_credential": {"name": "mq"}}, self.name)
        credential = made["application_credential"]
        self.paths["credential"] = f"{path}/{credential['id']}"
        self.login = f"appcred-{credential['id']}", credential["secret"]
