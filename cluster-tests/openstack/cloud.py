"""A small cloud: MariaDB, keystone, placement, and nova with its fake driver."""

import getpass
import json
import os
import shutil
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any
from urllib.request import ProxyHandler, Request, build_opener

from processes import Outcome, Processes
from serve import IMAGE

from harness import free_port

HERE = Path(__file__).parent
PORTS = {name: free_port() for name in ("keystone", "placement", "nova", "others")}
URLS = {name: f"http://127.0.0.1:{port}" for name, port in PORTS.items()}
LOGIN = f"""auth_type = password
auth_url = {URLS["keystone"]}/v3
username = admin
password = admin
project_name = admin
user_domain_id = default
project_domain_id = default"""
# The users who boot servers side by side, and the time after which they give one up.
USERS, BOOT_S = 3, 90


class Cloud:
    def __init__(self, processes: Processes, computes: int) -> None:
        self.processes, self.token = processes, ""
        # The path of a socket has to be short.
        self.socket = Path(processes.enter_context(tempfile.TemporaryDirectory())) / "socket"
        self.start_database()
        for name in ("keystone", "placement", "nova"):
            values = {"database": self.database(name), "api_database": self.database("nova_api"), **URLS}
            settings = (HERE / "services.conf").read_text().format(folder=Path.cwd(), login=LOGIN, **values)
            Path(f"{name}.conf").write_text(settings + Path("messaging.conf").read_text())
        self.start_keystone()
        self.manage("placement", "db sync")
        self.serve("placement", "placement.wsgi.api")
        self.serve("others", "serve")
        self.start_nova(computes)

    def boot_servers(self, seconds: int) -> Outcome:
        """Boots servers for so long. Each counts once it is active and its compute has answered a call about it."""
        end = time.monotonic() + seconds

        def user(_: int) -> list[float | None]:
            return [self.boot() for _ in iter(lambda: time.monotonic() < end, False)]

        with ThreadPoolExecutor(USERS) as pool:
            waits = [wait for some in pool.map(user, range(USERS)) for wait in some]
        done = [wait for wait in waits if wait is not None]
        return Outcome(len(done), len(waits) - len(done), max(done, default=0))

    def boot(self) -> float | None:
        begin, server = time.monotonic(), {"name": "vm", "imageRef": IMAGE, "flavorRef": "1", "networks": "none"}
        try:
            path = f"/v2.1/servers/{self.ask('nova', '/v2.1/servers', {'server': server})['server']['id']}"
            while (status := self.ask("nova", path)["server"]["status"]) != "ACTIVE":
                if status != "BUILD" or time.monotonic() > begin + BOOT_S:
                    raise OSError(f"{path} is in state {status}")
                time.sleep(0.3)
            self.ask("nova", f"{path}/action", {"os-getConsoleOutput": {}})
        except OSError as error:
            print(f"  a boot has failed: {error}", file=sys.stderr)
            return None
        return time.monotonic() - begin

    def start_database(self) -> None:
        names = ("keystone", "placement", "nova", "nova_api", "nova_cell0")
        Path("init.sql").write_text("".join(f"CREATE DATABASE {name} CHARACTER SET utf8;\n" for name in names))
        Path("mariadb").mkdir()
        flags = [f"--datadir={Path.cwd()}/mariadb", f"--init-file={Path.cwd()}/init.sql", f"--socket={self.socket}"]
        flags += ["--skip-networking", "--skip-grant-tables", "--innodb-flush-log-at-trx-commit=0"]
        self.processes.start("mariadb", "mariadbd", "--no-defaults", f"--user={getpass.getuser()}", *flags)
        self.processes.until("MariaDB", self.socket.exists)

    def start_keystone(self) -> None:
        bootstrap = f"bootstrap --bootstrap-password admin --bootstrap-public-url {URLS['keystone']}/v3"
        keys = f"fernet_setup --keystone-user {os.getuid()} --keystone-group {os.getgid()}"
        self.manage("keystone", "db_sync", keys, bootstrap)
        self.serve("keystone", "keystone.wsgi.api")
        admin = {"name": "admin", "domain": {"id": "default"}}
        identity = {"methods": ["password"], "password": {"user": {"password": "admin", **admin}}}
        self.ask("keystone", "/v3/auth/tokens", {"auth": {"identity": identity, "scope": {"project": admin}}})

    def start_nova(self, computes: int) -> None:
        shutil.copy(Path(sys.prefix) / "etc/nova/api-paste.ini", ".")
        self.manage("nova", "api_db sync", "cell_v2 map_cell0", "cell_v2 create_cell", "db sync")
        for name in ("nova-conductor", "nova-scheduler"):
            self.processes.start(name, name, "--config-file=nova.conf")
        self.serve("nova", "nova.wsgi.osapi_compute")
        for host in (f"compute-{number}" for number in range(computes)):
            Path(host).mkdir()
            own = f"[DEFAULT]\nhost = {host}\nstate_path = {Path.cwd() / host}\n"
            Path(f"{host}/own.conf").write_text(f"{own}[oslo_messaging_rabbit]\nhostname = {host}\n")
            self.processes.start(host, "nova-compute", "--config-file=nova.conf", f"--config-file={host}/own.conf")
        path = "/resource_providers?resources=VCPU:1"
        self.processes.until("computes", lambda: len(self.ask("placement", path)["resource_providers"]) == computes)
        self.manage("nova", "cell_v2 discover_hosts")
        self.ask("nova", "/v2.1/flavors", {"flavor": {"id": "1", "name": "tiny", "ram": 64, "vcpus": 1, "disk": 1}})
        if self.boot() is None:
            raise RuntimeError("the cloud boots no server though all nodes are up: see the logs of nova")

    def database(self, name: str) -> str:
        return f"mysql+pymysql://root@localhost/{name}?unix_socket={self.socket}"

    def manage(self, service: str, *commands: str) -> None:
        for words in commands:
            self.processes.run(
                service + "-manage", f"{service}-manage", f"--config-file={service}.conf", *words.split()
            )

    def serve(self, service: str, module: str) -> None:
        self.processes.start(service, "python3", "-B", HERE / "serve.py", module, str(PORTS[service]))
        self.processes.until(service, lambda: self.ask(service, "/v3" if service == "keystone" else "/"))

    def ask(self, service: str, path: str, body: object = None) -> Any:
        headers = {"Content-Type": "application/json", "Accept": "application/json", "X-Auth-Token": self.token}
        headers["OpenStack-API-Version"] = "compute 2.37, placement 1.4"
        request = Request(URLS[service] + path, json.dumps(body).encode() if body else None, headers)
        with build_opener(ProxyHandler({})).open(request, timeout=BOOT_S) as answer:
            self.token = answer.headers.get("X-Subject-Token", self.token)
            return json.load(answer)
