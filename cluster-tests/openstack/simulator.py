"""The simulator that the source distribution of oslo.messaging has: ten clients call one server."""

import json
import re
import shutil
import sys
from collections.abc import Callable
from pathlib import Path

from processes import Outcome, Processes

CLIENTS = 10
# The release that the script comes from. That of 18.4.0 fails on a wrong format string when it reports its counts.
RELEASE = "18.3.1"


def prepare(processes: Processes) -> Callable[[int], Outcome]:
    """Starts the server, and returns the work of the clients."""
    sources = Path(sys.prefix) / f"oslo_messaging-{RELEASE}"
    if not sources.exists():
        download = ["pip", "download", "--no-deps", "--no-binary=oslo.messaging"]
        processes.run("pip", *download, f"oslo.messaging=={RELEASE}")
        processes.run("pip", "tar", "-xf", f"{sources.name}.tar.gz", "-C", sys.prefix)
    shutil.copy(sources / "tools/messages_length.yaml", ".")
    simulator = ["python3", str(sources / "tools/simulator.py"), "--config-file=messaging.conf"]
    processes.start("rpc-server", *simulator, "rpc-server")
    processes.until("the server", lambda: "seq: 1 " in Path("rpc-server.log").read_text())

    def call(seconds: int) -> Outcome:
        clients = ["rpc-client", f"-p{CLIENTS}", "--timeout=30"]
        processes.run("rpc-client", *simulator, f"-l{seconds}", "-jcalls.json", *clients)
        calls = json.loads(Path("calls.json").read_text())["summary"]["round_trip"]
        # The simulator's own count leaves out the calls that fail after its last second.
        failures = Path("rpc-client.log").read_text().count(" on CALL for message ")
        return Outcome(calls["count"], failures, calls.get("max_latency", 0))

    return call


def await_replies(processes: Processes) -> None:
    """Waits until every client has had a reply.

    The first calls fill the connection pools. With any broker, oslo.messaging drops a request or reply if the node
    fails while a new connection opens its channel.
    """

    def have_replies() -> bool:
        answered = re.findall(r"round-trip-(\d+) *: seq: \d+ +count: [1-9]", Path("rpc-client.log").read_text())
        return len(set(answered)) == CLIENTS

    processes.until("a reply to every client", have_replies)
