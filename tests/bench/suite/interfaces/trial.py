"""What a row of the table is, and how one of its two sizes is measured."""

import contextlib
import functools
import itertools
import random
import re
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import NamedTuple

import processes
from cluster import ClusterError, eventually

from suite.interfaces.site import POLL_S, Site
from suite.topics import TIMEOUT_S

REPEATS = 5  # of an action that only reads and is over in milliseconds
QUIET_STEP_S, QUIET_STEPS, QUIET_CORES = 0.05, 40, 0.2
NAME = re.compile(r"name\d+x")
_numbers = itertools.count()


class Cost(NamedTuple):
    """In seconds. The benchmark's own CPU time is in none of them."""

    wall: float
    client: float  # the programs that were run, with their helpers
    brokers: float
    controllers: float
    starting: float  # the part of `client` that starting those programs takes

    @property
    def cpu(self) -> float:
        return self.client + self.brokers + self.controllers


class Shape(NamedTuple):
    partitions: int = 1
    keys: int = 0
    note_bytes: int = 70  # on average; a record has about 60 more


class Record(NamedTuple):
    key: bytes
    value: bytes


def new_names(count: int) -> list[str]:
    return [f"name{next(_numbers)}x" for _ in range(count)]


@functools.lru_cache(maxsize=2)
def draw_records(seed: int, count: int, shape: Shape) -> list[Record]:
    """Orders as JSON, whose `id` counts from 1. One customer in a hundred is "wanted", and so is the first."""
    draw = random.Random(seed)
    text = draw.randbytes(shape.note_bytes + (1 << 16)).hex().encode()

    def order(number: int) -> Record:
        customer = b"wanted" if number == 1 or draw.random() < 0.01 else b"c%d" % draw.randrange(10**5)
        start = draw.randrange(1 << 16)
        note = text[start:start + draw.randrange(shape.note_bytes // 2, shape.note_bytes * 3 // 2)]
        return Record(b"k%d" % draw.randrange(shape.keys) if shape.keys else b"",
                      b'{"id":%d,"customer":"%s","amount":%d.5,"note":"%s"}' % (number, customer, start, note))

    return [order(number + 1) for number in range(count)]


def expect(what: str, found: object, wanted: object) -> None:
    if found != wanted:
        raise ClusterError(f"wrong {what}: found {found!s:.200}, wanted {wanted!s:.200}")


def wait_until(what: str, check: Callable[[], object]) -> None:
    eventually(what, check, TIMEOUT_S, POLL_S)


@dataclass
class Trial:
    """One size of one row. Its side prepares, runs the action within timed(), and checks the result."""

    site: Site
    size: int
    shape: Shape
    seed: int
    start_s: float  # the CPU time of starting a program
    prepared: Sequence[str] = ()  # the names that the feature's `prepare` has returned for this size
    cost: Cost | None = None

    @functools.cached_property
    def names(self) -> list[str]:
        """As many unused names as the size."""
        return new_names(self.size)

    @functools.cached_property
    def name(self) -> str:
        """One more unused name."""
        return new_names(1)[0]

    @property
    def subject(self) -> str:
        """The first prepared name."""
        return self.prepared[0]

    @property
    def records(self) -> list[Record]:
        return draw_records(self.seed, self.size, self.shape)

    def _wait_until_quiet(self) -> None:
        for _ in range(QUIET_STEPS):
            before = sum(self.site.servers_cpu_s())
            time.sleep(QUIET_STEP_S)
            if sum(self.site.servers_cpu_s()) - before < QUIET_CORES * QUIET_STEP_S:
                break

    def _counters(self) -> Cost:
        return Cost(time.monotonic() - time.thread_time(), processes.exited_cpu_seconds(), *self.site.servers_cpu_s(),
                    self.site.starts * self.start_s)

    @contextlib.contextmanager
    def timed(self) -> Iterator[None]:
        self._wait_until_quiet()
        self.site.disconnect()  # A server may have closed an idle connection.
        before = self._counters()
        yield
        wall = self._counters().wall
        self._wait_until_quiet()  # The servers may finish some of the work after their response.
        after = self._counters()._replace(wall=wall)
        self.cost = Cost(*(max(0, later - earlier) for later, earlier in zip(after, before, strict=True)))


type Side = Callable[[Trial], None]
type Action = Callable[[Trial], object]


@dataclass(frozen=True)
class Feature:
    """Each feature runs on a new cluster, and has one row for each of its sides."""

    name: str
    size: int  # of the small input
    unit: str
    # By interface, with an optional suffix after a hyphen. The first one is the peer or floor of the others.
    sides: Mapping[str, Side]
    shape: Shape = Shape()
    prepare: Callable[[Trial], Sequence[str]] = lambda _: ()  # for all sides; it finds its last result in `prepared`
    has_bucket: bool = False

    @property
    def peer(self) -> str:
        return next(iter(self.sides))


def names_in(result: object) -> set[str]:
    return set(NAME.findall(str(result)))


def reads(action: Action, check: Callable[[Trial, object], None]) -> Side:
    def side(trial: Trial) -> None:
        with trial.timed():
            results = [action(trial) for _ in range(REPEATS)]
        check(trial, results[-1])

    return side


def lists(action: Action) -> Side:
    """The action's result must have all prepared names."""
    return reads(action, lambda trial, result: expect("missing names", set(trial.prepared) - names_in(result), set()))


def changes(action: Action, is_done: Action, prepare: Action = lambda _: None) -> Side:
    """`is_done` may take a moment to become true, because it can ask a node that learns of the change later."""
    def side(trial: Trial) -> None:
        prepare(trial)
        with trial.timed():
            action(trial)
        wait_until("the change has its result", lambda: is_done(trial))

    return side


def each(step: Callable[[Site, str], object]) -> Action:
    """One request or command for each of the trial's names, in turn."""
    return lambda trial: [step(trial.site, name) for name in trial.names]


def listed_by(listing: Callable[[Site], object]) -> Action:
    return lambda trial: set(trial.names) <= names_in(listing(trial.site))


def topped_up(create: Callable[[Site, Sequence[str]], object]) -> Callable[[Trial], Sequence[str]]:
    """Adds objects until the cluster has as many as the size."""
    def prepare(trial: Trial) -> Sequence[str]:
        names = new_names(trial.size - len(trial.prepared))
        if names:
            create(trial.site, names)
        return [*trial.prepared, *names]

    return prepare
