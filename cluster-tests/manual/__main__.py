"""Runs the shell blocks of the tutorial and the how-to guides as they are written, or the client examples.

Each page runs against its own cluster, in its own network, mount and process namespaces. Needs root.
`pages.py` lists what cannot run on one machine, and why.
"""

import argparse
import json
import shutil
import sys
import tempfile
from pathlib import Path

import blocks
import examples
import jobs
import pages
import sandbox
from report import Failure, fail, skip, skip_here


def check_page(page: str, broker: Path, show: bool) -> bool:
    if page in pages.SKIPPED_PAGES:
        skip(f"docs/{page}", pages.SKIPPED_PAGES[page])
        return True
    if page not in pages.PAGES:
        return fail(f"docs/{page}", "add it to PAGES or SKIPPED_PAGES in cluster-tests/manual/pages.py")
    with tempfile.TemporaryDirectory(prefix="quorate-manual-") as folder:
        return sandbox.start(Path(folder), broker, page, show)


def check_pages(broker: Path, chosen: list[str], show: bool) -> bool:
    paths = [path for folder in pages.FOLDERS for path in sorted((blocks.DOCS / folder).glob("*.md"))]
    names = chosen or [str(path.relative_to(blocks.DOCS)) for path in paths]
    results = [check_page(name, broker, show) for name in names]
    return all(results)


def source(example: examples.Example) -> str:
    file = blocks.DOCS / "examples" / example.file
    if file.is_file():
        return file.read_text()
    found = [block for block in blocks.read(example.page) if block.language == example.language]
    if len(found) != 1:
        raise Failure(f"docs/{example.page} has {len(found)} blocks in this language instead of one")
    return found[0].text


def prepare(example: examples.Example, work: Path) -> list[str]:
    if example.prepare is examples.python:
        examples.check_pika_version(example.page)
    (work / example.file).write_text(source(example))
    return example.prepare(work / example.file)


def check_examples(broker: Path) -> bool:
    with tempfile.TemporaryDirectory(prefix="quorate-manual-") as folder:
        work = Path(folder) / "work"
        work.mkdir()
        commands: dict[str, dict[str, list[str]]] = {}
        prepared = True
        for example in examples.ALL:
            title = f"{example.language} example of docs/{example.page}"
            if missing := [tool for tool in example.tools if shutil.which(tool) is None]:
                skip_here(title, f"{missing[0]} is not installed")
                continue
            try:
                commands.setdefault(example.page, {})[title] = prepare(example, work)
            except Failure as failure:
                prepared = fail(title, str(failure))
        (work / jobs.EXAMPLES).write_text(json.dumps(commands))
        results = [prepared, sandbox.start(Path(folder), broker, jobs.EXAMPLES)]
        if pages.DEVICES in commands:
            # This page changes the node's settings, so it has its own sandbox.
            own = Path(folder) / "devices"
            (own / "work").mkdir(parents=True)
            shutil.copy(work / jobs.EXAMPLES, own / "work")
            results.append(sandbox.start(own, broker, jobs.DEVICE_EXAMPLE))
        return all(results)


def main() -> int:
    parser = argparse.ArgumentParser(prog="cluster-tests/manual", description=__doc__)
    parser.add_argument("--broker", type=Path, required=True, help="the quorate binary to test")
    parser.add_argument("--examples", action="store_true", help="run the client examples instead of the shell blocks")
    parser.add_argument("--page", action="append", default=[], help="only this page, such as how-to/recover.md")
    parser.add_argument("--show", action="store_true", help="print the output of each shell block")
    arguments = parser.parse_args()
    broker = arguments.broker.resolve()
    if not broker.is_file():
        parser.error(f"{broker} is not a file")
    if why := sandbox.obstacle():
        skip_here("the manual", why)
        return 0
    passed = check_examples(broker) if arguments.examples else check_pages(broker, arguments.page, arguments.show)
    return 0 if passed else 1


if __name__ == "__main__":
    sys.exit(main())
