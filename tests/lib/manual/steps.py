"""The commands of a page, and the comparison of what they print with what the page shows.

A `text` block directly after an `sh` block is its output. The README has `console` transcripts instead.
In an output, a line "..." stands for any number of lines, and "..." within a line for any text."""

import re
import textwrap
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Self

from cluster import ROOT

from manual.doc_pages import code_blocks

BLOCK = r"((?:(?! *```).*\n)*) *```\n"
STEP = re.compile(rf"^ *```sh\n{BLOCK}(?:\n* *```text\n{BLOCK})?", re.M)
NUMBER = r"\d+(?:[.,]\d+)*"  # also an IP address, or a list of brokers
SIZE = rf"{NUMBER} (?:[KMGTP]i)?B\b"
DURATION = rf"(?:at least )?{NUMBER} ?(?:ms|s|min|h|days)\b"
VARIABLES = (  # how a page shows a value that varies, and what may be printed in its place
    (r"(?<![\w-])(?=[\w-]*[A-Z])(?=[\w-]*[a-z])(?=[\w-]*\d)[\w-]{22}(?![\w-])", r"[\w-]{22}"),  # an id
    (r"(?<=-)(?=\w*[A-Z])(?=\w*[a-z])(?=\w*\d)\w{22}\b", r"[\w-]{22}"),  # the end of a member's id
    (r"\b\w+\.example:\d+", r"[\w.]+:\d+"),
    (SIZE, SIZE),
    (DURATION, DURATION),
    (NUMBER, NUMBER),
)


def line_pattern(line: str, is_exact: bool) -> str:
    if line.strip() == "...":
        return r"(?:.*\n)*"
    rules = [(r"\.\.\.", ".*"), (" +", " +"), *(() if is_exact else VARIABLES)]
    if not is_exact:  # "2 backups" may be "1 backup".
        line = re.sub(r"(?<=\d )(?!days\b)([a-z]{3,}?)s?\b", "\\1\0", line)
        rules.append(("\0", "s?"))
    parts = re.finditer("|".join(f"({shown})" for shown, _ in rules) + "|.", line.strip())
    return " *" + "".join(rules[part.lastindex - 1][1] if part.lastindex else re.escape(part[0])
                          for part in parts) + r" *\n"


@dataclass
class Step:
    commands: str
    shown: str  # empty if the page shows no output
    section: str = ""

    def pattern(self, is_exact: bool = False) -> str:
        """One line, for Python and `grep -P`. Column widths may always vary, and unless it is exact, VARIABLES too."""
        return "".join(line_pattern(line, is_exact) for line in self.shown.splitlines())

    def matches(self, printed: str, is_exact: bool = False) -> bool:
        return not self.shown or re.fullmatch(self.pattern(is_exact), printed) is not None

    def compare(self, printed: str, is_exact: bool = False, in_any_order: bool = False) -> None:
        step = self
        if in_any_order:
            shown, printed = ("".join(sorted(text.splitlines(True))) for text in (self.shown, printed))
            step = Step(self.commands, shown)
        assert step.matches(printed, is_exact), f"{self.commands}printed:\n{printed}but the page shows:\n{step.shown}"


def parse_steps(text: str) -> list[Step]:
    def section_at(position: int) -> str:
        return ["", *re.findall(r"^## (.*)", text[:position], re.M)][-1]

    return [Step(textwrap.dedent(found[1]), textwrap.dedent(found[2] or ""), section_at(found.start()))
            for found in STEP.finditer(text)]


def transcript_steps(page: str) -> list[Step]:
    transcript = "".join(code_blocks(page, "console"))
    return [Step(*found) for found in re.findall(r"^\$ (.*\n)((?:(?!\$ ).*\n)*)", transcript, re.M)]


class Steps:
    """The steps of a page, or of some of its `##` sections in the given order.

    Leaving the context fails if a step was not taken. test_manual.py finds the outputs that no test opens."""

    def __init__(self, path: str, sections: Sequence[str] = ()) -> None:
        self.path = path
        self.left = parse_steps((ROOT / path).read_text(encoding="utf-8"))
        assert set(sections) <= {step.section for step in self.left}, f"{path} lacks one of {sections}"
        if sections:
            self.left = [step for section in sections for step in self.left if step.section == section]

    def __enter__(self) -> Self:
        return self

    def __exit__(self, error_type: type | None, *_: object) -> None:
        assert error_type or not self.left, f"{self.path} has commands that no test runs: {self.left}"

    def next_step(self, phrase: str) -> Step:
        """Its commands must contain the phrase. The caller compares its output."""
        step = self.left.pop(0)
        assert phrase in step.commands, f"the next block of {self.path} does not contain {phrase!r}:\n{step.commands}"
        return step

    def take(self, phrase: str) -> str:
        """Returns the next commands, for a test that runs them in its own way."""
        step = self.next_step(phrase)
        assert not step.shown, f"{self.path} shows an output that no test compares:\n{step.shown}"
        return step.commands
