#!/usr/bin/env python3
"""Turns the *.commands files into the tables of arguments/command.h.

    generate_tables.py OUTPUT_DIRECTORY FILE...

README.md beside this file describes the input. The output is:

    commands.h   the function of each command, the table of each file, and the shared sets of options
    commands.c   the table NAME_commands of each file NAME.commands
    shared.c     the table shared_NAME_options of each set of shared.commands
"""

import json
import re
import sys
from dataclasses import dataclass, field
from pathlib import Path

SHARED = "shared"
INDENT = " " * 4
INCLUDE = re.compile(r"include (\S+\.h)")
OPTION_SET = re.compile(r"options ([a-z][a-z-]*)")
COMMAND = re.compile(r"command ([a-z][a-z -]*?)(?: ([A-Z\[].*?))?: (.+)")
OPTION = re.compile(r"(?:-(\w) )?--([\w.-]+)(?: ([^{]+?))??(?: \{(.*?)\})?: (.+)")
STRING_MACRO = re.compile(r"\$\{([A-Z_]+)\}")
COMMAND_FLAGS = {"is_read_only", "is_argument_a_change", "uses_only_brokers", "is_local"}
OPTION_FLAGS = {"is_repeatable", "is_change"}


class InputError(Exception):
    """A mistake in a file, with its place."""


@dataclass
class Line:
    place: str  # FILE:NUMBER
    text: str

    def error(self, problem: str) -> InputError:
        return InputError(f"{self.place}: {problem}")


@dataclass
class Block:
    head: Line
    body: list[Line] = field(default_factory=list)


@dataclass
class Option:
    spellings: set[str]  # --name and -n
    initializer: str


@dataclass
class Interface:
    """The contents of one file."""

    name: str
    headers: list[str] = field(default_factory=list)
    sets: dict[str, list[Option]] = field(default_factory=dict)
    commands: dict[str, str] = field(default_factory=dict)  # the function, and the initializer


def read_blocks(path: Path) -> list[Block]:
    blocks: list[Block] = []
    for number, text in enumerate(path.read_text(encoding="utf-8").splitlines(), 1):
        line = Line(f"{path}:{number}", text.strip())
        if not line.text or line.text.startswith("#"):
            continue
        if text.startswith(line.text):
            blocks.append(Block(line))
        elif blocks and text.startswith(INDENT + line.text):
            blocks[-1].body.append(line)
        elif blocks and blocks[-1].body and text.startswith(INDENT * 2 + line.text):
            blocks[-1].body[-1].text += " " + line.text
        else:
            raise line.error("indent the lines of a block by four spaces, and their continuations by eight")
    return blocks


def c_string(text: str) -> str:
    parts = STRING_MACRO.split(text)  # literal text and the names of macros, in turns
    return " ".join(part if i % 2 else json.dumps(part, ensure_ascii=False) for i, part in enumerate(parts))


def initializer(texts: dict[str, str], expressions: dict[str, str]) -> str:
    fields = {name: c_string(text) for name, text in texts.items() if text} | expressions
    return "{ " + ", ".join(f".{name} = {value}" for name, value in fields.items()) + " }"


def table(rows: list[str]) -> str:
    return "{\n" + "".join(f"{row},\n" for row in rows) + "{ 0 } }"


def parse_option(line: Line) -> Option:
    match = OPTION.fullmatch(line.text)
    if match is None:
        raise line.error("expected an option, as in: -p --partitions N {number 1 100}: help")
    letter, name, value, traits, help_text = match.groups("")
    texts = {"name": name, "value": value, "help": help_text}
    expressions = {"kind": "OPTION_TEXT" if value else "OPTION_FLAG"} | ({"letter": f"'{letter}'"} if letter else {})
    expressions |= {word: "1" for word in traits.split() if word in OPTION_FLAGS}
    match [word for word in traits.split() if word not in OPTION_FLAGS]:
        case ["number" | "duration" as kind, lowest, highest] if value:
            expressions |= {"kind": f"OPTION_{kind.upper()}", "min": lowest, "max": highest}
        case ["choice", choices] if value:
            expressions["kind"], texts["choices"] = "OPTION_CHOICE", choices
        case [_, *_]:
            raise line.error(f"cannot read {{{traits}}}: expected is_repeatable or is_change, and after the name "
                             "of a value also number MIN MAX, duration MIN MAX or choice A|B")
    return Option({f"--{name}", f"-{letter}"} - {"-"}, initializer(texts, expressions))


