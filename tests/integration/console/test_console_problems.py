"""The console's overview shows the problems of the status with their remedies."""

import shutil

from web.browser import Browser
from web.console_client import sign_in_link


def test_overview_marks_the_lossy_remedy_of_a_lost_disk(start_cluster, tmp_path):
    cluster = start_cluster()
    cluster.flotilla("topic", "create", "orders", "--partitions", 3, "--wait")
    broker = cluster["broker1"]
    broker.stop()
    shutil.rmtree(broker.data)
    broker.start()
    with Browser(tmp_path / "profile") as browser:
        browser.open(sign_in_link(cluster["controller1"]))
        browser.go("overview")
        for words in ("broker_data_lost", "(may lose records)", "flotilla broker replace 1", "and 2 more"):
            browser.wait(words, lambda words=words: words in browser.text("main"))
        assert browser.text("header .badge") == "Partly unavailable"
        assert browser.script_errors() == []
