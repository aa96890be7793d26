"""Prepares the client examples, with the library versions of the conformance tests.

This runs outside the sandbox, because it may have to download the libraries.
"""

import contextlib
import os
import shutil
import sys
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

from blocks import DOCS, ROOT
from pages import DEVICES, FAILOVER, HELLO, ONCE, TUTORIAL
from report import Failure, run

DEPENDENCIES = ROOT / "cluster-tests/conformance/clients"
CACHE = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "quorate"
OWN_CACHE = CACHE / "manual"
INSTALL_TIMEOUT_S = 600
MAVEN = ["mvn", "--batch-mode", "--quiet"]


def install(language: str, source: Path, product: str, command: list[str]) -> Path:
    """Returns the directory with a language's libraries, and installs them unless the conformance tests have."""
    for folder in CACHE / "conformance" / language, OWN_CACHE / language:
        copy = folder / source.name
        if (folder / product).is_dir() and copy.is_file() and copy.read_bytes() == source.read_bytes():
            return folder / product
    folder = OWN_CACHE / language
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir(parents=True)
    shutil.copy(source, folder)
    try:
        run(command, folder, timeout_s=INSTALL_TIMEOUT_S)
    except Failure:
        shutil.rmtree(folder)
        raise
    return folder / product


def pinned_pika() -> str:
    pinned = (DEPENDENCIES / "python/requirements.txt").read_text().split()
    return next(requirement for requirement in pinned if requirement.startswith("pika=="))


def check_pika_version(page: str) -> None:
    """Checks that a page names the tested version of pika."""
    pika = pinned_pika()
    if pika not in (DOCS / page).read_text():
        raise Failure(f"docs/{page} does not name {pika}")


def python(source: Path) -> list[str]:
    wanted = pinned_pika().removeprefix("pika=="), sys.version_info[:2]
    for interpreter in CACHE / "venv/bin/python3", OWN_CACHE / "venv/bin/python3":
        with contextlib.suppress(Failure):
            run([interpreter, "-c", f"import pika, sys; assert (pika.__version__, sys.version_info[:2]) == {wanted}"])
            return [str(interpreter), str(source)]
    run([sys.executable, "-m", "venv", "--clear", OWN_CACHE / "venv"])
    requirements = DEPENDENCIES / "python/requirements.txt"
    run([interpreter, "-m", "pip", "install", "--quiet", "-r", requirements], timeout_s=INSTALL_TIMEOUT_S)
    return [str(interpreter), str(source)]


def paho(source: Path) -> list[str]:
    requirements = ROOT / "cluster-tests/conformance/protocols/mqtt/requirements.txt"
    pinned = next(line for line in requirements.read_text().split() if line.startswith("paho-mqtt=="))
    if pinned not in (DOCS / DEVICES).read_text():
        raise Failure(f"docs/{DEVICES} does not name {pinned}")
    interpreter, _ = python(source)
    library = install("paho", requirements, "lib", [interpreter, "-m", "pip", "install", "--target", "lib", pinned])
    return ["env", f"PYTHONPATH={library}", interpreter, str(source)]


def java(source: Path) -> list[str]:
    jars = install("java", DEPENDENCIES / "java/pom.xml", "target/dependency", [*MAVEN, "compile"])
    return ["java", "-cp", f"{jars}/*", str(source)]


def jms(source: Path) -> list[str]:
    pom = ROOT / "cluster-tests/conformance/amqp10/java/jms/pom.xml"
    jars = install("amqp10/jms", pom, "target/dependency", [*MAVEN, "dependency:copy-dependencies"])
    # These options save CPU time in a JVM that runs for seconds.
    return ["java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", f"{jars}/*", str(source)]


def go(source: Path) -> list[str]:
    for file in "go.mod", "go.sum":
        shutil.copy(DEPENDENCIES / "go" / file, source.parent)
    shared = CACHE / "conformance/go"
    modules = shared if shared.is_dir() else OWN_CACHE / "go"
    environment = {**os.environ, "GOPATH": str(modules), "GOFLAGS": "-modcacherw -buildvcs=false"}
    run(["go", "build", "-o", source.stem, source], source.parent, environment, INSTALL_TIMEOUT_S)
    return [str(source.with_suffix(""))]


def javascript(source: Path) -> list[str]:
    package = DEPENDENCIES / "node/package.json"
    modules = install("node", package, "node_modules", ["npm", "install", "--no-package-lock", "--no-audit"])
    link = source.with_name("node_modules")
    if not link.is_symlink():
        link.symlink_to(modules)
    return ["node", str(source)]


@dataclass(frozen=True)
class Example:
    """A file in docs/examples, or else the block of a language on a page.

    `prepare` takes its saved source, and returns the command that runs it.
    """

    language: str
    page: str
    file: str
    tools: list[str]
    prepare: Callable[[Path], list[str]]


ALL = [
    Example("python", TUTORIAL, "first.py", [], python),
    Example("java", HELLO, "Hello.java", ["java", "mvn"], java),
    Example("go", HELLO, "hello.go", ["go"], go),
    Example("javascript", HELLO, "hello.mjs", ["node", "npm"], javascript),
    Example("python", DEVICES, "device.py", [], paho),
    Example("java", ONCE, "Once.java", ["java", "mvn"], jms),
    Example("python", ONCE, "once.py", [], python),
    Example("java", FAILOVER, "Failover.java", ["java", "mvn"], java),
    Example("go", FAILOVER, "failover.go", ["go"], go),
    Example("javascript", FAILOVER, "failover.mjs", ["node", "npm"], javascript),
    # This starts last: its idle sender sends no heartbeats, and must stay connected until the kill.
    Example("python", FAILOVER, "failover.py", [], python),
]
