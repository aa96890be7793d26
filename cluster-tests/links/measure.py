"""Measures what `cargo xtask bench` does not, for docs/reference/performance.md.

QUORATE_BINARY=PATH python measure.py links|backup|deduplication|memory|restarts

`backup` needs 15 GB in the temporary directory.
"""

import contextlib
import json
import os
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

from brokers import BINARY, Cluster, quorate
from harness import HOST, until

LINK_MESSAGES = 500_000
BACKUP_MESSAGES = 2_000_000
CONNECTIONS = 5000


@contextlib.contextmanager
def new_cluster() -> Iterator[Cluster]:
    with tempfile.TemporaryDirectory() as folder:
        cluster = Cluster(Path(folder), 3, is_small=False)
        try:
            cluster.start()
            yield cluster
        finally:
            cluster.kill()


def uri(cluster: Cluster) -> str:
    return f"amqp://guest:guest@{HOST}:{cluster.amqp}"


def perf(cluster: Cluster, options: str, during: Callable[[], object] | None = None) -> Any:
    """Runs a load of 1 KiB messages to its end, or around a function."""
    report = cluster.folder / "report.json"
    command = f"{BINARY} perf run --uri {uri(cluster)} --size 1k --json {report} {options}"
    with subprocess.Popen(command.split(), stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as process:
        if during:
            try:
                time.sleep(1.5)
                during()
            finally:
                process.send_signal(signal.SIGINT)
    return json.loads(report.read_text())["stages"][-1]


def timed(work: Callable[[], object]) -> float:
    begin = time.monotonic()
    work()
    return time.monotonic() - begin


def shovel(near: Cluster, source: Cluster, destination: Cluster) -> float:
    """Returns the rate at which a shovel with default settings moves a backlog."""
    perf(source, f"--fill --messages {LINK_MESSAGES} --queue-pattern in-%d")
    ends = ["amqp://" if end is near else uri(end) for end in (source, destination)]
    value = {"src-uri": ends[0], "src-queue": "in-0", "dest-uri": ends[1], "dest-queue": "out"}
    near.api("PUT", "parameters/shovel/%2F/link", {"value": value})
    seconds = timed(lambda: until(lambda: near.api("GET", "quorate/links")[0]["forwarded"] >= LINK_MESSAGES))
    near.api("DELETE", "parameters/shovel/%2F/link")
    destination.api("DELETE", "queues/%2F/out")
    return LINK_MESSAGES / seconds


def links() -> None:
    with new_cluster() as near, new_cluster() as far:
        for name, source, destination in ("pull", far, near), ("push", near, far), ("inside", near, near):
            direct = perf(near, "--seconds 6 --warmup 1")["consumed_per_second"]
            rate = shovel(near, source, destination)
            print(f"{name}: {rate:.0f}/s, direct {direct:.0f}/s, ratio {rate / direct:.2f}", flush=True)


def backup() -> None:
    with new_cluster() as cluster:
        file, copy = cluster.folder / "backup", cluster.folder / "copy"

        def create(*options: str) -> None:
            print(cluster.ctl("backup", "create", file, *options).stderr.splitlines()[-1])

        def cut() -> None:
            command = [BINARY, "ctl", *cluster.login(), "backup", "create", "-"]
            with subprocess.Popen(command, stdout=subprocess.PIPE) as process:
                assert process.stdout and process.stdout.read(1)
                process.kill()
            time.sleep(0.2)

        def load(name: str, during: Callable[[], object]) -> None:
            stage = perf(cluster, "--seconds 3600 --warmup 1", during)
            rate, gap = stage["confirmed_per_second"], stage["longest_gap"]["ms"]
            print(f"{name}: {rate:.0f} confirms/s, longest gap {gap:.0f} ms", flush=True)

        perf(cluster, f"--fill --messages {BACKUP_MESSAGES} --queues 6 --publishers 6 --queue-pattern full-%d")
        load("before", lambda: time.sleep(30))
        load("during a backup", create)
        load("after", lambda: time.sleep(30))
        for _ in range(5):
            load("around a cut", cut)
        file.unlink()
        create("--rate", "0")
        cluster.kill()
        os.sync()
        seconds = timed(lambda: subprocess.run(f"cp -r {cluster.folder}/n1 {copy} && sync", shell=True, check=True))
        size = sum(path.stat().st_size for path in copy.rglob("*")) / 2**20
        print(f"copy of one data directory: {size:.0f} MiB in {seconds:.1f} s ({size / seconds:.0f} MiB/s)")
        (cluster.folder / "n1").rename(cluster.folder / "old")
        print(f"verify: {timed(lambda: quorate('backup', 'verify', file).check_returncode()):.1f} s")
        print(f"restore: {timed(lambda: cluster.restore(file).check_returncode()):.1f} s")


def deduplication() -> None:
    for _ in range(3):
        rates = []
        for options in "", "--deduplicate 1000000":
            with new_cluster() as cluster:
                rates.append(perf(cluster, f"--seconds 10 --warmup 2 {options}")["consumed_per_second"])
        print(f"without {rates[0]:.0f}/s, with {rates[1]:.0f}/s, ratio {rates[1] / rates[0]:.2f}", flush=True)


def resident_kib(cluster: Cluster) -> int:
    status = Path(f"/proc/{cluster.processes['n1'].pid}/status").read_text()
    return int(status.split("VmRSS:")[1].split()[0])


def memory() -> None:
    with new_cluster() as cluster:
        print(f"an empty node: {resident_kib(cluster) / 1024:.0f} MiB")
        perf(cluster, "--fill --messages 300k --queues 6 --publishers 6")
        print(f"a node under load: {resident_kib(cluster) / 1024:.0f} MiB")
    for options in "", "--channel":
        with new_cluster() as cluster:
            before = resident_kib(cluster)
            command = f"{BINARY} perf connect --uri {uri(cluster)} --count {CONNECTIONS} --hold 6 {options}"
            with subprocess.Popen(command.split(), stdout=subprocess.DEVNULL):
                until(lambda: cluster.api("GET", "overview")["object_totals"]["connections"] == CONNECTIONS)
                time.sleep(3)
                print(f"an idle connection {options}: {(resident_kib(cluster) - before) / CONNECTIONS:.0f} KiB")


def restarts() -> None:
    for load in (
        "declare --count 1",
        "run --fill --size 16 --messages 10M --queues 4 --publishers 4",
        "run --fill --size 1k --messages 2M --queues 4 --publishers 4",
        "declare --count 100k --queue-type quorum",
    ):
        with new_cluster() as cluster:
            quorate("perf", *load.split(), "--keep", "--uri", uri(cluster)).check_returncode()
            cluster.kill("n1")
            print(f"{load}: ready after {timed(cluster.start):.1f} s with {resident_kib(cluster) / 1024:.0f} MiB")


if __name__ == "__main__":
    {one.__name__: one for one in (links, backup, deduplication, memory, restarts)}[sys.argv[1]]()
