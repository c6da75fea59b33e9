#!/usr/bin/python3
"""Reads tests/mutants/table, whose first lines describe its format.

    table.py check                 prints each edit that does not fit the sources, and each missing test
    table.py apply NUMBER FOLDER   writes the mutant's files below FOLDER, and prints their paths
"""
import dataclasses
import pathlib
import re
import sys

ROOT = pathlib.Path(__file__).resolve().parents[2]


@dataclasses.dataclass
class Edit:
    path: str
    old: str = ""
    new: str = ""


def read_table():
    """Returns the edits of each mutant by its number."""
    mutants = {}
    for line in (ROOT / "tests/mutants/table").read_text().splitlines():
        text = line.strip()
        if not text or line.startswith("#"):
            continue
        if line[0].isdigit():
            number = line.split()[0]
            if number in mutants:
                sys.exit(f"tests/mutants/table has mutant {number} twice")
            edits = mutants[number] = []
        elif text.startswith("-"):
            edits[-1].old += text[1:]
        elif text.startswith("+"):
            edits[-1].new += text[1:]
        else:
            edits.append(Edit(text))
    return mutants


def mutated(edits):
    """Returns the new text of each file by its path."""
    files = {}
    if not edits:
        raise ValueError("it has no edit")
    for edit in edits:
        text = files.get(edit.path) or (ROOT / edit.path).read_text()
        parts = re.split(r"\s*".join(map(re.escape, re.findall(r"\w+|\S", edit.old))), text)
        if len(parts) != 2:
            raise ValueError(f"{edit.path} has its old text {len(parts) - 1} times:{edit.old}")
        files[edit.path] = edit.new.join(parts)
    return files


def test_exists(name: str) -> bool:
    if name.startswith("sim:"):
        return f'"{name[4:]}"' in (ROOT / "tests/sim/make_plan.c").read_text()
    return name == "plans" or (ROOT / "tests" / name).is_file() or (ROOT / f"tests/unit/{name}.c").is_file()


def check():
    for number, test in re.findall(r"^(\d+) +(\S+)", (ROOT / "tests/mutants/table").read_text(), re.M):
        if not test_exists(test):
            print(f"tests/mutants/table: mutant {number}: there is no test {test}")
    for number, edits in read_table().items():
        try:
            mutated(edits)
        except (ValueError, OSError) as error:
            print(f"tests/mutants/table: mutant {number}: {error}")


def apply(number, folder):
    try:
        files = mutated(read_table().get(number))
    except (ValueError, OSError) as error:
        sys.exit(f"tests/mutants/table: mutant {number}: {error}")
    for path, text in files.items():
        copy = pathlib.Path(folder, path)
        copy.parent.mkdir(parents=True, exist_ok=True)
        copy.write_text(text)
        print(path)


if __name__ == "__main__":
    if sys.argv[1:] == ["check"]:
        check()
    elif len(sys.argv) == 4 and sys.argv[1] == "apply":
        apply(*sys.argv[2:])
    else:
        sys.exit(__doc__)