def parse_options(lines: list[Line], sets: dict[str, list[Option]]) -> list[Option]:
    options: list[Option] = []
    for line in lines:
        keyword, *names = line.text.split()
        if keyword == "use" and (unknown := [name for name in names if name not in sets]):
            raise line.error(f"no set of options above or in {SHARED}.commands is called {unknown[0]}")
        for option in [o for name in names for o in sets[name]] if keyword == "use" else [parse_option(line)]:
            if repeated := sorted(option.spellings & {s for earlier in options for s in earlier.spellings}):
                raise line.error(f"the option {repeated[0]} is declared twice")
            options.append(option)
    return options


def parse_command(head: re.Match[str], body: list[Line], sets: dict[str, list[Option]]) -> tuple[str, str]:
    """The name of the command's function, and the initializer of its struct command."""
    words, positionals, summary = head.groups("")
    group, _, name = words.rpartition(" ")
    texts = {"group": group, "name": name, "positionals": positionals, "summary": summary, "help": "", "examples": ""}
    expressions = {"run": "run_" + re.sub("[ -]", "_", words)}
    option_lines = []
    for line in body:
        if line.text[:2] in ("|", "| ", "$", "$ "):
            texts["help" if line.text[0] == "|" else "examples"] += line.text[2:] + "\n"
        elif line.text.startswith(("-", "use ")):
            option_lines.append(line)
        elif set(line.text.split()) <= COMMAND_FLAGS:
            expressions |= dict.fromkeys(line.text.split(), "true")
        else:
            raise line.error(f"expected | help, $ example, an option, use, or {', '.join(sorted(COMMAND_FLAGS))}")
    if options := parse_options(option_lines, sets):
        expressions["options"] = "(const struct option[])" + table([option.initializer for option in options])
    return expressions["run"], initializer(texts, expressions)


def parse_file(path: Path, shared: dict[str, list[Option]]) -> Interface:
    interface = Interface(path.stem)
    for block in read_blocks(path):
        sets = shared | interface.sets
        if (match := INCLUDE.fullmatch(block.head.text)) and not block.body:
            interface.headers.append(match[1])
        elif match := OPTION_SET.fullmatch(block.head.text):
            if match[1] in sets:
                raise block.head.error(f"the set {match[1]} is declared twice")
            interface.sets[match[1]] = parse_options(block.body, sets)
        elif match := COMMAND.fullmatch(block.head.text):
            function, row = parse_command(match, block.body, sets)
            if function in interface.commands:
                raise block.head.error(f"the command {match[1]} is declared twice")
            interface.commands[function] = row
        else:
            raise block.head.error("expected include HEADER, options NAME, or command WORDS [ARGUMENTS]: summary")
    return interface


def source(interfaces: list[Interface], tables: dict[str, list[str]]) -> list[str]:
    headers = sorted({"controller/cli/gen/commands.h", *(h for interface in interfaces for h in interface.headers)})
    return [*(f'#include "{header}"' for header in headers),
            *(f"{declaration} = {table(rows)};" for declaration, rows in tables.items())]


def generate(paths: list[Path]) -> dict[str, list[str]]:
    """The lines of each output file."""
    shared = parse_file(next(path for path in paths if path.stem == SHARED), {})
    files = [parse_file(path, shared.sets) for path in sorted(paths) if path.stem != SHARED]
    sets = {f"const struct option shared_{name.replace('-', '_')}_options[]": [o.initializer for o in options]
            for name, options in shared.sets.items()}
    commands = {f"const struct command {file.name}_commands[]": list(file.commands.values()) for file in files}
    header = ["#pragma once", '#include "controller/cli/arguments/command.h"',
              *(f"extern {declaration};" for declaration in sets | commands),
              *(f"int {function}(struct cli *cli, const struct args *args);" for f in files for function in f.commands)]
    return {"commands.h": header, "shared.c": source([shared], sets), "commands.c": source([shared, *files], commands)}


def main(directory: str, *names: str) -> str | None:
    try:
        outputs = generate([Path(name) for name in names])
    except InputError as error:
        return str(error)
    Path(directory).mkdir(parents=True, exist_ok=True)
    for name, lines in outputs.items():
        path, text = Path(directory, name), "\n".join(["/* Generated from controller/cli/interface. */", *lines, ""])
        # All of the CLI includes the header, so a change of help text must not touch it.
        if not path.exists() or path.read_text(encoding="utf-8") != text:
            path.write_text(text, encoding="utf-8")
    return None


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]) if len(sys.argv) > 2 else __doc__)
