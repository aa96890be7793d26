"""The first process of a sandbox. It runs the shell blocks of one page, or the client examples."""

import json
import os
import sys
from functools import partial
from pathlib import Path

import blocks
import devices
import failover
import once
import pages
import sandbox
from cluster import Cluster
from report import Failure, check, fail, retry, run, skip

# The file in the working directory that has the command of each example, by page and title.
EXAMPLES = "examples.json"
DEVICE_EXAMPLE = "device example"


class Reader:
    """Follows one page from top to bottom, on a three-node cluster."""

    def __init__(self, page: str) -> None:
        self.steps = dict(pages.PAGES[page])
        self.exports = ""
        self.cluster = Cluster(3)
        self.cluster.found()

    def follow(self, block: blocks.Block) -> None:
        for text in [text for text in self.steps if text in block.text]:
            self.steps.pop(text)(self.cluster)
        if block.text.startswith("quorate server "):
            for command in block.text.replace("\\\n", "").splitlines():
                self.cluster.start_spare(command)
            return

        def script() -> None:
            output = run(["sh", "-ec", self.exports + block.text])
            if os.environ[sandbox.SHOW]:
                print(output, end="", flush=True)

        # A node can only be given up after it has been down for a while.
        if "cluster forget" in block.text or "cluster recover node" in block.text:
            retry(script)
        else:
            script()
        self.exports += "".join(line for line in block.text.splitlines(keepends=True) if line.startswith("export "))


def run_page(page: str) -> bool:
    runnable = []
    for block in filter(lambda block: block.is_shell, blocks.read(page)):
        if why := pages.why_skipped(block):
            skip(block.title, why)
        else:
            runnable.append(block)
    if not runnable:
        return True
    reader = Reader(page)
    results = [check(block.title, partial(reader.follow, block)) for block in runnable]
    results += [fail(f"docs/{page}", f"no block contains {text!r}: update pages.py") for text in reader.steps]
    return all(results)


def expect(command: list[str], expected: str) -> None:
    output = run(command)
    if output != expected:
        raise Failure(f"it printed {output!r} instead of {expected!r}")


def expected_output(page: str) -> str:
    """Returns what the example of a page prints. The tutorial shows it in its first block of text."""
    if page == pages.HELLO:
        return "hello\n"
    return next(block.text for block in blocks.read(page) if block.language == "text")


def run_examples() -> bool:
    cluster = Cluster(3)
    cluster.found()
    commands: dict[str, dict[str, list[str]]] = json.loads(Path(EXAMPLES).read_text())
    commands.pop(pages.DEVICES, None)
    survivors = commands.pop(pages.FAILOVER, {})
    shop_commands = commands.pop(pages.ONCE, {})
    results = [
        check(title, partial(expect, command, expected_output(page)))
        for page, programs in commands.items()
        for title, command in programs.items()
    ]
    shops = once.Shops(shop_commands)
    results += [failover.check(cluster, survivors, shops.load), shops.check()]
    return all(results)


def main(job: str) -> bool:
    try:
        sandbox.furnish()
        if job == DEVICE_EXAMPLE:
            return devices.check_program(json.loads(Path(EXAMPLES).read_text())[pages.DEVICES])
        if job == pages.DEVICES:
            return devices.check_bridge()
        return run_examples() if job == EXAMPLES else run_page(job)
    except Failure as failure:
        return fail(job, f"cannot set up: {failure}")


if __name__ == "__main__":
    sys.exit(0 if main(sys.argv[1]) else 1)
