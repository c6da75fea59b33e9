"""Runs the checks of a module for python_checks of lib.sh, which numbers the results."""
import os
import sys
import time
import traceback

from client import PATIENCE, show

groups = {}


def check(group):
    """Adds a function to a group. Its docstring names the result."""
    def add(function):
        groups.setdefault(group, []).append(function)
        return function
    return add


def equal(got, wanted, what=""):
    assert got == wanted, f"{what}\nwanted: {show(wanted)}\ngot:    {show(got)}"


def wait_for(condition):
    """Polls until the function returns something true, and returns that."""
    deadline = time.monotonic() + PATIENCE
    while not (result := condition()):
        assert time.monotonic() < deadline, "the condition never held"
        time.sleep(0.02)
    return result


def report(name, function, *arguments):
    try:
        function(*arguments)
        print("ok", name, flush=True)
    except Exception:
        print("not ok", name)
        print(traceback.format_exc(limit=-3), end="", flush=True)


def main(make_fixture):
    """The first argument is the group. Each check gets what make_fixture makes of the others."""
    fixture = make_fixture(*sys.argv[2:])
    for function in groups[sys.argv[1]]:
        if os.environ.get("TEST_ONLY", "") in function.__name__:
            report(function.__doc__, function, fixture)
