"""dkvctl reads random .properties files as Java does."""
# needs: javac
# stages: full:gcc full:asan
import json
import os
import random
import subprocess
from pathlib import Path

import dkvctl
from nodes import WORK, Cluster, Tap, equal, note, tests_of

PIECES = ["a", "b.c", "u", "n", "t", "f", "r", "0", "é", "ÿ", "\xd7", '"', "'", "${x}", "=", ":", " = ", " ", "\t",
          "\f", "\v", "#", "!", " #", "\\", "\\\\", "\\ ", "\\=", "\\:", "\\\n", "\\\r\n  ", "\\\r", "\n", "\r", "\r\n",
          "\\u00e9", "\\u20AC", "\\u00\\\n 41", "\\u0000", "\\ud83d\\ude00"]
LINE_ENDS = ["\n", "\r\n", "\r", ""]
# For each file it prints the words KEY=VALUE as UTF-16 in hexadecimal.
PROGRAM = """
import java.io.*;
import java.util.*;

class Read {
    static String hex(Object text) {
        return text.toString().chars().mapToObj(unit -> String.format("%04x", unit)).reduce("", String::concat);
    }

    public static void main(String[] names) throws IOException {
        for (String name : names) {
            Properties properties = new Properties();

            try (InputStream file = new FileInputStream(name)) {
                if (name.startsWith("utf-8"))
                    properties.load(new InputStreamReader(file, "UTF-8"));
                else
                    properties.load(file);
                properties.forEach((key, value) -> System.out.print(hex(key) + "=" + hex(value) + " "));
                System.out.println();
            } catch (IllegalArgumentException malformed) {
                System.out.println("refused");
            }
        }
    }
}
"""


def random_file(rng, number):
    lines = [rng.choice(["k=", "key ", " l:", "m", "#", ""]) + "".join(rng.choices(PIECES, k=rng.randrange(7)))
             for _ in range(rng.randint(1, 5))]
    text = "".join(line + rng.choice(LINE_ENDS) for line in lines) + rng.choice([""] * 30 + ["\\ud83d", "\\u12"])
    encoding = rng.choice(["utf-8", "latin-1"])
    path = Path(WORK) / f"{encoding}.{number}.properties"
    path.write_bytes(text.encode(encoding))
    return path


def read_with_java(paths):
    """Returns a dictionary for each file, or None if Java refuses it."""
    def text(digits):
        return bytes.fromhex(digits).decode("utf-16-be", "surrogatepass")

    (Path(WORK) / "Read.java").write_text(PROGRAM)
    command = ["java", "Read.java", *(path.name for path in paths)]
    result = subprocess.run(command, cwd=WORK, capture_output=True, text=True)
    lines = result.stdout.splitlines()
    equal(len(lines), len(paths), result.stderr)
    return [None if line == "refused" else dict(map(text, word.split("=")) for word in line.split()) for line in lines]


def can_be_stored(pairs):
    has_control = any(c < " " for key in pairs for c in key)
    has_surrogate = any("\ud800" <= c <= "\udfff" for pair in pairs.items() for c in "".join(pair))
    return pairs and "" not in pairs and not has_control and not has_surrogate


def test_random_files_have_the_values_of_java():
    rng = random.Random(int(os.environ.get("TEST_SEED", "1")))
    paths = [random_file(rng, number) for number in range(1500)]
    compared = 0
    with Cluster(1) as cluster:
        for path, java in zip(paths, read_with_java(paths)):
            command = dkvctl.command([cluster.leader()], "diff", "--values", "--format=properties", "-ojson", path,
                                     *["--encoding=ISO-8859-1"] * path.name.startswith("latin-1"))
            result = subprocess.run(command, env=dkvctl.environment(), capture_output=True)
            # For Java, a last line that has only a backslash is an empty key.
            if java and java.get("") == "" and result.returncode == 4:
                del java[""]
            if java is None or not can_be_stored(java):
                equal(result.returncode, 1, path.read_bytes())
                continue
            rows = map(json.loads, result.stdout.splitlines())
            equal({row["key"]: row["value"] for row in rows}, java, (path.read_bytes(), result.stderr))
            compared += 1
    note(f"{compared} of {len(paths)} files were compared, and the others refused")
    assert compared > len(paths) / 2


tap = Tap()
for test in tests_of(dict(globals())):
    tap.run(test)
tap.finish()
