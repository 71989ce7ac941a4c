"""Checks what a browser shows of the console: with axe-core in both themes, and at the width of a phone."""

import fcntl
import functools
import os
import shutil
import subprocess
from pathlib import Path

from cluster import ROOT, WITH_PROXY

from web.browser import DESKTOP, PHONE, Browser

RUN_AXE = """
    const [rules, done] = arguments;
    axe.run(document, { resultTypes: ['violations'], ...(rules && { runOnly: rules }) }).then(
        ({ violations }) => done(violations.filter((v) => v.impact === 'serious' || v.impact === 'critical')
            .flatMap((v) => v.nodes.map((node) => `${v.id}: ${node.html.slice(0, 200)}: ${node.failureSummary}`))),
        (error) => done([`axe failed: ${error}`]));"""

# Only a box that scrolls may hold something that lies beyond the edge of the screen.
FIND_OVERFLOW = """
    const edge = document.documentElement.clientWidth + 1;
    const scrolls = (e) => e && !e.matches('body, dialog') &&
        (getComputedStyle(e).overflowX === 'auto' || scrolls(e.parentElement));
    return [...document.body.querySelectorAll('*')]
        .filter((e) => e.getBoundingClientRect().right > edge && !scrolls(e.parentElement) && !e.closest('svg'))
        .map((e) => `beyond the screen: ${e.outerHTML.slice(0, 200)}`).slice(0, 5);"""


@functools.cache
def axe_source() -> str:
    """Installs the pinned version into the build directory, unless it is there."""
    pinned, tools = ROOT / "tests/lib/web/axe", Path(os.environ.get("TESTS_BUILD", ROOT / "build"), "axe")
    wanted, installed = (pinned / "package-lock.json").read_text(), tools / "installed-lock.json"
    tools.mkdir(parents=True, exist_ok=True)
    with (tools / "lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not installed.exists() or installed.read_text() != wanted:
            shutil.copytree(pinned, tools, dirs_exist_ok=True)
            subprocess.run([WITH_PROXY, "npm", "ci", "--ignore-scripts", "--no-audit", "--no-fund",
                            "--no-update-notifier"], cwd=tools, stdin=subprocess.DEVNULL, check=True, timeout=300)
            installed.write_text(wanted)
    return (tools / "node_modules/axe-core/axe.min.js").read_text()


def serious_violations(browser: Browser, rules: list[str] | None = None) -> list[str]:
    if browser.run("return typeof axe") == "undefined":
        browser.run(axe_source())
    browser.driver.set_script_timeout(300)
    return list(browser.driver.execute_async_script(RUN_AXE, rules))


def presentation_faults(browser: Browser) -> list[str]:
    """The faults of the page as it is now, with its dialog if one is open. The theme only changes colours."""
    browser.set_theme("dark")
    faults = [f"dark: {fault}" for fault in serious_violations(browser, ["color-contrast", "link-in-text-block"])]
    browser.set_theme("light")
    faults += serious_violations(browser)
    browser.resize(*PHONE)
    try:
        found = browser.run(FIND_OVERFLOW) + serious_violations(browser, ["scrollable-region-focusable", "button-name"])
    finally:
        browser.resize(*DESKTOP)
    return faults + [f"phone: {fault}" for fault in found]
