"""Runs the failover examples of all languages through one kill of the node that they are connected to.

The node is paused before it is killed, and the kill waits until each sender's message lies unread in the node's socket.
That message is then certainly lost, so it arrives only if its sender publishes it again.
"""

import json
import subprocess
from collections.abc import Callable
from pathlib import Path

from cluster import Cluster
from report import Failure, fail, retry, run, succeed, tail

# The examples connect to this node first.
VICTIM, VICTIM_AMQP = 1, 5672
SURVIVOR_API = "http://127.0.0.1:15673/api"
BEFORE, AFTER = "before", "after"
# Much longer than the acks and heartbeats that may also wait in a socket.
LOST = "lost" + "." * 1000


class Program:
    """A running example, whose output goes to files."""

    def __init__(self, command: list[str], role: str, queue: str) -> None:
        self.role = role
        self.output, self.errors = Path(f"{queue}.{role}.out"), Path(f"{queue}.{role}.err")
        with self.output.open("w") as output, self.errors.open("w") as errors:
            self.process = subprocess.Popen(
                [*command, role, queue], stdin=subprocess.PIPE, stdout=output, stderr=errors, bufsize=0
            )

    def lines(self) -> list[str]:
        return self.output.read_text().splitlines()

    def enter(self, line: str) -> None:
        assert self.process.stdin is not None
        try:
            self.process.stdin.write(f"{line}\n".encode())
        except BrokenPipeError as error:
            raise self.failure("exited") from error

    def wait_until(self, condition: Callable[[], bool], what: str) -> None:
        """Waits for a condition, and fails at once if the program exits."""

        def probe() -> None:
            if self.process.poll() is None and not condition():
                raise self.failure(f"did not {what}")

        retry(probe)
        if self.process.poll() is not None:
            raise self.failure(f"exited with {self.process.returncode}")

    def failure(self, what: str) -> Failure:
        return Failure(f"`{self.role}` {what}: {tail(self.errors.read_text())}")


class Pair:
    """The sender and the receiver of one language, on their own queue. They have passed one message."""

    def __init__(self, command: list[str], queue: str) -> None:
        self.queue = queue
        self.sender, self.receiver = Program(command, "send", queue), Program(command, "receive", queue)
        self.sender.enter(BEFORE)
        self.sender.wait_until(lambda: "confirmed" in self.sender.lines(), "get a confirm")
        self.receiver.wait_until(lambda: BEFORE in self.receiver.lines(), "receive the first message")

    def publish_to_paused_node(self) -> None:
        earlier = unread_messages()
        self.sender.enter(LOST)
        self.sender.wait_until(lambda: unread_messages() > earlier, "publish to the first node")

    def recover(self) -> None:
        self.sender.enter(AFTER)
        # The sender's own exit is reported sooner than the receiver's silence.
        self.sender.wait_until(lambda: len(self.sender.lines()) > 1, "get a confirm after the kill")
        self.receiver.wait_until(lambda: AFTER in self.receiver.lines(), "receive a message after the kill")
        if LOST not in self.receiver.lines():
            raise self.sender.failure("did not publish the unconfirmed message again")
        self.receiver.wait_until(self.has_acknowledged_all, "acknowledge its messages")

    def has_acknowledged_all(self) -> bool:
        queue = json.loads(run(["curl", "-su", "guest:guest", f"{SURVIVOR_API}/queues/%2F/{self.queue}"]))
        return queue.get("messages") == 0 and any(consumer["ack_required"] for consumer in queue["consumer_details"])


def unread_messages() -> int:
    """Counts the client connections of the paused node in which a message waits."""
    sockets = run(["ss", "--no-header", "--tcp", "--numeric", "state", "established", f"sport = :{VICTIM_AMQP}"])
    return sum(int(socket.split()[0]) >= len(LOST) for socket in sockets.splitlines())


def check(cluster: Cluster, commands: dict[str, list[str]], before_pause: Callable[[], None]) -> bool:
    """Prints a result for each example, by its title. The programs end with the sandbox."""
    pairs: dict[str, Pair] = {}
    for number, (title, command) in enumerate(commands.items()):
        try:
            pairs[title] = Pair(command, f"orders{number}")
        except Failure as failure:
            fail(title, str(failure))

    def advance(step: Callable[[Pair], None]) -> None:
        for title, pair in list(pairs.items()):
            try:
                step(pair)
            except Failure as failure:
                fail(title, str(failure))
                del pairs[title]

    before_pause()
    cluster.nodes[VICTIM].pause()
    advance(Pair.publish_to_paused_node)
    cluster.kill(VICTIM)
    advance(Pair.recover)
    for title in pairs:
        succeed(title)
    return len(pairs) == len(commands)
