"""Decides which frozen entries may be missing: names that the changelog removes, and retired fields between nodes."""

import re
from dataclasses import dataclass

# The messages that have lost fields, and that only travel between nodes. Others of `peer.proto` are stored too.
NEVER_STORED = {
    "peer.AskRequest",
    "peer.GroupMember",
    "peer.ManagementRequest",
    "peer.StreamFacts",
    "peer.StreamPage",
    "peer.StreamQuestion",
}


@dataclass
class Removals:
    """What a checkout has removed on purpose."""

    changelog: str
    # The entries of `sources.protobuf_fields` and `sources.protobuf_reserved`.
    protobuf: set[str]

    def allow(self, name: str, entry: str) -> bool:
        """Returns whether this entry of a frozen list may be missing."""
        match name:
            case "golden-data":
                return False
            case "protobuf-fields":
                message, number, _ = entry.split(" ", 2)
                is_deleted = not any(other.startswith(f"{message} ") for other in self.protobuf)
                return message in NEVER_STORED and (is_deleted or f"{message} {number} reserved" in self.protobuf)
            case _:
                return any(f" {removed} " in f" {entry} " for removed in self.names())

    def names(self) -> list[str]:
        """Returns the names with which the items under `### Removed` begin. The rest of an item names what stays."""
        sections = re.findall(r"^### Removed\n(.*?)(?=^#|\Z)", self.changelog, re.MULTILINE | re.DOTALL)
        heads = re.findall(r"^- ((?:`[^`\n]+`(?:, )?)+):", "".join(sections), re.MULTILINE)
        return re.findall(r"`([^`]+)`", "".join(heads))


def check_itself() -> None:
    """Fails if these rules allow too much or too little. No passing run would show the first."""
    removals = Removals(
        "### Fixes\n- `fixed`: works.\n"
        "### Removed\n- `ctl old`, `OLD`: use `new`.\n- `a.bin`, `shard.Chunk`, `peer.AskRequest`: gone.\n"
        "### Upgrade\n- `later`: check it.\n",
        {"peer.AskRequest 1 Other hello", "peer.AskRequest 2 reserved", "peer.Member 2 reserved"},
    )
    for name, entry, is_allowed in [
        ("commands", "quorate ctl old", True),
        ("commands", "quorate ctl old --flag", True),
        ("variables", "quorate server OLD", True),
        ("commands", "quorate ctl older", False),
        ("commands", "quorate ctl", False),
        ("settings", "new", False),
        ("settings", "fixed", False),
        ("settings", "later", False),
        ("golden-data", "a.bin 00ff", False),
        ("protobuf-fields", "shard.Chunk 1 bytes stored", False),
        ("protobuf-fields", "peer.Member 2 string stored", False),
        ("protobuf-fields", "peer.AskRequest 1 Hello hello", False),
        ("protobuf-fields", "peer.AskRequest 3 Request request", False),
        ("protobuf-fields", "peer.AskRequest 2 bytes question", True),
        ("protobuf-fields", "peer.StreamFacts 1 uint64 first", True),
    ]:
        assert removals.allow(name, entry) == is_allowed, f"{name}: {entry}"
