"""Shell completion, through flotilla complete and through the scripts in real shells."""

import os
import pty
import select
import shlex
import socket
import subprocess

import pytest
from cluster import ROOT, build_bin, eventually

SCRIPTS = ROOT / "configs/completion"


def environment():
    return {**os.environ, "PATH": f"{build_bin()}:{os.environ['PATH']}"}


def first_column(*command):
    output = subprocess.run(command, env=environment(), stdout=subprocess.PIPE, text=True, check=True,
                            timeout=60).stdout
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
    script = (f". {SCRIPTS}/flotilla.bash; COMP_LINE='flotilla topic cr'; COMP_POINT=17; _flotilla flotilla cr; "
              'printf "%s\\n" "${COMPREPLY[@]}"')
    assert first_column("bash", "-c", script) == ["create"]


def test_fish():
    script = f"source {SCRIPTS}/flotilla.fish; complete --do-complete 'flotilla topic cr'"
    assert first_column("fish", "--no-config", "-c", script) == ["create"]


def test_zsh():
    """_describe works only in the line editor, so a function takes its place and prints its argument."""
    script = ('_describe() { print -l -- ${(P)2} }; words=(flotilla topic cr); CURRENT=3; PREFIX=cr; '
              f'fpath=({SCRIPTS}); autoload _flotilla; _flotilla')
    assert first_column("zsh", "-f", "-c", script) == ["create:Create a topic"]


# ---- names ----

HOSTILE = "x:1 it's \"$(touch pwned)\" `touch pwned`; \\ * é"


@pytest.fixture(scope="module")
def broker(shared_cluster):
    shared_cluster.flotilla("topic", "create", "orders", "order-log", "payments")
    for group in ("billing", HOSTILE, "bell\a", "by\nline"):
        shared_cluster.flotilla("group", "reset", group, "orders", "--timeout", "2m")
    return shared_cluster.bootstrap


@pytest.mark.parametrize(("line", "names"), [
    ("topic describe ''", ["order-log", "orders", "payments"]),
    ("topic describe __", ["__consumer_offsets"]),
    ("topic delete orders pay", ["payments"]),
    ("topic create new --deliver-to pay", ["payments"]),
    ("topic create pay", []),
    ("topic grow orders ''", []),
    ("consume --count 1 pay", ["payments"]),
    ("consume orders -g b", ["billing"]),
    ("group reset ''", ["billing", HOSTILE]),
    ("group reset billing pay", ["payments"]),
    ("acl add alice --topic pay", ["payments"]),
    ("topic consume pay", ["payments"]),
    ("consumer-groups --reset-offsets --topic orders --group b", ["billing"]),
])
def test_names_come_from_the_cluster_that_the_line_names(broker, line, names):
    words = ["complete", "--timeout", "1m", "--", "-b", broker, *shlex.split(line)]
    assert sorted(first_column("flotilla", *words)) == names


def test_completion_waits_neither_for_a_silent_broker_nor_for_a_pipe(tmp_path, broker):
    os.mkfifo(tmp_path / "pipe", 0o600)
    with socket.create_server(("127.0.0.1", 0)) as silent:
        for options in (["-b", f"127.0.0.1:{silent.getsockname()[1]}", "--timeout", "1h"],
                        ["-b", broker, "--user", "ana", "--password-file", tmp_path / "pipe"],
                        ["--command-config", tmp_path / "pipe"]):
            done = subprocess.run(["flotilla", "complete", "--", *options, "topic", "describe", ""], env=environment(),
                                  capture_output=True, timeout=25, check=True)
            assert done.stdout + done.stderr == b""


SHELLS = {
    "bash": (["bash", "--norc", "-i"], f". {SCRIPTS}/flotilla.bash"),
    "zsh": (["zsh", "-f", "-i"], f"fpath=({SCRIPTS} $fpath); autoload compinit; compinit -u -D"),
    "fish": (["fish", "--no-config", "-i"], f"source {SCRIPTS}/flotilla.fish"),
}


@pytest.mark.parametrize("typed", ["x", "x:1\\ i"])
@pytest.mark.parametrize("shell", SHELLS)
def test_a_completed_name_reaches_the_command_as_text(tmp_path, broker, shell, typed):
    """Types into a real shell. Its flotilla gives completion more time, and records what else it is run with."""
    command, setup = SHELLS[shell]
    (tmp_path / "flotilla").write_text(f"""#!/bin/sh
        if [ "$1" = complete ]; then shift; exec {build_bin()}/flotilla complete --timeout 1m "$@"; fi
        printf %s "$5" > name.tmp && mv name.tmp name""")
    (tmp_path / "flotilla").chmod(0o755)
    variables = {"PATH": f"{tmp_path}:{os.environ['PATH']}", "HOME": str(tmp_path), "TERM": "dumb", "LANG": "C.UTF-8"}
    keyboard, terminal = pty.openpty()
    process = subprocess.Popen(["setsid", "--ctty", *command], stdin=terminal, stdout=terminal, stderr=terminal,
                               cwd=tmp_path, env=variables)

    def exists(name):
        while select.select([keyboard], [], [], 0)[0]:
            os.read(keyboard, 4096)
        return (tmp_path / name).exists()

    try:
        os.write(keyboard, f"{setup}; touch ready\n".encode())
        eventually("the shell", lambda: exists("ready"), seconds=120)
        os.write(keyboard, f"flotilla group describe -b {broker} {typed}\t\n".encode())
        eventually("the command", lambda: exists("name"), seconds=120)
    finally:
        process.kill()
        process.wait()
        os.close(keyboard)
        os.close(terminal)
    assert (tmp_path / "name").read_text() == HOSTILE
    assert not (tmp_path / "pwned").exists()
