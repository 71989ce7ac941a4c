"""What a node logs about a history file that it cannot read completely."""

import pytest
from cluster import eventually


@pytest.mark.parametrize(("is_crash", "place", "is_corrupt"), [
    (True, "end", False), (True, "unsynced", False), (True, "synced", True), (False, "end", True),
])
def test_only_damage_to_synced_entries_is_called_corrupt(start_cluster, is_crash, place, is_corrupt):
    cluster = start_cluster()
    controller = cluster["controller1"]
    file = controller.data / "history"
    controller.stop()
    synced_bytes = file.stat().st_size
    cluster.up()
    for topic in ("orders", "payments"):
        cluster.flotilla("topic", "create", topic)
    eventually("the events are in the file", lambda: b"payments" in file.read_bytes(), 120)
    (controller.kill if is_crash else controller.stop)()

    content = bytearray(file.read_bytes())
    if place == "end":
        del content[-3:]
    else:
        content[synced_bytes if place == "unsynced" else synced_bytes - 1] ^= 0xff
    file.write_bytes(content)
    cluster.up()
    (line,) = (line for line in controller.log_tail(10000).splitlines() if "history entries" in line)
    assert ("corrupt" in line) == is_corrupt, line
