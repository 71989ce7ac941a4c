"""Runs a list of long parts one after the other, and remembers which have passed, so that a later call goes on."""

import contextlib
import dataclasses
import enum
import fcntl
import json
import os
import signal
import subprocess
import time
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import TextIO

from publishing import provenance
from results import locked

STOP_S = 30
OVERRUN_MAX = 3  # a part that takes this many times its estimate has hung
BEHIND_OVERRUN_MAX = 10  # such a part may get little of the processors for as long as the parts in front run


class Sharing(enum.Enum):
    """How a part shares the machine."""

    ALONE = enum.auto()  # It measures speed, or uses all cores itself.
    IN_FRONT = enum.auto()  # It mostly waits for real processes.
    BESIDE = enum.auto()  # The same, in a second lane. It publishes no latency.
    BEHIND = enum.auto()  # No check depends on its speed, so it runs at low priority beside the parts in front.


@dataclasses.dataclass(frozen=True)
class Part:
    name: str
    minutes: float  # an estimate for two cores
    commands: Sequence[Sequence[str]]
    adds_to: Sequence[str] = ()  # results that its commands would add to; they are removed first
    sharing: Sharing = Sharing.ALONE
    needs_final_sources: bool = False  # It must run again after any change of the product.
    writes: Sequence[str] = ()  # the names of the result files that its commands save

    def conflicts_with(self, other: "Part") -> bool:
        """A command reads a result when it starts and saves it later, so two at once lose or repeat rows."""
        return Sharing.ALONE in (self.sharing, other.sharing) or bool(set(self.writes) & set(other.writes))


class BusyError(Exception):
    """A part cannot start yet, because it or a part that conflicts with it is running."""


@dataclasses.dataclass(frozen=True)
class Sources:
    version: str  # of the release
    digest: str


@dataclasses.dataclass(frozen=True)
class Outcome:
    has_passed: bool
    version: str  # of the release
    digest: str
    commit: str
    minutes: float  # of all calls on these sources since the part last passed
    results: list[str]  # the names of the result files that the part saves
    failures: int = 0  # the calls that have failed on these sources
    is_finished: bool = True  # False while the part runs, and after it was interrupted or forgotten


