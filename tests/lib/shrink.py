"""shrink -- the lines of a failing scenario that are needed for it (Zeller, Hildebrandt: "Simplifying and
Isolating Failure-Inducing Input", 2002).

    shrink(lines, fails, jobs) -> lines, why, worlds

fails(lines) says why they fail, or None. What is left fails for the same reason; then its numbers are
halved as long as it does. `worlds`: in how many of 10 other worlds it fails, too.
"""
import concurrent.futures
import re

WORLDS = 10


def first_that(pool, fails, why, candidates, jobs):
    """Tries them some at a time, so that a machine's cores are used and the first in order wins."""
    for at in range(0, len(candidates), jobs):
        some = candidates[at:at + jobs]
        for candidate, said in zip(some, pool.map(fails, some)):
            if said == why:
                return candidate
    return None


def without(lines, parts):
    """All that leave out one of so many parts."""
    bounds = [len(lines) * i // parts for i in range(parts + 1)]
    return [lines[:a] + lines[b:] for a, b in zip(bounds, bounds[1:]) if a < b]


def halved(lines):
    """All that have one number less: half of it, or none."""
    for i, line in enumerate(lines):
        for m in re.finditer(r"\b\d+\b", line):
            if line.startswith("world") or int(m[0]) < 2:
                continue
            yield [*lines[:i], f"{line[:m.start()]}{int(m[0]) // 2}{line[m.end():]}", *lines[i + 1:]]


def in_other_worlds(lines):
    world = next(i for i, line in enumerate(lines) if line.startswith("world"))
    return [[*lines[:world], f"world {n}", *lines[world + 1:]] for n in range(1, WORLDS + 1)]


def fewest(pool, fails, why, lines, jobs):
    """So that none can be left out."""
    parts = 2
    while True:
        less = first_that(pool, fails, why, without(lines, parts), jobs)
        if less is not None:
            lines, parts = less, max(2, parts - 1)
        elif parts < len(lines):
            parts = min(len(lines), 2 * parts)
        else:
            return lines


def shrink(lines, fails, jobs):
    why = fails(lines)
    if why is None:
        return None, None, 0
    with concurrent.futures.ThreadPoolExecutor(jobs) as pool:
        lines = fewest(pool, fails, why, lines, jobs)
        for _ in range(10):
            less = first_that(pool, fails, why, list(halved(lines)), jobs)
            if less is None:
                break
            lines = less
        if not any(line.startswith("world") for line in lines):
            lines = ["world 1", *lines]
        worlds = sum(said is not None for said in pool.map(fails, in_other_worlds(lines)))
    return lines, why, worlds
