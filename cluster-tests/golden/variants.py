"""Reads from the stores of killed nodes how far their logs are, and which variants they show.

The layouts are those of `storage/src/keys.rs` and of `log_codec.rs` in `replication-core`.
"""

import os
import struct
from collections.abc import Callable
from ctypes import CDLL, byref, c_bool, c_char_p, c_size_t, c_void_p, string_at
from pathlib import Path
from typing import Any, NamedTuple

# The metadata, and the two groups that are under load.
GROUPS = 0, 1, 2
FAMILIES = b"default", b"rmeta", b"rlog", b"rbody", b"ckpt"
ROCKSDB = CDLL(os.environ["ROCKSDB_LIBRARY"])


class Pointer(c_void_p):
    """Unlike its base, it does not become an integer, which a call would cut to 32 bits."""


class Replica(NamedTuple):
    """Indexes in a group's log, or 0."""

    purged: int
    checkpoint: int
    committed: int
    last: int


class Store(NamedTuple):
    format: int
    is_sealed: bool
    replicas: list[Replica]


def call(name: str, *arguments: object) -> Any:
    """Calls RocksDB's C API. The bindings for Python are too old for its tables."""
    function = getattr(ROCKSDB, f"rocksdb_{name}")
    function.restype = c_bool if name == "iter_valid" else Pointer
    return function(*arguments)


def contents(store: Path) -> list[dict[bytes, bytes]]:
    """Returns the records of each of FAMILIES, without writing to the store."""
    count, options, error, length = len(FAMILIES), call("options_create"), c_char_p(), c_size_t()
    names, settings, handles = (c_char_p * count)(*FAMILIES), (Pointer * count)(*[options] * count), (Pointer * count)()
    db = call(
        "open_for_read_only_column_families", options, bytes(store), count, names, settings, handles, 0, byref(error)
    )
    assert not error.value, error.value
    families: list[dict[bytes, bytes]] = []
    for handle in handles:
        families.append({})
        cursor = call("create_iterator_cf", db, call("readoptions_create"), handle)
        call("iter_seek_to_first", cursor)
        while call("iter_valid", cursor):
            key, value = (
                string_at(call(part, cursor, byref(length)), length.value) for part in ("iter_key", "iter_value")
            )
            families[-1][key] = value
            call("iter_next", cursor)
        call("iter_destroy", cursor)
        call("column_family_handle_destroy", handle)
    call("close", db)
    return families


def read(data_dir: Path) -> Store:
    values, meta, log, _, _ = contents(data_dir / "store")
    entries = [struct.unpack(">IQ", key) for key in log]

    def replica(group: int) -> Replica:
        def index(tag: int, skipped: int) -> int:
            log_id = meta.get(struct.pack(">IB", group, tag), b"")[skipped:]
            return int.from_bytes(log_id[18:26], "little") if log_id[1:2] == b"\x01" else 0

        last = max((number for owner, number in entries if owner == group), default=index(3, 8))
        return Replica(purged=index(3, 8), checkpoint=index(4, 12), committed=index(2, 0), last=last)

    return Store(int(values[b"format"]), b"seal" in values, [replica(group) for group in GROUPS])


type Quantifier = Callable[[list[bool]], bool]

# Whether each takes all groups or any, and what it asks of a group's replicas on the nodes n1, n2 and n3.
VARIANTS: dict[str, tuple[Quantifier, Callable[[Replica, Replica, Replica], bool]]] = {
    "no checkpoint": (all, lambda a, b, c: a.checkpoint == b.checkpoint == c.checkpoint == 0),
    "different checkpoints": (all, lambda a, b, c: len({0, a.checkpoint, b.checkpoint, c.checkpoint}) == 4),
    "n2 has a committed tail that it has not applied": (any, lambda a, b, _: b.committed < min(a.last, b.last)),
    "n1 has an uncommitted tail": (any, lambda a, b, c: a.last > max(b.last, c.last)),
    "n3 is behind": (all, lambda a, b, c: c.last < min(a.last, b.last)),
    "n3 needs snapshots": (all, lambda a, b, c: c.last < min(a.purged, b.purged)),
}


def shown(stores: list[Store]) -> set[str]:
    groups = list(zip(*(store.replicas for store in stores), strict=True))
    return {name for name, (enough, holds) in VARIANTS.items() if enough([holds(*group) for group in groups])}
