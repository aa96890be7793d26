"""In a container, a command is process 1, which gets only the signals that it handles."""

import contextlib
import os
import shutil
import signal
import socket
import subprocess
from pathlib import Path

import pytest

from brokers import BINARY, ENVIRONMENT, Cluster
from harness import HOST, TIMEOUT_S, until

UNSHARE = shutil.which("unshare")
pytestmark = pytest.mark.skipif(os.geteuid() != 0 or not UNSHARE, reason="needs root and unshare")
either_signal = pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGINT], ids=["TERM", "INT"])


@contextlib.contextmanager
def first_process(folder, *words, **variables):
    """Runs a command in a PID namespace. Gives a function that sends it a signal, and returns its exit code."""
    with (folder / "output").open("w") as log:
        command = [UNSHARE, "--pid", "--kill-child", BINARY, *words]
        parent = subprocess.Popen(command, cwd=folder, env=ENVIRONMENT | variables, stdout=log, stderr=log)

    def stop(number):
        os.kill(int(Path(f"/proc/{parent.pid}/task/{parent.pid}/children").read_text()), number)
        return parent.wait(TIMEOUT_S)

    try:
        yield stop
    finally:
        parent.kill()
        parent.wait()


@either_signal
@pytest.mark.parametrize(
    ("line", "is_service"),
    [
        ("ctl backup follow rounds", True),
        ("ctl backup follow rounds --once", False),
        ("ctl backup create .", False),
        ("rabbitmqctl list_queues", False),
        ("perf connect --uri amqp://{node}", False),
    ],
)
def test_a_signal_ends_a_command_that_waits_for_a_node(tmp_path, line, is_service, number):
    with socket.create_server((HOST, 0)) as silent:
        silent.settimeout(TIMEOUT_S)
        node = f"{HOST}:{silent.getsockname()[1]}"
        login = {"QUORATE_CTL_NODE": node, "QUORATE_CTL_USER": "guest", "QUORATE_CTL_PASSWORD": "guest"}
        with first_process(tmp_path, *line.format(node=node).split(), **login) as stop, silent.accept()[0]:
            assert stop(number) == (0 if is_service else 128 + number)


@either_signal
def test_a_signal_ends_a_node_that_waits_for_its_address(tmp_path, number):
    with (
        socket.create_server((HOST, Cluster(tmp_path, 1).ports["n1"]["peer"])),
        first_process(tmp_path, "server", "--config", "n1.toml") as stop,
    ):
        until(lambda: "waiting for it to end" in (tmp_path / "output").read_text())
        assert stop(number) == 0


@either_signal
def test_a_node_that_serves_shuts_down_in_order(tmp_path, number):
    Cluster(tmp_path, 1)
    with first_process(tmp_path, "server", "--config", "n1.toml") as stop:
        until(lambda: "serving clients" in (tmp_path / "output").read_text())
        assert stop(number) == 0
    assert "closing all client connections" in (tmp_path / "output").read_text()
