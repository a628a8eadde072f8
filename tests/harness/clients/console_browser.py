"""Headless Chromium on the console's page, driven through ChromeDriver."""
import base64
import os
import pathlib
import shutil
import time

from selenium import webdriver
from selenium.common.exceptions import NoSuchElementException, StaleElementReferenceException
from selenium.webdriver.chrome.service import Service
from selenium.webdriver.common.by import By
from selenium.webdriver.support.select import Select

from harness.kafka_servers import require
from harness.waiting import eventually

PATIENCE_SECONDS = 30
CHART_REDRAW_SECONDS = 1.2
NARROW = 390
FLAGS = ["--headless", "--disable-gpu", "--disable-quic", "--no-first-run", "--disable-background-networking", "--disable-component-update",
         "--disable-sync", "--disable-dev-shm-usage", "--hide-scrollbars", "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"]
REDRAWN = (NoSuchElementException, StaleElementReferenceException)


class Browser:
    """For a with statement, at whose end the browser ends. The test is skipped if Chromium is not installed."""

    def __init__(self, width=1280, height=900):
        require("chromium", "chromedriver")
        options = webdriver.ChromeOptions()
        options.binary_location = shutil.which("chromium")
        for flag in FLAGS + (["--no-sandbox"] if os.geteuid() == 0 else []):
            options.add_argument(flag)
        options.set_capability("goog:loggingPrefs", {"browser": "ALL"})
        options.ignore_local_proxy_environment_variables()
        self.driver = webdriver.Chrome(service=Service(shutil.which("chromedriver")), options=options)
        self.width = width
        self.resize(width, height)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.driver.quit()

    def run(self, script, *arguments):
        return self.driver.execute_script(script, *arguments)

    def resize(self, width, height=900):
        self.width = width
        metrics = {"width": width, "height": height, "deviceScaleFactor": 1, "mobile": False}
        self.driver.execute_cdp_cmd("Emulation.setDeviceMetricsOverride", metrics)

    def prefer(self, color_scheme):
        self.driver.execute_cdp_cmd("Emulation.setEmulatedMedia", {"features": [{"name": "prefers-color-scheme", "value": color_scheme}]})

    def load(self, url):
        """Loads the page anew, even if only the fragment differs."""
        self.driver.get("about:blank")
        self.driver.get(url)
        self.driver.execute_cdp_cmd("Performance.enable", {"timeDomain": "threadTicks"})
        self.settle()

    def go(self, fragment):
        """Goes to a view without a reload, and waits until all its parts have an answer."""
        self.driver.execute_async_script("""const [fragment, done] = arguments;
            if (location.hash === fragment) return done();
            addEventListener("hashchange", () => setTimeout(() => setTimeout(done)), {once: true});
            location.hash = fragment;""", fragment)
        self.settle()

    def settle(self):
        self.wait("the page is complete", lambda: self.texts("h1, .notice") and not self.texts("[aria-busy]"))

    def wait(self, what, holds):
        try:
            return eventually(holds, PATIENCE_SECONDS, what=what, ignore=REDRAWN)
        except AssertionError as failure:
            raise AssertionError(f"{failure}\n{self.fragment()} shows:\n{self.text()[:3000]}\nlog: {self.errors()}") from None

    def fragment(self):
        return self.run("return location.hash")

    def texts(self, selector):
        return self.run("return [...document.querySelectorAll(arguments[0])].map((one) => one.innerText)", selector)

    def text(self, selector="main"):
        return "\n".join(self.texts(selector))

    def rows(self, selector="main"):
        """The texts of the cells of the tables in this element. A replica of the map is given by its state."""
        return self.run("""return [...document.querySelectorAll(`${arguments[0]} tbody tr`)].map((row) =>
            [...row.cells].map((cell) => cell.querySelector(".replica")?.title ?? cell.textContent.trim()))""", selector)

    def shows(self, *wanted, selector="main"):
        """Waits until the element has all these texts."""
        return self.wait(f"{selector} shows {wanted}", lambda: all(part in self.text(selector) for part in wanted))

    def click(self, text):
        """Clicks the last link, button or label with this text. The page's own come after those of the frame."""
        script = """return [...document.querySelectorAll("a, button, label")].findLast((one) =>
            one.textContent.trim() === arguments[0] || one.ariaLabel === arguments[0])"""
        self.wait(f"{text} can be clicked", lambda: (found := self.run(script, text)) and not found.click())

    def fill(self, **values):
        """Types into the fields with these names, or chooses the option with this text."""
        for name, value in values.items():
            control = self.wait(f"there is a field {name}", lambda name=name: self.driver.find_element(By.NAME, name))
            if control.tag_name == "select":
                Select(control).select_by_visible_text(value)
            else:
                control.clear()
                control.send_keys(value)

    def press(self, *keys):
        self.driver.switch_to.active_element.send_keys(*keys)

    def errors(self):
        """The errors and warnings that the page has logged since the last call, including failed requests and violations of the policy."""
        return sorted({entry["message"] for entry in self.driver.get_log("browser") if entry["level"] in ("SEVERE", "WARNING")})

    def busy_seconds(self):
        """The CPU time of the page's thread so far. Unlike the time on the clock, it does not depend on the load of the machine."""
        metrics = self.driver.execute_cdp_cmd("Performance.getMetrics", {})["metrics"]
        return next(metric["value"] for metric in metrics if metric["name"] == "TaskDuration")

    def seconds_to_show(self, fragment, selector):
        began = time.monotonic()
        self.go(fragment)
        self.wait(f"{fragment} has {selector}", lambda: self.texts(selector))
        return time.monotonic() - began

    def screenshot(self, file):
        """Saves the whole page as PNG."""
        clip = {"x": 0, "y": 0, "width": self.width, "height": self.run("return document.body.scrollHeight"), "scale": 1}
        picture = self.driver.execute_cdp_cmd("Page.captureScreenshot", {"clip": clip, "captureBeyondViewport": True})
        pathlib.Path(file).write_bytes(base64.b64decode(picture["data"]))

    def review(self, checks, name, pictures=None):
        """Checks what holds for every view. With a directory in `pictures`, it saves the view there: light, dark and narrow."""
        markup = self.run("return document.querySelectorAll('main :is(img, script, iframe, u)').length")
        checks.equal(f"{name}: the page has logged nothing, and no markup has become an element", (self.errors(), markup), ([], 0))
        wide = self.width
        for look, width in [("light", wide), ("dark", wide), ("narrow", NARROW)] if pictures else [("narrow", NARROW)]:
            self.resize(width)
            if pictures:
                self.prefer("dark" if look == "dark" else "light")
                time.sleep(CHART_REDRAW_SECONDS if self.texts(".chart") else 0)
                self.screenshot(pathlib.Path(pictures, f"{name.replace(' ', '-')}.{look}.png"))
        checks.equal(f"{name}: it fits a narrow window", self.run("return document.documentElement.scrollWidth"), NARROW)
        self.resize(wide)
