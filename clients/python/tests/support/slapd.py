"""OpenLDAP's slapd from Debian, in a process of its own, with a small directory."""

import contextlib
import os
import re
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest
from harness import free_port

from .cluster import until

SUFFIX = "dc=example,dc=org"
PEOPLE, GROUPS, READER = f"ou=people,{SUFFIX}", f"ou=groups,{SUFFIX}", f"cn=reader,{SUFFIX}"
# A name with every character that is special in a DN, a filter or a pattern.
ODD = 'o,d+d=(.*)\\"'

# `bind_anon_dn` lets a bind with an empty password succeed, as Active Directory does.
SETTINGS = """
include {root}/etc/ldap/schema/core.schema
include {root}/etc/ldap/schema/cosine.schema
modulepath {root}/usr/lib/ldap
moduleload back_mdb
moduleload memberof
allow bind_anon_dn
TLSCACertificateFile ../ca.pem
TLSCertificateFile ../localhost.pem
TLSCertificateKeyFile ../localhost.key
TLSVerifyClient {verify_client}
database mdb
suffix {suffix}
rootdn cn=admin,{suffix}
rootpw admin
directory .
dbnosync
overlay memberof
access to attrs=userPassword by anonymous auth
access to * by * read
"""


def dn(user: str, base: str = PEOPLE) -> str:
    return "uid=" + re.sub(r'([,+=\\"])', r"\\\1", user) + f",{base}"


def password(user: str) -> str:
    return f"secret-of-{user}"


def person(user: str, base: str = PEOPLE) -> str:
    classes = "objectClass: account\nobjectClass: simpleSecurityObject"
    return f"dn: {dn(user, base)}\n{classes}\nuid: {user}\nuserPassword: {password(user)}\n\n"


def group(name: str, *members: str) -> str:
    listed = "".join(f"member: {member}\n" for member in members)
    return f"dn: cn={name},{GROUPS}\nobjectClass: groupOfNames\ncn: {name}\n{listed}\n"


def unit(name: str, base: str = SUFFIX) -> str:
    return f"dn: ou={name},{base}\nobjectClass: organizationalUnit\nou: {name}\n\n"


def entries(referral: str) -> str:
    """`twin` has two entries, `cat` is in `ops` only through a cycle of groups, and `eve` is in no group."""
    reader = f"objectClass: person\ncn: reader\nsn: reader\nuserPassword: {password('reader')}"
    elsewhere = f"objectClass: referral\nobjectClass: extensibleObject\nou: elsewhere\nref: {referral}/{PEOPLE}"
    return "".join(
        [
            f"dn: {SUFFIX}\nobjectClass: domain\ndc: example\n\ndn: {READER}\n{reader}\n\n",
            *(unit("people"), unit("groups"), unit("guests", PEOPLE)),
            *map(person, ("ann", "bob", "cat", "dan", "eve", "guest", "twin", ODD)),
            person("twin", f"ou=guests,{PEOPLE}"),
            group("ops", dn("ann"), dn("guest"), dn("twin"), f"cn=on-call,{GROUPS}"),
            group("on-call", dn("cat"), f"cn=ops,{GROUPS}"),
            group("mq-shop", dn("bob"), dn("dan"), dn(ODD)),
            f"dn: ou=elsewhere,{PEOPLE}\n{elsewhere}\n\n",
        ]
    )


def download(folder: str, apt: list[str]) -> None:
    """Downloads the server and its tools, and those of their libraries that are not installed."""
    wanted = ["slapd", "ldap-utils"]
    plan = subprocess.check_output([*apt, "install", "--simulate", "--no-install-recommends", *wanted], text=True)
    packages = {*wanted, *re.findall(r"^Inst (lib\S+)", plan, re.MULTILINE)}
    subprocess.run([*apt, "download", *packages], cwd=folder, check=True, capture_output=True)


def unpacked() -> Path:
    """Unpacks the packages into the cache, which needs no root and starts no service."""
    root = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "quorate/conformance/slapd"
    if root.exists():
        return root
    if not shutil.which("apt-get"):
        # The test runner counts this line as a missing tool.
        print("skipped: no apt-get", file=sys.__stdout__, flush=True)
        pytest.skip("slapd is downloaded with apt-get, which this system does not have")
    root.parent.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(dir=root.parent) as folder:
        try:
            download(folder, ["apt-get"])
        except subprocess.CalledProcessError:
            # The package lists of a fresh machine are empty or old, and only root could update the system's.
            apt = ["apt-get", "-o", f"Dir::State::Lists={folder}/lists", "-o", f"Dir::Cache={folder}"]
            Path(folder, "lists/partial").mkdir(parents=True)
            subprocess.run([*apt, "update"], check=True, stdout=subprocess.DEVNULL)
            download(folder, apt)
        for package in Path(folder).glob("*.deb"):
            subprocess.run(["dpkg", "--extract", package, f"{folder}/root"], check=True)
        Path(folder, "root").rename(root)
    return root


class Slapd:
    """Listens for LDAP with StartTLS at `url`, and for LDAPS at `tls_url`, with the certificates in `folder`."""

    def __init__(self, folder: Path, verify_client: str = "never") -> None:
        self.root, self.port, self.tls_port = unpacked(), free_port(), free_port()
        self.url, self.tls_url = f"ldap://localhost:{self.port}", f"ldaps://localhost:{self.tls_port}"
        # The target of the directory's referral, to which no client may connect.
        self.referred = socket.create_server(("127.0.0.1", free_port()))
        self.folder = folder / f"slapd-{self.port}"
        self.folder.mkdir()
        settings = SETTINGS.format(root=self.root, suffix=SUFFIX, verify_client=verify_client)
        (self.folder / "slapd.conf").write_text(settings)
        libraries = ":".join(str(path) for path in self.root.glob("**/lib/*-linux-*"))
        self.environment = {"LD_LIBRARY_PATH": libraries}

    def __enter__(self) -> "Slapd":
        urls = f"ldap://127.0.0.1:{self.port} ldaps://127.0.0.1:{self.tls_port}"
        command = [str(self.root / "usr/sbin/slapd"), "-f", "slapd.conf", "-h", urls, "-d", "stats"]
        with open(self.folder / "log", "w") as log:
            self.process = subprocess.Popen(command, cwd=self.folder, env=self.environment, stderr=log)
        try:
            until(self.is_ready)
            self.change(entries(f"ldap://127.0.0.1:{self.referred.getsockname()[1]}"))
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        self.process.kill()
        self.process.wait()
        self.referred.close()

    def is_ready(self) -> bool:
        assert self.process.poll() is None, self.log()
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", self.port)) == 0

    def log(self) -> str:
        return (self.folder / "log").read_text()

    def change(self, ldif: str) -> None:
        """Applies LDIF as the directory's administrator. Records without a `changetype` are added."""
        login = ["-x", "-H", f"ldap://127.0.0.1:{self.port}", "-D", f"cn=admin,{SUFFIX}", "-w", "admin"]
        command = [str(self.root / "usr/bin/ldapmodify"), "-a", "-M", *login]
        subprocess.run(command, input=ldif, text=True, env=self.environment, check=True, stdout=subprocess.DEVNULL)

    @contextlib.contextmanager
    def hanging(self) -> Iterator[None]:
        """Connections are accepted, and get no response."""
        self.process.send_signal(signal.SIGSTOP)
        os.waitpid(self.process.pid, os.WUNTRACED)
        try:
            yield
        finally:
            self.process.send_signal(signal.SIGCONT)
