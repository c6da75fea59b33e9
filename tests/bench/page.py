"""Drives one Chromium for page.sh. It reads a command from each line, and answers with one line.

  blank                  leaves the page
  overview HOST:PORT     opens the overview, and waits until the cluster shows as healthy
  healthy                fails unless the open overview still says so
  keys HOST:PORT         opens the key tree
  folder PREFIX          clicks on it; the answer is the milliseconds until its items are painted
  kill PID NAME          kills the leader; the answer is the milliseconds until the overview shows it
"""
import os
import random
import signal
import sys
import time

from browser import Browser

# Calls back with the time of the first frame in which a condition holds. The page measures it, so
# the driver's round trips do not count.
WHEN = """
const when = (holds, done) => {
  const look = () => {
    if (!holds()) return;
    observer.disconnect();
    requestAnimationFrame(() => setTimeout(() => done(Date.now())));
  };
  const observer = new MutationObserver(look);
  observer.observe(document, { subtree: true, childList: true, attributes: true, characterData: true });
  look();
};
const health = () => document.querySelector('.verdict')?.dataset.health;
const done = arguments[arguments.length - 1];
"""


def blank(driver):
    driver.get("about:blank")


def visit(driver, url, condition):
    blank(driver)
    driver.get(url)
    driver.execute_async_script(WHEN + f"when(() => {condition}, done);")


def overview(driver, server):
    visit(driver, f"http://{server}/ui/#/overview", "health() === 'healthy'")


def healthy(driver):
    health = driver.execute_script(WHEN + "return health();")
    if health != "healthy":
        sys.exit(f"page.py: the overview says {health}")


def keys(driver, server):
    visit(driver, f"http://{server}/ui/#/keys", "document.querySelector('#tree .folder')")


def folder(driver, prefix):
    return driver.execute_async_script(WHEN + """
        const item = document.getElementById(`folder:${arguments[0]}`), start = Date.now();
        const isChild = row => row && row.matches('.key, .folder') && +row.ariaLevel > +item.ariaLevel;
        if (isChild(item.nextElementSibling)) throw new Error('the folder is open already');
        item.click();
        when(() => isChild(item.nextElementSibling), end => done(end - start));""", prefix)


def kill(driver, pid, name):
    """The page of the killed node itself can only say that the state is unknown."""
    healthy(driver)
    driver.execute_script(WHEN + """
        const isReplaced = () => document.getElementById('leader').textContent !== arguments[0];
        window.shown = new Promise(resolve =>
          when(() => health() === 'unknown' || (health() !== 'healthy' && isReplaced()), resolve));""", name)
    # The kill must not always fall into the same phase of the page's polling.
    time.sleep(random.random())
    start = time.time()
    os.kill(int(pid), signal.SIGKILL)
    return round(driver.execute_async_script("window.shown.then(arguments[0]);") - start * 1000)


def main():
    commands = {command.__name__: command for command in (blank, overview, healthy, keys, folder, kill)}
    with Browser() as browser:
        browser.resize(1440)
        driver = browser.driver
        driver.set_script_timeout(120)
        for line in sys.stdin:
            name, *arguments = line.split()
            print(commands[name](driver, *arguments), flush=True)


if __name__ == "__main__":
    main()
