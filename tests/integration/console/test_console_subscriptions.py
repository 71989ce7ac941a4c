"""The console shows and changes subscriptions, in headless Chromium."""

import json

from test_console_actions import wait_dialog
from test_console_browser import MARKUP, wait_row
from test_console_confirmations import case as case
from test_console_confirmations import cluster as cluster
from test_console_confirmations import opened as opened
from test_console_confirmations import subscription
from web.accessibility import presentation_faults


def test_both_ends_show_a_filter_as_text_and_a_bad_one_is_explained(case):
    text = json.dumps({"kind": [MARKUP]})
    subscription(case)
    case.open("queues/sqs/NAME", "Change", filter=text)
    case.confirm()
    assert case.outcome() == ["good", "Saved the subscription."]
    wait_row(case.browser, Topic=f"{case.name}-source", Filter=f"{text} on the headers", Lag="0")
    assert presentation_faults(case.browser) == []

    case.browser.click("Change")
    case.browser.type("filter", '{"kind": "paid"}')
    wait_dialog(case.browser, "FilterPolicy")
    case.browser.click("Cancel", within="//dialog")

    case.open("topics/NAME-source/groups")
    wait_row(case.browser, Queue=case.name, Filter=f"{text} on the headers", Lag="0")
    assert "sqs-feed" not in case.browser.text("main")
    assert case.browser.run("return document.querySelectorAll('img[src=x], .injected').length") == 0
