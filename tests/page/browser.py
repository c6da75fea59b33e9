"""One headless Chromium that talks only to loopback.  Elements are named by CSS selectors, and awaited."""
import json
import os
import re
import shutil

from selenium import webdriver
from selenium.common import exceptions
from selenium.webdriver.chrome.service import Service
from selenium.webdriver.common.by import By
from selenium.webdriver.common.keys import Keys
from selenium.webdriver.support.select import Select

from nodes import WORK, free_port, note, quote, wait_for

ARGUMENTS = ["--headless=new", "--no-sandbox", "--disable-gpu", "--disable-dev-shm-usage", "--no-proxy-server",
             "--disable-background-networking", "--disable-component-update", "--force-prefers-reduced-motion",
             "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"]
REDRAWN = (exceptions.NoSuchElementException, exceptions.StaleElementReferenceException,
           exceptions.ElementNotInteractableException, exceptions.ElementClickInterceptedException)


class Browser:
    def __enter__(self):
        self.downloads = WORK + "/downloads"
        os.mkdir(self.downloads)
        options = webdriver.ChromeOptions()
        options.binary_location = shutil.which("chromium")
        for argument in ARGUMENTS + [f"--user-data-dir={WORK}/profile"]:
            options.add_argument(argument)
        options.accept_insecure_certs = True
        options.ignore_local_proxy_environment_variables()
        options.set_capability("goog:loggingPrefs", {"browser": "ALL"})
        options.add_experimental_option("prefs", {"download.default_directory": self.downloads})
        self.driver = webdriver.Chrome(service=Service(shutil.which("chromedriver"), port=free_port()),
                                       options=options)
        return self

    def __exit__(self, *_):
        self.driver.quit()

    def reset(self):
        """Continues in a new tab, without the old one's token, switches, edits and console."""
        self.script("if (location.protocol.startsWith('http')) localStorage.clear()")
        old = self.driver.current_window_handle
        self.driver.switch_to.new_window("tab")
        new = self.driver.current_window_handle
        self.driver.switch_to.window(old)
        self.driver.close()
        self.driver.switch_to.window(new)
        self.resize(1440)
        self.console()

    def resize(self, width, theme="light"):
        self.driver.execute_cdp_cmd("Emulation.setDeviceMetricsOverride",
                                    {"width": width, "height": 900, "deviceScaleFactor": 1, "mobile": False})
        self.driver.execute_cdp_cmd("Emulation.setEmulatedMedia",
                                    {"features": [{"name": "prefers-color-scheme", "value": theme}]})

    def open(self, node, view="overview"):
        self.driver.get(f"{node.url}/ui/#/{view}")

    def open_key(self, node, key):
        self.open(node, f"keys/{quote(key)}?key")

    def sign_in(self, token):
        self.type("#token", token + Keys.ENTER)

    def script(self, source, *arguments):
        return self.driver.execute_script(source, *arguments)

    def texts(self, selector):
        """Of the matching elements that are visible now."""
        return self.script("return [...document.querySelectorAll(arguments[0])].filter(e => e.checkVisibility())"
                           ".map(e => e.matches('input, textarea') ? e.value : e.textContent)", selector)

    def expect(self, selector, text=""):
        """Waits for a visible element that contains the text, and returns all its text."""
        try:
            return wait_for(lambda: [found for found in self.texts(selector) if text in found])[0]
        except AssertionError:
            raise AssertionError(f"{selector} lacks {text!r}: {self.texts(selector)!r:.500}") from None

    def place(self, selector):
        """The position of the element in the window."""
        self.expect(selector)
        return self.script("const {x, y} = document.querySelector(arguments[0]).getBoundingClientRect();"
                           "return [x, y]", selector)

    def expect_gone(self, selector):
        wait_for(lambda: not self.texts(selector), f"the end of {selector}")

    def act(self, selector, action, by=By.CSS_SELECTOR):
        def attempt():
            try:
                action(self.driver.find_element(by, selector))
                return True
            except REDRAWN:
                return False
        wait_for(attempt, selector)

    def hit(self, element):
        """New rows can move the element while the driver aims. A click that misses has no effect, and raises."""
        self.script("""const [element] = arguments, aim = window.aim = new AbortController();
            // The driver selects an option without the pointer.
            if (element.matches('option')) return aim.abort();
            addEventListener('click', event => {
                if (element.contains(event.target)) return aim.abort();
                if (!event.isTrusted) return;
                event.preventDefault();
                event.stopImmediatePropagation();
            }, { capture: true, signal: aim.signal })""", element)
        try:
            element.click()
        finally:
            # A click that loads a page leaves no `aim`.
            has_missed = self.script("if (window.aim && !aim.signal.aborted) { aim.abort(); return true; }")
        if has_missed:
            note("a click has missed its element")
            raise exceptions.ElementClickInterceptedException()

    def click(self, selector):
        self.act(selector, self.hit)

    def click_button(self, label):
        self.act(f"//button[normalize-space()='{label}']", self.hit, By.XPATH)

    def click_labelled(self, label):
        self.click(f"[aria-label={json.dumps(label, ensure_ascii=False)}]")

    def choose(self, selector, label):
        self.act(selector, lambda element: Select(element).select_by_visible_text(label))

    def focused(self):
        return self.script("const e = document.activeElement; return e.ariaLabel || e.textContent")

    def type(self, selector, text):
        self.act(selector, lambda element: element.send_keys(text))

    def replace(self, selector, text):
        self.type(selector, Keys.CONTROL + "a" + Keys.NULL + Keys.DELETE + text)

    def press(self, *keys):
        webdriver.ActionChains(self.driver).send_keys(*keys).perform()

    def paste(self, selector, expression):
        """Pastes the value of a JavaScript expression through the clipboard."""
        self.script("""document.addEventListener('copy', event => {
            event.clipboardData.setData('text/plain', %s);
            event.preventDefault();
        }, { once: true })""" % expression)
        self.type(selector, Keys.CONTROL + "cv")

    def cut_off(self, pattern):
        """From now on, requests fail if their URL and body match the pattern; None ends that."""
        self.script("""const [pattern] = arguments, real = window.realFetch ||= fetch;
            window.fetch = (url, options) => pattern && RegExp(pattern).test(url + options.body) ?
                Promise.reject(new TypeError()) : real(url, options)""", pattern)

    def confirm(self, question):
        self.expect("#dialog", question)
        self.click("#dialog-confirm")

    def complete(self, question):
        self.confirm(question)
        self.expect_gone("#dialog")

    def console(self):
        """The warnings and errors since the last call."""
        return [entry["message"] for entry in self.driver.get_log("browser")
                if entry["level"] in ("WARNING", "SEVERE")]

    def check_console(self, allowed=None):
        errors = [message for message in self.console() if not (allowed and re.search(allowed, message))]
        assert not errors, f"on the console: {errors}"
