"""Makes the golden data that `data` lacks. What is there never changes.

    pip install -r requirements.txt python-qpid-proton
    export PYTHONPATH=../links QUORATE_BINARY=FIFTH ROCKSDB_LIBRARY=.../librocksdb.so.11
    unshare -ru sh -c 'hostname golden; python make.py FIRST SECOND THIRD FOURTH FIFTH'

The arguments are the binaries of the releases, each built from its commit, and the library is the one
that `ldd` shows for them. RocksDB writes the host's name into its tables, hence the other name.
"""

import json
import shutil
import signal
import socket
import subprocess
import sys
import tarfile
import tempfile
import time
from pathlib import Path
from typing import Any

import variants
from features import Filler
from harness import until
from histories import HISTORIES, MISSED_SWITCH, MOVING, OLD_CHECKPOINTS, STORED_HOLD, TAILS, History, Stage
from load import Load
from nodes import DATA, LOAD, Nodes

ATTEMPTS = 20


def configure(nodes: Nodes, history: History, stage: Stage) -> None:
    for name, entries in zip(nodes.ports, (23, 31, 17), strict=True):
        often = {"storage.checkpoint_entries": entries, "storage.lag_entries_max": 40} if stage.has_checkpoints else {}
        nodes.configure(name, often | stage.settings, history.is_sealed, stage.release)


def stores_of(nodes: Nodes) -> list[variants.Store]:
    return [variants.read(nodes.folder / name) for name in nodes.ports]


def play(nodes: Nodes, history: History, binaries: list[str]) -> dict[str, Any]:
    """Runs the stages, and kills the last under load. Returns the ledger, with the variants that the data shows."""
    fillers, earlier, shown = [], [], set()
    for stage in history.stages:
        if nodes.processes:
            nodes.kill()
            earlier = stores_of(nodes)
        binary = binaries[stage.release - 1]
        configure(nodes, history, stage)
        nodes.run(*nodes.ports, binary=binary)
        until(lambda: all(store.format >= stage.format for store in stores_of(nodes)), "the switch")  # noqa: B023
        fillers.append(Filler(nodes, f"release{stage.release}", stage.format))
        fillers[-1].fill()
    if stage.has_checkpoints:
        # A start turns the write-ahead log into tables and blob files.
        nodes.kill("n2")
        nodes.run("n2", binary=binary)
    if STORED_HOLD in history.variants:
        nodes.api("PUT", "upgrade/hold")
        shown.add(STORED_HOLD)
    if history.has_backup:
        subprocess.run([binary, "ctl", *nodes.login(), "backup", "create", nodes.folder / "backup"], check=True)

    load = Load(nodes, stage.format, MOVING in history.variants)
    load.go_on(5)
    if MISSED_SWITCH in history.variants:
        # For some seconds the others take a silent node for one that is up.
        nodes.processes["n3"].send_signal(signal.SIGSTOP)
        nodes.api("POST", "upgrade/finish")
    definitions = end(nodes, load, MOVING in history.variants)

    stores = stores_of(nodes)
    shown |= variants.shown(stores)
    formats = [store.format for store in stores]
    if formats == [5, 5, stage.format] and stage.format < 5:
        shown.add(MISSED_SWITCH)
    else:
        assert formats == [stage.format] * 3, formats
    assert [store.is_sealed for store in stores] == [history.is_sealed] * 3
    before, after = ([one.checkpoint for store in each for one in store.replicas] for each in (earlier, stores))
    if before == after and all(after) and earlier[0].format < formats[0]:
        shown.add(OLD_CHECKPOINTS)
    if MOVING in history.variants and is_moving(nodes, history, binary):
        shown.add(MOVING)
    ledger = {"variants": sorted(shown), "is_sealed": history.is_sealed, "has_hold": STORED_HOLD in shown}
    return ledger | definitions | {"vhosts": {filler.name: filler.ledger for filler in (*fillers, load)}}


def end(nodes: Nodes, load: Load, is_moving: bool) -> dict[str, Any]:
    """Kills n3, n2 and n1 in turn, so that each of the last two has all that was confirmed. Returns the definitions."""
    nodes.kill("n3")
    for number in range(80):
        nodes.api("PUT", f"policies/{LOAD}/changing", {"pattern": "^none$", "definition": {"max-length": number}})
    load.go_on(40)
    definitions = {"definitions": nodes.api("GET", "definitions")}
    definitions["keys"] = nodes.api("GET", "quorate/keys") if load.format > 1 else []
    nodes.api("PUT", "cluster/groups/1/leader", {"node": "n1"})
    load.go_on(5)
    if is_moving:
        nodes.api("POST", f"queues/{LOAD}/work2/move", {"group": 1})
        while not (moves := nodes.api("GET", "cluster/moves")) or moves[0]["phase"] == "waiting":
            pass
    nodes.kill("n2")
    # What the clients send now reaches only the log of n1.
    time.sleep(0.1)
    nodes.kill("n1")
    for thread in load.threads:
        thread.join()
    return definitions


def is_moving(nodes: Nodes, history: History, binary: str) -> bool:
    """Returns whether a copy of the stores starts with a move, and with a transaction that its client has left."""
    with Nodes(nodes.folder / "copy") as copy:
        for name in "n1", "n2":
            shutil.copytree(nodes.folder / name, copy.folder / name, ignore=shutil.ignore_patterns("BALLAST"))
        configure(copy, history, history.stages[-1])
        copy.launch("n1", binary=binary)
        time.sleep(5)
        moves = copy.api("GET", "cluster/moves")
        copy.run("n2", binary=binary)
        time.sleep(5)
        resolved = sum(copy.total(name, "quorate_replication_resolved_transactions_total") for name in copy.processes)
        return resolved > 0 and any(move["phase"] != "waiting" for move in moves)


def pack(nodes: Nodes, path: Path) -> None:
    def anonymous(member: tarfile.TarInfo) -> tarfile.TarInfo | None:
        if Path(member.name).name.startswith(("BALLAST", "LOG", "admin.token")):
            return None
        assert member.isdir() or bytes(nodes.folder) not in (nodes.folder / member.name).read_bytes(), member.name
        # A node judges by a file's age whether it was away for long. So it always was.
        return member.replace(mtime=0, uid=0, gid=0, uname="", gname="", deep=False)

    with tarfile.open(path, "w:xz", preset=9) as archive:
        for name in nodes.ports:
            archive.add(nodes.folder / name, name, filter=anonymous)


def make(name: str, history: History, binaries: list[str]) -> None:
    for _ in range(ATTEMPTS):
        with Nodes(Path(tempfile.mkdtemp(prefix=name))) as nodes:
            ledger = play(nodes, history, binaries)
        missing = (history.variants | TAILS) - set(ledger["variants"])
        print(name, f"lacks {missing}" if missing else "is made", flush=True)
        if not missing:
            pack(nodes, DATA / f"{name}.tar.xz")
            if history.has_backup:
                shutil.copyfile(nodes.folder / "backup", DATA / f"{name}.backup")
            (DATA / f"{name}.json").write_text(json.dumps(ledger, separators=(",", ":")) + "\n")
        shutil.rmtree(nodes.folder)
        if not missing:
            return
    sys.exit(f"{ATTEMPTS} attempts did not give {name} its variants")


if __name__ == "__main__":
    assert socket.gethostname() == "golden", __doc__
    for name, history in HISTORIES.items():
        if not (DATA / f"{name}.json").exists():
            make(name, history, sys.argv[1:])
