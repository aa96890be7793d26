"""Runs commands, and prints one line for each result."""

import subprocess
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path

import harness

TIMEOUT_S = 120
# How much of a failed command's output is shown, in characters.
OUTPUT_MAX = 600


class Failure(Exception):
    """A command or a wait failed."""


def tail(output: str) -> str:
    """Returns the end of a command's output as one line."""
    return " ".join(output.split())[-OUTPUT_MAX:]


def run(
    command: Sequence[str | Path],
    folder: Path | None = None,
    environment: Mapping[str, str] | None = None,
    timeout_s: float = TIMEOUT_S,
) -> str:
    """Returns the standard output of a command that succeeds."""
    try:
        done = subprocess.run(
            command,
            cwd=folder,
            env=environment,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            timeout=timeout_s,
            check=False,
        )
    except (OSError, subprocess.TimeoutExpired) as error:
        raise Failure(tail(str(error))) from error
    if done.returncode != 0:
        raise Failure(f"{command[0]} exited with {done.returncode}: {tail(done.stdout + done.stderr)}")
    return done.stdout


def retry(action: Callable[[], object]) -> None:
    """Repeats an action until it succeeds. After the timeout, its last failure is raised."""
    harness.retry(action, Failure)


def check(title: str, action: Callable[[], object]) -> bool:
    """Runs an action, prints its result, and returns whether it succeeded."""
    try:
        action()
    except Failure as failure:
        return fail(title, str(failure))
    return succeed(title)


def succeed(title: str) -> bool:
    """Prints a success, and returns True."""
    print(f"ok - {title}", flush=True)
    return True


def fail(title: str, why: str) -> bool:
    """Prints a failure, and returns False."""
    print(f"not ok - {title}: {why}", flush=True)
    return False


def skip(title: str, why: str) -> None:
    """Prints that something is not run on any machine."""
    print(f"skipped - {title}: {why}", flush=True)


def skip_here(title: str, why: str) -> None:
    """Prints that this machine lacks something for a test, which then does not count as passed."""
    print(f"skipped: {title}: {why}", flush=True)
