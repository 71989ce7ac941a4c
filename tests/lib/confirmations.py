"""Changes the cluster while a command waits for its confirmation."""

import contextlib
import os
import subprocess
from collections.abc import Iterator

from cluster import TestCluster, build_bin
from terminal import Terminal


@contextlib.contextmanager
def open_question(
    cluster: TestCluster, line: str, status: int, refusal: str = "during the question"
) -> Iterator[list[str]]:
    """Runs the body while the command waits for its answer, which is then yes. The list gets the last screen."""
    screen: list[str] = []
    words = [os.path.join(build_bin(), "flotilla"), *line.split(), "--bootstrap", cluster.bootstrap]
    with Terminal() as terminal, subprocess.Popen(words, stdin=terminal.device, stderr=terminal.device) as asking:
        try:
            terminal.wait_for("[y/N]")
            yield screen
        finally:
            terminal.type("y\n")
        assert asking.wait() == status, terminal.screen()
        screen.append(terminal.screen())
        assert (refusal in terminal.screen()) == (status != 0), terminal.screen()
