"""Checks that every public name of the last release still exists, and that golden data is unchanged. Additions pass.

Each file in `frozen/` lists one kind of name, an entry per line. An entry exists if the version under test has it,
with or without more words at the end: the field `$.policy`, which was null, matches `$.policy string`.
A name may be missing if the changelog lists it as removed; `removals.py` has the rules.

To add a new release to the lists, run this with `--freeze` and that release's binary and checkout.
"""

import argparse
import sys
import tempfile
from pathlib import Path

import command_line
import http_api
import protocols
import scenario
import sources
from node import Node, running, wait
from removals import Removals, check_itself

HERE = Path(__file__).resolve().parent
FROZEN = HERE / "frozen"

Inventory = dict[str, set[str]]


def missing(name: str, found: set[str], removals: Removals) -> list[str]:
    """Returns the entries of a frozen list that were not found, and were not removed on purpose."""
    frozen = (FROZEN / f"{name}.txt").read_text().splitlines()
    entries = [entry.split(" ") for entry in found]
    prefixes = {" ".join(words[:length]) for words in entries for length in range(1, len(words) + 1)}
    return [entry for entry in frozen if entry not in prefixes and not removals.allow(name, entry)]


def fixed(node: Node, tree: Path) -> Inventory:
    """Returns the lists that do not depend on what the node has done so far."""
    return {
        "commands": command_line.commands(node),
        "rabbitmq-commands": command_line.rabbitmq_commands(node, sources.column_candidates(tree)),
        "variables": command_line.variables(node),
        "settings": http_api.settings(node),
        "routes": http_api.routes(node),
        "declared-metrics": sources.declared_metrics(tree),
        "chart-values": sources.chart_values(tree),
        "python-api": sources.python_api(tree),
        "golden-data": sources.golden_data(tree),
        "protobuf-fields": sources.protobuf_fields(tree),
    }


def observed(node: Node) -> Inventory:
    """Returns the lists that grow when the node samples its statistics."""
    return {"fields": http_api.fields(node), "metrics": http_api.metrics(node)}


def check(node: Node, tree: Path) -> bool:
    """Prints a line for each list, and returns whether nothing is missing."""
    inventory: Inventory = {}
    changelog = (tree / "docs/CHANGELOG.md").read_text()
    removals = Removals(changelog, sources.protobuf_fields(tree) | sources.protobuf_reserved(tree))

    def is_complete() -> bool:
        latest = observed(node)
        inventory.update(latest)
        return not any(missing(name, found, removals) for name, found in latest.items())

    scenario.wait_for_statistics(node)
    # These come first, before the node closes a silent client's connection.
    wait(is_complete)
    inventory.update(fixed(node, tree))
    results = {name: missing(name, found, removals) for name, found in inventory.items()}
    for name, lost in results.items():
        print(f"not ok - {name}: {'; '.join(lost)}" if lost else f"ok - {name}")
    return not any(results.values())


def freeze(node: Node, tree: Path) -> None:
    """Adds to the frozen lists. What an earlier release had stays in them."""
    scenario.wait_for_statistics(node)
    inventory = fixed(node, tree) | observed(node)
    if empty := [name for name, found in inventory.items() if not found]:
        sys.exit(f"found no entries for: {', '.join(empty)}")
    for name, found in inventory.items():
        file = FROZEN / f"{name}.txt"
        earlier = set(file.read_text().splitlines()) if file.exists() else set()
        file.write_text("".join(f"{entry}\n" for entry in sorted(earlier | found)))
        print(f"added {len(found - earlier)} entries to the {len(earlier)} of {name}.txt")


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--broker", type=Path, required=True, help="the quorate binary")
    parser.add_argument("--tree", type=Path, default=HERE.parents[1], help="the binary's checkout; default: this one")
    parser.add_argument("--freeze", action="store_true", help="add to the frozen lists instead of checking them")
    options = parser.parse_args()
    check_itself()
    with (
        tempfile.TemporaryDirectory(prefix="quorate-compatibility-") as folder,
        running(options.broker.resolve(), Path(folder)) as node,
        scenario.populated(node),
        protocols.connected(node),
    ):
        if options.freeze:
            freeze(node, options.tree)
            return 0
        return 0 if check(node, options.tree) else 1


if __name__ == "__main__":
    sys.exit(main())
