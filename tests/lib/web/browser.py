"""Headless Chromium for the tests and the screenshots of the web console."""

import os
import shutil
from collections.abc import Callable
from pathlib import Path
from typing import Any

from cluster import eventually
from selenium import webdriver
from selenium.common import exceptions
from selenium.webdriver.chrome.service import Service

FLAGS = ["--headless", "--disable-gpu", "--disable-quic", "--no-first-run", "--disable-background-networking",
         "--disable-component-update", "--disable-sync", "--disable-dev-shm-usage", "--hide-scrollbars"]
WAIT_SECONDS = 120
DESKTOP, PHONE = (1360, 860), (390, 844)

# One script reads a whole table, so that a refresh of the page cannot come between two of its cells.
# The events under the charts are read only on request.
READ_ROWS = """return [...document.querySelectorAll(arguments[0] + ' tbody tr')]
    .filter((row) => arguments[0] === '.events' || !row.closest('.events')).map((row) => Object.fromEntries(
    [...row.querySelectorAll('[data-column]')].map((cell) => [cell.dataset.column, cell.textContent])))"""


class Browser:
    def __init__(self, profile: Path) -> None:
        options = webdriver.ChromeOptions()
        options.binary_location = shutil.which("chromium") or "chromium"
        for flag in [*FLAGS, f"--user-data-dir={profile}", *(["--no-sandbox"] if os.geteuid() == 0 else [])]:
            options.add_argument(flag)
        # Otherwise the first command waits for Chromium's page for a new tab, which is slow on a busy machine.
        options.add_experimental_option("prefs", {"session.restore_on_startup": 4,
                                                  "session.startup_urls": ["about:blank"]})
        options.set_capability("goog:loggingPrefs", {"browser": "ALL"})
        self.driver = webdriver.Chrome(service=Service(shutil.which("chromedriver") or "chromedriver"), options=options)
        self.resize(*DESKTOP)

    def __enter__(self) -> Browser:
        return self

    def __exit__(self, *_: object) -> None:
        self.driver.quit()

    def resize(self, width: int, height: int) -> None:
        self.driver.execute_cdp_cmd("Emulation.setDeviceMetricsOverride",
                                    {"width": width, "height": height, "deviceScaleFactor": 1, "mobile": False})

    def set_theme(self, theme: str) -> None:
        self.run("document.documentElement.dataset.theme = arguments[0]", theme)

    def run(self, script: str, *arguments: Any) -> Any:
        return self.driver.execute_script(script, *arguments)

    def wait(self, what: str, check: Callable[[], Any]) -> Any:
        """Waits until `check` returns something true. An element that is missing or replaced means "not yet"."""
        def attempt() -> Any:
            try:
                return check()
            except exceptions.WebDriverException as error:
                raise OSError(error.msg) from error

        return eventually(what, attempt, seconds=WAIT_SECONDS, pause=0.2)

    def open(self, url: str) -> None:
        self.driver.get(url)
        self.wait("the console has loaded", lambda: self.text("h1"))

    def go(self, *segments: str) -> None:
        """Returns when the page at that address has replaced the one before."""
        self.driver.execute_async_script("""
            const [segments, done] = arguments, hash = '#/' + segments.map(encodeURIComponent).join('/');
            if (location.hash === hash) return done();
            addEventListener('hashchange', () => done(), { once: true });
            location.hash = hash;""", segments)

    def text(self, selector: str) -> str:
        return str(self.run("return document.querySelector(arguments[0])?.textContent ?? ''", selector))

    def figure(self, label: str) -> str:
        return self.text(f'[data-figure="{label}"] strong')

    def rows(self, within: str = "main") -> list[dict[str, str]]:
        return [row for row in self.run(READ_ROWS, within) if row]

    def click(self, label: str, within: str = "//main") -> None:
        self.click_at(f"{within}//*[self::button or self::a][normalize-space()='{label}' or @aria-label='{label}']")

    def click_at(self, xpath: str) -> None:
        self.wait(f"a click on {xpath}", lambda: self.driver.find_element("xpath", xpath).click() or True)

    def type(self, name: str, text: str, within: str = "dialog") -> None:
        selector = f"{within} [name={name}]"
        field = self.wait(selector, lambda: self.driver.find_element("css selector", selector))
        field.clear()
        field.send_keys(text)

    def choose(self, name: str, value: str, within: str = "//dialog") -> None:
        self.click_at(f"{within}//select[@name='{name}']/option[@value='{value}']")

    def submit(self, label: str) -> None:
        """Waits for the preview, if the dialog has one, because the button is disabled until then."""
        self.click_at(f"//dialog//footer/button[normalize-space()='{label}' and not(@disabled)]")
        self.wait("the dialog closes", lambda: not self.text("dialog") or self.text("dialog .notice.bad"))
        problem = self.text("dialog .notice.bad")
        assert not problem, problem

    def script_errors(self) -> list[str]:
        """Exceptions and violations of the content security policy since the last call."""
        return [entry["message"] for entry in self.driver.get_log("browser")
                if entry["level"] == "SEVERE" and entry["source"] != "network"]