class Run:
    """The parts run in `root`, log to `logs`, and write their figures to `results`.

    Each outcome is a file beside its log, so several processes can run parts at once unless they conflict. Outcomes
    of another version do not count."""

    def __init__(self, parts: Sequence[Part], root: Path, logs: Path, results: Path, sources: Sources) -> None:
        self.parts, self.root, self.logs, self.results, self.sources = parts, root, logs, results, sources

    @property
    def outcomes(self) -> dict[str, Outcome]:
        saved = {part.name: self._load(part.name) for part in self.parts}
        return {name: outcome for name, outcome in saved.items() if outcome and outcome.is_finished}

    def has_started(self, name: str) -> bool:
        return self._load(name) is not None

    def log_of(self, part: Part) -> Path:
        return self.logs / f"{part.name}.log"

    def remaining(self) -> list[Part]:
        passed = {name for name, outcome in self.outcomes.items() if outcome.has_passed}
        passed -= {part.name for part in self.stale() if part.needs_final_sources}
        return [part for part in self.parts if part.name not in passed]

    def stale(self) -> list[Part]:
        """The parts that last ran on other sources."""
        names = {name for name, outcome in self.outcomes.items() if outcome.digest != self.sources.digest}
        return [part for part in self.parts if part.name in names]

    def forget(self, names: Sequence[str]) -> None:
        """The parts count as not run. The number of their failures stays."""
        for name in names:
            if outcome := self._load(name):
                self._save(name, _unfinished(outcome))

    def run(self, part: Part, commit: str) -> bool:
        """A part that is interrupted counts as not run. Raises BusyError without changing anything."""
        self.logs.mkdir(parents=True, exist_ok=True)
        with self._locked_log(part) as log, self._set_aside(part):
            earlier = self._load(part.name)
            if not earlier or earlier.digest != self.sources.digest:
                earlier = Outcome(False, self.sources.version, self.sources.digest, commit, 0, [], is_finished=False)
                log.truncate(0)  # A rerun on the same sources must not erase the only record of a rare fault.
            earlier = _unfinished(earlier)
            self._save(part.name, earlier)
            begun = time.monotonic()
            overrun_max = BEHIND_OVERRUN_MAX if part.sharing is Sharing.BEHIND else OVERRUN_MAX
            deadline = begun + overrun_max * part.minutes * 60
            try:
                has_passed = all(self._execute(command, log, deadline) for command in part.commands)
            finally:
                minutes = round(earlier.minutes + (time.monotonic() - begun) / 60, 1)
                self._save(part.name, dataclasses.replace(earlier, minutes=minutes))
            # A command may have built sources that were edited while the part ran.
            digest = self.sources.digest if provenance.digest(self.root) == self.sources.digest else provenance.MIXED
            failures = earlier.failures + (not has_passed)
            self._save(part.name, Outcome(has_passed, self.sources.version, digest, commit, minutes, [*part.writes],
                                          failures))
        return has_passed

    def orphaned_results(self) -> list[Path]:
        """The results that no part saves, of sources on which no part ran. That is known when every part has passed."""
        assert not self.remaining()
        written = {name for part in self.parts for name in part.writes}
        others = sorted(path for path in self.results.glob("*.json") if path.stem not in written)
        digests = {self.sources.digest, *(outcome.digest for outcome in self.outcomes.values())}
        return [path for path in others if json.loads(path.read_bytes()).get("digest") not in digests]

    def lost_results(self) -> dict[Path, list[Part]]:
        """The results that are missing or older than the parts that save them, each with those parts.

        A checkout by git can revert a result, while the outcome in the build directory stays."""
        assert not self.remaining()
        lost, stale = {}, self.stale()
        for name in sorted({name for part in self.parts for name in part.writes}):
            path, writers = self.results / f"{name}.json", [part for part in self.parts if name in part.writes]
            if not path.exists() or not (any(part in stale for part in writers) or self._is_present(path)):
                lost[path] = writers
        return lost

    def _is_present(self, result: Path) -> bool:
        # A command saves MIXED if it keeps a row that it no longer measures. No rerun changes that; the page lists it.
        return provenance.row_digests(json.loads(result.read_bytes())) <= {self.sources.digest, provenance.MIXED}

    @contextlib.contextmanager
    def _locked_log(self, part: Part) -> Iterator[TextIO]:
        """The part's commands inherit the lock with their output, so it outlasts a run that is killed."""
        with self.log_of(part).open("a", encoding="utf-8") as log:
            with locked(self.logs):  # Two conflicting parts must not both find that the other one is idle.
                for other in (part, *filter(part.conflicts_with, self.parts)):
                    self._require_idle(other)
                fcntl.flock(log, fcntl.LOCK_EX | fcntl.LOCK_NB)
            yield log

    def _require_idle(self, part: Part) -> None:
        try:
            with self.log_of(part).open("rb") as log:
                fcntl.flock(log, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except FileNotFoundError:
            return
        except BlockingIOError:
            raise BusyError(f"the part {part.name} is still running. Wait for it, or stop the processes that have "
                            f"{self.log_of(part)} open.") from None

    @contextlib.contextmanager
    def _set_aside(self, part: Part) -> Iterator[None]:
        """Removes the results that the part would add to, and puts them back unless it passes."""
        paths = (self.results / f"{name}.json" for name in part.adds_to)
        earlier = {path: path.read_bytes() for path in paths if path.exists()}
        try:
            for path in earlier:
                path.unlink()
            yield
        finally:
            if part in self.remaining():
                for path, content in earlier.items():
                    path.write_bytes(content)

    def _execute(self, command: Sequence[str], log: TextIO, deadline: float) -> bool:
        print("$", *command, file=log, flush=True)
        process = subprocess.Popen(command, cwd=self.root, stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                                   process_group=0)
        try:
            return process.wait(max(0.0, deadline - time.monotonic())) == 0
        except subprocess.TimeoutExpired:
            print("The part took several times its estimate, and was stopped.", file=log)
            return False
        finally:
            _stop(process)

    def _outcome_file(self, name: str) -> Path:
        return self.logs / f"{name}.outcome"

    def _load(self, name: str) -> Outcome | None:
        file = self._outcome_file(name)
        outcome = Outcome(**json.loads(file.read_bytes())) if file.exists() else None
        return outcome if outcome and outcome.version == self.sources.version else None

    def _save(self, name: str, outcome: Outcome) -> None:
        new = self._outcome_file(name).with_suffix(".new")
        new.write_text(json.dumps(dataclasses.asdict(outcome)) + "\n", encoding="utf-8")
        new.rename(self._outcome_file(name))


def _unfinished(outcome: Outcome) -> Outcome:
    """What the next call of the part starts from."""
    least = int(outcome.is_finished and not outcome.has_passed)  # An older file has no count of failures.
    return dataclasses.replace(outcome, has_passed=False, is_finished=False, failures=max(outcome.failures, least),
                               minutes=0 if outcome.has_passed else outcome.minutes)


def _stop(process: subprocess.Popen[bytes]) -> None:
    """SIGINT comes first, because the scripts stop their clusters when they are interrupted."""
    for number in (signal.SIGINT, signal.SIGKILL):
        if process.poll() is not None:
            return
        os.killpg(process.pid, number)
        try:
            process.wait(STOP_S)
        except subprocess.TimeoutExpired:
            continue
