"""Starts programs with their logs in the current folder, and ends them."""

import contextlib
import os
import signal
import subprocess
import sys
import time
from collections.abc import Callable
from pathlib import Path
from typing import NamedTuple

from harness import until

# The longest wait for a service: many of them start side by side.
DEADLINE_S = 300


class Outcome(NamedTuple):
    done: int
    failures: int
    longest_s: float


class Processes(contextlib.ExitStack):
    def __init__(self) -> None:
        super().__init__()
        self.services: dict[str, subprocess.Popen[bytes]] = {}

    def start(self, name: str, *command: str | Path) -> None:
        """Starts a service. Its whole process group ends with this stack."""
        env = os.environ | {f"OS_{service}_CONFIG_DIR": os.getcwd() for service in ("KEYSTONE", "PLACEMENT", "NOVA")}
        env |= {"PATH": f"{Path(sys.executable).parent}:{env['PATH']}:/usr/sbin", "no_proxy": "*"}
        with open(f"{name}.log", "a") as log:
            self.services[name] = subprocess.Popen(
                command, env=env, stdin=subprocess.DEVNULL, stdout=log, stderr=log, start_new_session=True
            )
        self.callback(end, self.services[name])

    def run(self, name: str, *command: str | Path) -> None:
        """Runs a program to its end."""
        self.start(name, *command)
        if self.services.pop(name).wait(DEADLINE_S):
            raise RuntimeError(f"{command[0]} has failed: see {name}.log")

    def until(self, what: str, condition: Callable[[], object]) -> None:
        """Waits for a condition, as long as all services run."""

        def probe() -> object:
            # Another thread may be starting a program.
            services = self.services.copy()
            if ended := [name for name, process in services.items() if process.poll() is not None]:
                raise RuntimeError(f"{ended[0]} has ended: see {ended[0]}.log")
            return condition()

        until(probe, what, DEADLINE_S, ignoring=(OSError,), pause=lambda: time.sleep(0.5))


def end(process: subprocess.Popen[bytes]) -> None:
    if process.poll() is None:
        os.killpg(process.pid, signal.SIGKILL)
        process.wait()
