"""Shell completion, through flotilla complete and through the scripts in real shells."""

import os
import subprocess

import pytest
from cluster import ROOT, build_bin

SCRIPTS = ROOT / "configs/completion"


def first_column(*command):
    environment = {**os.environ, "PATH": f"{build_bin()}:{os.environ['PATH']}"}
    output = subprocess.run(command, env=environment, stdout=subprocess.PIPE, text=True, check=True).stdout
    return [line.split("\t")[0] for line in output.splitlines()]


@pytest.mark.parametrize(("words", "candidates"), [
    (["top"], ["topic"]),
    (["prod"], ["produce"]),
    (["topic", "cr"], ["create"]),
    (["-c", "topic", "topic", "cr"], ["create"]),
    (["topic", "create", "orders", "--part"], ["--partitions"]),
    (["produce", "--time"], ["--timeout"]),
    (["topic", "list", "-o", ""], ["table", "json"]),
    (["topic", "create", ""], []),
    (["nonsense", ""], []),
    (["mi"], ["mirror", "migrate"]),
    (["mirror", "p"], ["pause", "promote"]),
    (["migrate", "--source-mechanism", "P"], ["PLAIN"]),
])
def test_candidates(words, candidates):
    assert first_column(build_bin() / "flotilla", "complete", "--", *words) == candidates


def test_bash():
    script = (f". {SCRIPTS}/flotilla.bash; COMP_WORDS=(flotilla topic cr); COMP_CWORD=2; _flotilla flotilla; "
              'printf "%s\\n" "${COMPREPLY[@]}"')
    assert first_column("bash", "-c", script) == ["create"]


def test_fish():
    script = f"source {SCRIPTS}/flotilla.fish; complete --do-complete 'flotilla topic cr'"
    assert first_column("fish", "--no-config", "-c", script) == ["create"]


def test_zsh():
    """_describe works only in the line editor, so a function takes its place and prints its argument."""
    script = ('_describe() { print -l -- ${(P)2} }; words=(flotilla topic cr); CURRENT=3; '
              f'fpath=({SCRIPTS}); autoload _flotilla; _flotilla')
    assert first_column("zsh", "-f", "-c", script) == ["create:Create a topic"]
