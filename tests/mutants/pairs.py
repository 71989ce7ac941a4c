#!/usr/bin/env python3
"""Reads the mutations in tests/mutants/pairs and applies them to copies of the product's sources.

    pairs.py check             fail if a pair no longer matches its source file
    pairs.py sources           print the files that have mutations
    pairs.py write DIRECTORY   write the C table of mutations, and a mutated copy of each of those files
    pairs.py in FILE...        print the mutations that change these files, or that they define

A mutation is the file pairs/NAME.txt: a header, then one or more search-and-replace pairs.

    effect: a repeated batch is appended again
    test: test_broker_partition_producers
    simulation: detects it within 400 seeds        (optional)

    <<<< broker/partition/producers.c
    lines that occur exactly once in that file
    ====
    the same lines, made wrong where MUTATION(NAME) is true
    >>>>

All mutations are compiled into one build, and FLOTILLA_MUTATION selects one at run time. Put
MUTATION(NAME) last in its condition: simulation runs that never evaluate it are not repeated with it.
"""

import json
import re
import sys
from dataclasses import dataclass
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
DIRECTORY = ROOT / "tests/mutants/pairs"
PAIR = re.compile(r"^<<<< (\S+)\n(.*?)^====\n(.*?)^>>>>$", re.M | re.S)


class PairError(Exception):
    """A mutation is malformed or does not match the source."""


@dataclass(frozen=True)
class Pair:
    source: str
    search: str
    replace: str


@dataclass(frozen=True)
class Definition:
    name: str
    number: int
    effect: str
    test: str
    simulation_detects: bool
    pairs: list[Pair]


def read(path: Path, number: int) -> Definition:
    text = path.read_text(encoding="utf-8")
    header = dict(re.findall(r"^(\w+): (.*)$", text.partition("\n\n")[0], re.M))
    pairs = [Pair(*match) for match in PAIR.findall(text)]
    if not {"effect", "test"} <= header.keys():
        raise PairError(f"{path}: the header needs an 'effect:' and a 'test:' line")
    if not any(f"MUTATION({path.stem})" in pair.replace for pair in pairs):
        raise PairError(f"{path}: no replacement contains MUTATION({path.stem})")
    return Definition(path.stem, number, header["effect"], header["test"], "simulation" in header, pairs)


def definitions() -> list[Definition]:
    return [read(path, number) for number, path in enumerate(sorted(DIRECTORY.glob("*.txt")), 1)]


def sources(mutations: list[Definition]) -> list[str]:
    return sorted({pair.source for mutation in mutations for pair in mutation.pairs})


def common_length(a: str, b: str) -> int:
    return next((i for i, (x, y) in enumerate(zip(a, b, strict=False)) if x != y), min(len(a), len(b)))


def narrow(text: str, name: str, pair: Pair) -> tuple[int, int, str]:
    """The smallest span of `text` that the pair changes, so that two mutations can share a line."""
    if (count := text.count(pair.search)) != 1:
        raise PairError(f"{DIRECTORY / name}.txt: {pair.source} has these lines {count} times:\n{pair.search}")
    head = common_length(pair.search, pair.replace)
    tail = common_length(pair.search[head:][::-1], pair.replace[head:][::-1])
    start = text.index(pair.search)
    return start + head, start + len(pair.search) - tail, pair.replace[head : len(pair.replace) - tail]


def mutate(text: str, source: str, mutations: list[Definition]) -> str:
    edits = [(*narrow(text, m.name, pair), m.name) for m in mutations for pair in m.pairs if pair.source == source]
    pieces, position = [], 0
    for start, end, replacement, name in sorted(edits):
        if start < position:
            raise PairError(f"{name} changes text in {source} that another mutation changes too")
        pieces += [text[position:start], replacement]
        position = end
    return "".join([*pieces, text[position:]])


def mutated_copy(source: str, mutations: list[Definition]) -> str:
    text = mutate((ROOT / source).read_text(encoding="utf-8"), source, mutations)
    # The numbers are not compiled in, so a new mutation recompiles only the files that it changes.
    numbers = ", ".join(f"MUTATION_{name}" for name in ["NONE", *sorted(set(re.findall(r"MUTATION\((\w+)\)", text)))])
    return f'#include "tests/mutants/mutation.h"\nextern const int {numbers};\n{text}'


def c_table(mutations: list[Definition]) -> str:
    rows = [f"    X({m.number}, {m.name}, {json.dumps(m.effect)})" for m in mutations]
    return " \\\n".join(["#define MUTATION_LIST(X)", *rows]) + "\n"


def write_if_changed(path: Path, text: str) -> None:
    if not path.exists() or path.read_text(encoding="utf-8") != text:
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text, encoding="utf-8")


def check(mutations: list[Definition]) -> list[str]:
    problems = []
    for source in sources(mutations):
        try:
            mutated_copy(source, mutations)
        except (PairError, FileNotFoundError) as error:
            problems.append(str(error))
    for top in ("proto", "common", "broker", "controller"):
        for path in (ROOT / top).rglob("*.[ch]"):
            if "MUTATION(" in path.read_text(encoding="utf-8"):
                problems.append(f"{path}: mutations belong in {DIRECTORY}, not in product code")
    return problems


def main(arguments: list[str]) -> int:
    mutations = definitions()
    match arguments:
        case ["check"]:
            problems = check(mutations)
            print(*problems, f"{len(mutations)} mutations, {len(problems)} problems", sep="\n")
            return 1 if problems else 0
        case ["sources"]:
            print(*sources(mutations), sep="\n")
        case ["write", directory]:
            write_if_changed(Path(directory, "mutation_list.h"), c_table(mutations))
            for source in sources(mutations):
                write_if_changed(Path(directory, source), mutated_copy(source, mutations))
        case ["in", *files]:
            print(*(m.name for m in mutations
                    if {f"tests/mutants/pairs/{m.name}.txt", *(pair.source for pair in m.pairs)} & set(files)))
        case _:
            print(__doc__, file=sys.stderr)
            return 2
    return 0


if __name__ == "__main__":
    try:
        sys.exit(main(sys.argv[1:]))
    except PairError as error:
        sys.exit(str(error))
