"""Follows "Connect devices" on one node, with its settings, commands, program and bridge.

The processes that this starts end with the sandbox.
"""

import json
import os
import shutil
import subprocess
import tomllib
from pathlib import Path
from typing import Any

import blocks
import report
from cluster import Cluster
from pages import DEVICES
from report import Failure, retry, run, tail

LOG = Path("devices.log")


def block(text: str) -> str:
    found = [one.text for one in blocks.read(DEVICES) if text in one.text]
    if len(found) != 1:
        raise Failure(f"{len(found)} blocks contain {text!r}: update devices.py")
    return found[0]


def follow(text: str) -> str:
    return run(["sh", "-ec", block(text)])


def start(command: list[str]) -> subprocess.Popen[bytes]:
    with LOG.open("a") as log:
        return subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log)


def mqtt(*words: str) -> Any:
    return json.loads(run(["quorate", "ctl", "--format", "json", "mqtt", *words]))


def expect(found: object, wanted: object) -> None:
    if found != wanted:
        raise Failure(f"found {found!r} instead of {wanted!r}: {tail(LOG.read_text())}")


def wait_for_retained(topic: str, payload: str) -> None:
    retry(lambda: expect([message["payload"] for message in mqtt("retained", topic)], [payload]))


def set_up() -> None:
    cluster = Cluster(1)
    Path("certs").symlink_to(Path.home() / "certs")
    shutil.copy("certs/ca.pem", "/etc/quorate")
    for section, settings in tomllib.loads(block("[mqtt]")).items():
        for key, value in settings.items():
            os.environ[f"QUORATE_{section}_{key}".upper()] = value if isinstance(value, str) else json.dumps(value)
    cluster.found()
    follow("certs client")
    follow("users add")


def run_device(command: list[str]) -> None:
    device = start([*command, "pump7"])
    wait_for_retained("devices/pump7/status", "online")
    device.kill()
    wait_for_retained("devices/pump7/status", "offline")
    follow("/publish")
    start([*command, "pump7"])
    retry(lambda: expect("command: start" in LOG.read_text(), True))
    wait_for_retained("devices/pump7/status", "online")
    expect("devices/pump7/commands" in follow("mqtt sessions"), True)
    follow("mqtt discard")
    expect(mqtt("sessions"), [])
    expect(mqtt("retained"), [])


def run_bridge() -> None:
    shutil.copytree("certs", "/etc/mosquitto/certs", dirs_exist_ok=True)
    Path("mosquitto.conf").write_text("user root\n" + block("connection quorate"))
    start(["mosquitto", "-c", "mosquitto.conf"])
    retry(lambda: expect(mqtt("session", "site1")["subscription_count"], 1))
    run(["mosquitto_pub", "-h", "127.0.0.1", "-q", "1", "-r", "-t", "hall/temperature", "-m", "21"])
    wait_for_retained("devices/site1/hall/temperature", "21")
    subscriber = ["mosquitto_sub", "-h", "127.0.0.1", "-c", "-i", "local", "-q", "1", "-t", "commands"]
    run([*subscriber, "-E"])
    run(["sh", "-ec", block("/publish").replace("pump7", "site1")])
    expect(run([*subscriber, "-C", "1"]), "start\n")


def check_program(commands: dict[str, list[str]]) -> bool:
    """Takes the command of the page's program by its title, and returns whether everything passed."""
    ((title, command),) = commands.items()
    set_up()
    return report.check(title, lambda: run_device(command))


def check_bridge() -> bool:
    bridge = f"bridge of docs/{DEVICES}"
    if not all(map(shutil.which, ["mosquitto", "mosquitto_pub", "mosquitto_sub"])):
        report.skip_here(bridge, "Mosquitto or its clients are not installed")
        return True
    set_up()
    return report.check(bridge, run_bridge)
