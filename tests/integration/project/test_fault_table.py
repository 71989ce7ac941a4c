"""The fault table combines rows from different runs."""

import results


def test_each_row_names_its_own_commit_and_machine():
    machine = {"cores": 2, "cpu": "first", "memory_gib": 8, "kernel": "6.1"}
    saved = {"command": "run", "date": "2026-01-01", "commit": "new", "machine": machine | {"cpu": "last"},
             "table": [["fault"], ["kill"], ["pause"]],
             "kinds": {"kill": {"commit": "old", "machine": machine}, "pause": {"commit": "older"}}}
    assert results.markdown(saved).splitlines()[-2:] == ["| kill | old | 2 cores (first), 8 GiB, Linux 6.1 |",
                                                         "| pause | older | not recorded |"]
