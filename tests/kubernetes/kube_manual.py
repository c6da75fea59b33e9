"""Reads the marked blocks of a page of the manual."""
import re
import textwrap
from pathlib import Path

from nodes import SRCDIR


def blocks(page, *names, edits=None):
    """Returns their text.  `edits` has what the reader must replace, and the replacements."""
    source = Path(SRCDIR, "docs", page).read_text()
    text = "".join(textwrap.dedent(re.search(rf"<!-- run: {name} -->\s*```\w+\n(.*?) *```", source, re.DOTALL)[1])
                   for name in names)
    for old, new in (edits or {}).items():
        assert old in text, f"{names} of {page} lack {old}"
        text = text.replace(old, new)
    return text
