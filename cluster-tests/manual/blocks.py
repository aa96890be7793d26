"""Reads the fenced code blocks of the manual."""

import re
import textwrap
from dataclasses import dataclass
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
DOCS = ROOT / "docs"
FENCE = re.compile(r"^ *```(\w*)\n(.*?)^ *```$", re.DOTALL | re.MULTILINE)


@dataclass(frozen=True)
class Block:
    """A fenced block. Its page is a path below `docs`."""

    page: str
    line: int
    language: str
    text: str

    @property
    def title(self) -> str:
        return f"docs/{self.page}:{self.line}"

    @property
    def is_shell(self) -> bool:
        return self.language in ("", "sh")


def read(page: str) -> list[Block]:
    """Returns the blocks of a page, in order."""
    text = (DOCS / page).read_text()
    return [
        Block(page, text.count("\n", 0, fence.start()) + 1, fence[1], textwrap.dedent(fence[2]))
        for fence in FENCE.finditer(text)
    ]
