"""The history of each golden directory, and the variants that its data must show."""

from typing import Any, NamedTuple

TAILS = {"n2 has a committed tail that it has not applied", "n1 has an uncommitted tail", "n3 is behind"}
LOGS, CHECKPOINTS = {"no checkpoint"}, {"different checkpoints", "n3 needs snapshots"}
OLD_CHECKPOINTS, MISSED_SWITCH = "checkpoints of an earlier format", "n3 has missed the switch"
MOVING, STORED_HOLD = "a move and a transaction in progress", "a stored hold"
HELD: dict[str, Any] = {"cluster.hold_upgrade": True}


class Stage(NamedTuple):
    """A release runs at a data format, fills a virtual host, and is killed."""

    release: int
    format: int
    has_checkpoints: bool = False
    settings: dict[str, Any] = {}


class History(NamedTuple):
    stages: list[Stage]
    variants: set[str]
    is_sealed: bool = False
    has_backup: bool = False


HISTORIES = {f"release-{n}-logs": History([Stage(n, n)], LOGS, has_backup=n >= 3) for n in range(1, 6)}
HISTORIES |= {f"release-{n}-checkpoints": History([Stage(n, n, True)], CHECKPOINTS) for n in range(1, 6)}
HISTORIES |= {
    "upgraded-from-1-to-5": History([Stage(n, n, n == 1) for n in range(1, 6)], {OLD_CHECKPOINTS}),
    "upgraded-from-4-to-5": History([Stage(4, 4, True), Stage(5, 5)], {OLD_CHECKPOINTS}),
    "missed-switch-from-1-to-5": History([Stage(1, 1, True), Stage(5, 1, False, HELD)], {MISSED_SWITCH}),
    "format-1-by-senders": History([Stage(5, 1, False, {"senders.record": False})], LOGS, has_backup=True),
    "held-at-2": History([Stage(2, 2), Stage(5, 2, True, HELD)], CHECKPOINTS, has_backup=True),
    "held-at-4": History([Stage(4, 4, True), Stage(5, 4, False, HELD)], set()),
    "release-4-sealed-moving": History([Stage(4, 4)], {MOVING}, is_sealed=True),
    "release-5-sealed-moving": History([Stage(5, 5, True)], {MOVING, STORED_HOLD}, is_sealed=True),
}
