"""Tables of settings with long values."""

import pytest

TAGS = "flotilla.queue.sqs.tags"


@pytest.mark.parametrize(("topic", "value"), [
    ("many", ",".join(f'"department-{n}":"payments-and-invoices-{n}"' for n in range(10))),
    ("long", '"owner":"' + "é" * 100 + '"'),
], ids=["many", "long"])
def test_a_long_value_continues_on_the_next_lines(shared_cluster, topic, value):
    shared_cluster.flotilla("topic", "create", topic, "--config", f"{TAGS}={value}")
    lines = shared_cluster.flotilla("topic", "config", topic).splitlines()
    assert max(map(len, lines)) <= 120
    first = next(i for i, line in enumerate(lines) if line.startswith(TAGS))
    parts = [lines[first].split()[1], *(line.strip() for line in lines if line.startswith(" "))]
    assert "".join(parts) == value
    assert {row["name"]: row["value"] for row in shared_cluster.ask("topic", "config", topic)}[TAGS] == value
