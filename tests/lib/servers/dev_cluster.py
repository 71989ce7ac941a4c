"""Runs `flotilla dev` from any installation."""

import contextlib
import json
import signal
import subprocess


@contextlib.contextmanager
def dev_process(flotilla, *words, **options):
    """Starts flotilla dev, and stops it afterwards if it still runs. `flotilla` is a list of words."""
    command = [*map(str, flotilla), "dev", "-o", "json", *map(str, words)]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True, **options) as process:
        try:
            yield process
        finally:
            process.send_signal(signal.SIGINT)
            process.wait(120)


def read_addresses(process):
    """Returns the object that flotilla dev prints when it is ready."""
    text = ""
    for line in process.stdout:
        text += line
        with contextlib.suppress(json.JSONDecodeError):
            return json.loads(text)
    raise AssertionError(f"flotilla dev exited with {process.wait()} before it was ready")


def run_against(flotilla, addresses, *words, stdin=None):
    command = [*map(str, flotilla), *words, "--controllers", addresses["controllers"], "--timeout", "2m"]
    return subprocess.run(command, input=stdin, text=True, stdout=subprocess.PIPE, check=True).stdout


def assert_round_trip(flotilla, addresses):
    run_against(flotilla, addresses, "topic", "create", "greetings")
    run_against(flotilla, addresses, "produce", "greetings", stdin="hello\n")
    assert run_against(flotilla, addresses, "consume", "greetings", "--from", "beginning", "-n", "1") == "hello\n"
