"""Runs a list of long parts one after the other, and remembers which have passed, so that a later call goes on."""

import dataclasses
import json
import os
import signal
import subprocess
import time
from collections.abc import Sequence
from pathlib import Path

STOP_S = 30
OVERRUN_MAX = 3  # a part that takes this many times its estimate has hung


@dataclasses.dataclass(frozen=True)
class Part:
    name: str
    minutes: float  # an estimate for two cores
    commands: Sequence[Sequence[str]]
    adds_to: Sequence[str] = ()  # results that its commands would add to; they are removed first


@dataclasses.dataclass(frozen=True)
class Outcome:
    has_passed: bool
    commit: str
    minutes: float
    results: list[str]  # the names of the result files that the part wrote


class Run:
    """`directory` holds the outcomes and the logs. The parts run in `root`, and write their figures to `results`."""

    def __init__(self, parts: Sequence[Part], root: Path, directory: Path, results: Path) -> None:
        self.parts, self.root, self.directory, self.results = parts, root, directory, results
        self._file = directory / "outcomes.json"
        saved = json.loads(self._file.read_text(encoding="utf-8")) if self._file.exists() else {}
        self.outcomes = {part.name: Outcome(**saved[part.name]) for part in parts if part.name in saved}

    def log_of(self, part: Part) -> Path:
        return self.directory / f"{part.name}.log"

    def remaining(self) -> list[Part]:
        return [part for part in self.parts if not (part.name in self.outcomes and self.outcomes[part.name].has_passed)]

    def forget(self, names: Sequence[str]) -> None:
        self.outcomes = {name: outcome for name, outcome in self.outcomes.items() if name not in names}
        self._save()

    def run(self, part: Part, commit: str) -> bool:
        """A part that is interrupted counts as not run."""
        self.forget([part.name])
        for name in part.adds_to:
            (self.results / f"{name}.json").unlink(missing_ok=True)
        before, begun = self._result_times(), time.monotonic()
        deadline = begun + OVERRUN_MAX * part.minutes * 60
        self.log_of(part).write_bytes(b"")
        has_passed = all(self._execute(command, self.log_of(part), deadline) for command in part.commands)
        written = sorted(name for name, _ in self._result_times().items() - before.items())
        self.outcomes[part.name] = Outcome(has_passed, commit, round((time.monotonic() - begun) / 60, 1), written)
        self._save()
        return has_passed

    def stale_results(self) -> list[Path]:
        """The result files that no part wrote. That is known only when every part has passed."""
        assert not self.remaining()
        written = {name for outcome in self.outcomes.values() for name in outcome.results}
        return sorted(path for path in self.results.glob("*.json") if path.stem not in written)

    def _result_times(self) -> dict[str, int]:
        return {path.stem: path.stat().st_mtime_ns for path in self.results.glob("*.json")}

    def _execute(self, command: Sequence[str], log_path: Path, deadline: float) -> bool:
        with log_path.open("a", encoding="utf-8") as log:
            print("$", *command, file=log, flush=True)
            process = subprocess.Popen(command, cwd=self.root, stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                                       process_group=0)
            try:
                return process.wait(max(0.0, deadline - time.monotonic())) == 0
            except subprocess.TimeoutExpired:
                print(f"The part took {OVERRUN_MAX} times its estimate, and was stopped.", file=log)
                return False
            finally:
                _stop(process)

    def _save(self) -> None:
        self.directory.mkdir(parents=True, exist_ok=True)
        new = self._file.with_suffix(".new")
        new.write_text(json.dumps({name: dataclasses.asdict(o) for name, o in self.outcomes.items()}, indent=1))
        new.rename(self._file)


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
