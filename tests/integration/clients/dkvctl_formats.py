"""Settings as .env and JSON through dkvctl, a shell and python-dotenv; backups as exports; lists of one level."""
# needs: jq module:dotenv
# stages: gcc full:asan
import base64
import json
import os
import pathlib
import random
import re
import shutil
import subprocess

import dkvctl
import dotenv
from nodes import PATIENCE_S, SRCDIR, WORK, Cluster, Tap, equal, note, tests_of, wait_for

SEED = int(os.environ.get("TEST_SEED") or 1)
RUNS = ["$(touch ran)", "`touch ran`", "; touch ran;", "\ntouch ran\n", "a[$(touch ran)]"]
PIECES = RUNS + ["'", '"', "\\", "\\\\", "\\n", "\n", "\r", "\r\n", "\t", " ", "#", " #", "$", "$HOME", "${A:-b}", "$$",
                 "`", "~", ":~", "*", "!", "&", "=", "{", "}", ",", "a", "1.50", "null", "export B=", "é", "😀", "\x01",
                 "\x1b", "\x7f", "\x85", "\xa0", "\u2028", "\ufeff", ":", "?", "[", "]", "^", "(", "<", "|"]
SEGMENTS = ["", "a", "a.b", "a b", "a0", "é", "😀", '"', "\\", "$(x)", "0", " ", "key", "value", "items", "header"]


def run(node, *args, code=0, says="", stdin=b""):
    result = subprocess.run(dkvctl.command([node], *args), input=stdin, env=dkvctl.environment(), capture_output=True,
                            timeout=PATIENCE_S)
    result.stderr = result.stderr.decode()
    assert result.returncode == code and says in result.stderr, (args, result.returncode, result.stderr)
    return result


def as_bytes(text):
    return text if isinstance(text, bytes) else text.encode()


def store(node, prefix, settings):
    lines = (json.dumps({"key_b64": base64.b64encode(prefix.encode() + as_bytes(name)).decode(),
                         "value_b64": base64.b64encode(as_bytes(value)).decode()}) for name, value in settings.items())
    run(node, "import", "-", stdin="\n".join(lines).encode())


def stored(node, prefix):
    records = map(json.loads, run(node, "export", prefix).stdout.splitlines())
    return {record["key"].removeprefix(prefix): record["value"] for record in records}


def expect_same(found, wanted):
    differences = {name: (found.get(name), wanted.get(name)) for name in found | wanted
                   if found.get(name) != wanted.get(name)}
    assert not differences, list(differences.items())[:5]


def awkward_text(rng, pieces):
    return "".join(rng.choices(pieces, k=rng.randrange(7)))


def file_of(content):
    path = pathlib.Path(WORK, "settings.env")
    path.write_bytes(content)
    return path


def read_by_shell(shell, content, names):
    script = '. ./settings.env && printf "%s\\0" ' + " ".join(f'"${{{name}?}}"' for name in names)
    result = subprocess.run([shell, "-ec", script], cwd=file_of(content).parent, capture_output=True,
                            timeout=PATIENCE_S)
    equal((result.returncode, result.stderr, os.path.exists(WORK + "/ran")), (0, b"", False))
    return dict(zip(names, result.stdout.decode().split("\0")))


def read_by_dotenv(content):
    return dotenv.dotenv_values(file_of(content), interpolate=False)


def flatten(tree, folder=""):
    flat = {}
    for name, value in tree.items():
        assert "/" not in name, name
        flat |= flatten(value, f"{folder}{name}/") if isinstance(value, dict) else {folder + name: value}
    return flat


def test_awkward_values_survive_env_and_a_shell(node):
    rng = random.Random(SEED)
    settings = {f"{rng.choice(['A', 'a_', '_', 'export'])}{i}": awkward_text(rng, PIECES) for i in range(1200)}
    settings |= {name: "x y" for name in ("export", "if", "touch", "IFS", "ENV", "sep")}
    store(node, "env/from/", settings)
    output = run(node, "export", "--format", "env", "env/from/", says="may misread").stdout
    for shell in filter(shutil.which, ("sh", "bash", "zsh")):
        expect_same(read_by_shell(shell, output, settings), settings)
    assert "warning" not in run(node, "import", "--prefix", "env/to/", "-", stdin=output).stderr
    expect_same(stored(node, "env/to/"), settings)


def test_python_dotenv_reads_an_export_that_does_not_warn_of_it(node):
    rng = random.Random(SEED)
    for prefix, left_out in ("quotes/", '"$`\\\r#'), ("dollars/", "'\\\r#{"):
        pieces = [piece for piece in PIECES if not set(piece) & set(left_out)]
        settings = {f"A{i}": awkward_text(rng, pieces) for i in range(200)}
        store(node, prefix, settings)
        export = run(node, "export", "--format", "env", prefix)
        assert "dotenv" not in export.stderr, export.stderr
        expect_same(read_by_dotenv(export.stdout), settings)


def test_env_quotes_only_for_a_shell_and_names_who_disagrees(node):
    cases = [("c2hvcA==", "", []), ("db://[::1]/a?b=*", "", []), ("{é^a~!}", "", []), ("a#b", "'", ["docker"]),
             ("a b", "'", ["docker"]), ("=ls", "'", ["docker"]), ("a:~", "'", ["docker"]),
             ("${B}", "'", ["docker", "dotenv"]), ("it's", '"', ["docker"]),
             ("{db1,db2}", "'", ["docker"]), ("x{1..3}", "'", ["docker"]), ("a,b..c", "", [])]
    for number, (value, quote, readers) in enumerate(cases):
        node.put(f"quoting/{number}/A", value.encode())
        export = run(node, "export", "--format", "env", f"quoting/{number}/")
        equal(export.stdout.decode(), f"A={quote}{value}{quote}\n")
        equal([reader for reader in ("docker", "dotenv") if reader in export.stderr], readers, value)


def test_an_export_to_a_full_disk_claims_no_success(node):
    node.put("full/A", b"a b")
    for name in "dkv", "env", "json":
        with open("/dev/full", "w") as full:
            export = subprocess.run(dkvctl.command([node], "export", "--format", name, "full/"), stdout=full,
                                    stderr=subprocess.PIPE, text=True, env=dkvctl.environment(node.cluster.token))
        equal((export.returncode, "Exported" in export.stderr), (9, False), export.stderr)


def test_json_comes_back_equal_or_gets_one_warning(node):
    typed = {"a": {"b": False, "c": None, "d": [1.5, {"e/f": "1"}], "e": {}, "f": 10 ** 30},
             "text": dict(zip("abcdefgh", ["", "01", " 1", "1\n", "1\0", "True", '"a"', "[1,]"]))}
    cases = [({"pin": "1234"}, "", [True, False]), (typed, "--format json --typed", [False, True]),
             ({"pin": "1234", "port": 1}, '"pin" (line 1)', [False, False]),
             ({"port": 1, "text/css": ""}, '"text/css" has a slash', [False, False])]
    for number, (settings, warning, are_equal) in enumerate(cases):
        prefix = f"typed/{number}/"
        result = run(node, "import", "--prefix", prefix, "-", stdin=json.dumps(settings).encode(), says=warning)
        equal(result.stderr.count("warning"), int(warning != ""))
        exports = (run(node, "export", "--format", "json", *flags, prefix) for flags in ([], ["--typed"]))
        equal([json.loads(export.stdout) == settings for export in exports], are_equal)
    run(node, "export", "--typed", code=2, says="needs --format json")


def test_the_folders_of_consul_stop_nothing(node):
    records = [{"key": "consul/" + name, "flags": 0, "value": value}
               for name, value in (("", ""), ("A", "MQ=="), ("A/", ""), ("empty/", None))]
    run(node, "import", "-", stdin=json.dumps(records).encode())
    equal(run(node, "export", "--format", "env", "consul/", says="Exported 1 key ").stdout, b"A=1\n")
    output = run(node, "export", "--format", "json", "consul/").stdout
    equal(json.loads(output), {"": "", "A": "1", "empty": {"": ""}})
    run(node, "import", "--dry-run", "-", stdin=output, says="2 keys")


def test_an_export_of_settings_refuses_a_prefix_without_its_slash(node):
    node.put("slashA", "1")
    for format_name in "env", "json":
        run(node, "export", "--format", format_name, "slash", code=2, says="must end with a slash")
    assert "warning" not in run(node, "export", "slash").stderr


def is_stored_compressed(node, key, value):
    node.put(key, value)
    return len(node.ask_settled("GET", "/snapshot").body) < len(value)


def test_a_backup_exports_what_its_node_did(_):
    with Cluster(1, "memory") as cluster:
        node = cluster.leader()
        store(node, "app/", {f"A{i}": str(i) for i in range(300)})
        store(node, "bytes/", {b"\xff": b"\xfe", "a\n": "\0", "empty": ""})
        wait_for(lambda: is_stored_compressed(node, "app/LONG", str(list(range(10000)))))
        run(node, "put", "--ttl", "10h", "leased", "1")
        choices = [(), ("--leased",), ("--format", "env", "app/"), ("--format", "json", "--typed", "app/")]
        exports = [run(node, "export", *choice).stdout for choice in choices]
        backup = run(node, "snapshot", "save", "-").stdout
    equal(backup[8], 3, "the version with compressed values and TTLs")
    for choice, export in zip(choices, exports):
        copy = run(node, "snapshot", "export", "-", *choice, stdin=backup).stdout
        equal(*(re.sub(rb'"ttl":"3\d{7}ms"', b"about 10h", text) for text in (copy, export)))
    run(node, "snapshot", "export", "-", "absent/", stdin=backup, code=3)
    for damaged in b"", backup[:-1], backup + b"x", backup.replace(b"leased", b"Leased"):
        equal(run(node, "snapshot", "export", "-", "app/", stdin=damaged, code=1).stdout, b"")


def test_backups_of_earlier_releases_are_exported(node):
    for name in "backup_1", "backup_0.3.0", "users_0.4", "limits_0.5":
        path = f"{SRCDIR}/tests/integration/samples/{name}.backup"
        keys = json.loads(run(node, "snapshot", "verify", "-o", "json", path).stdout)["keys"]
        export = run(node, "snapshot", "export", "--leased", path)
        expired = re.findall(r"(\d+) keys? whose TTL has passed", os.fsdecode(export.stderr))
        equal(len(export.stdout.splitlines()) + sum(map(int, expired)), keys)


def test_awkward_keys_and_values_survive_json(node):
    rng = random.Random(SEED)
    names = sorted({"/".join(rng.choices(SEGMENTS, k=rng.randrange(2, 6))) for _ in range(2000)} | {"deep" + "/" * 200})
    folders = {name[:at] for name in names for at, character in enumerate(name) if character == "/"}
    settings = {name: awkward_text(rng, PIECES + ["\0"]) for name in names if name not in folders}
    store(node, "json/from/", settings)
    output = run(node, "export", "--format", "json", "json/from/").stdout
    expect_same(flatten(json.loads(output)), settings)
    run(node, "import", "--format", "json", "--prefix", "json/to/", "-", stdin=output)
    expect_same(stored(node, "json/to/"), settings)


def random_statement(rng, name):
    """It has nothing on which python-dotenv differs from Compose."""
    plain = ["a", "é", " ", "\t", "=", "#", " #", "$ ", "\xa0", "\\x"]
    backtick = rng.choice(["", "`"])
    value = rng.choice([
        "",
        "x" + backtick + awkward_text(rng, plain + ["'", '"', "\\", "\\n"]),
        "'" + awkward_text(rng, plain + ['"', "`", "${A}", "\\'", "\\n", "\n"]) + "'" +
        rng.choice(["", " ", " # it's", "#"]),
        '"' + backtick + awkward_text(rng, plain + ["'", '\\"', "\\\\a", "\\n", "\\r", "\\t", "\n"]) +
        rng.choice(['"', '" #'])])
    return (rng.choice(["", "", "\n", " \t\n", "# A='1\n", "  #\n"]) + rng.choice(["", " ", "export ", "\texport  "]) +
            name + rng.choice(["=", "=", " = ", "=\t"]) + value + "\n")


def test_import_agrees_with_python_dotenv(node):
    rng = random.Random(SEED)
    for number, (line_end, encoding) in enumerate((("\n", "utf-8"), ("\r\n", "utf-8-sig"), ("\r", "utf-16"))):
        names = [rng.choice(["A", "a.b", "a-b", "export_"]) + str(rng.randrange(150)) for _ in range(300)]
        text = "".join(random_statement(rng, name) for name in names).replace("\n", line_end)
        run(node, "import", "--prefix", f"dotenv/{number}/", "-", stdin=text.encode(encoding))
        expect_same(stored(node, f"dotenv/{number}/"), read_by_dotenv(text.encode()))


def test_what_others_would_expand_is_refused_outside_single_quotes(node):
    rng = random.Random(SEED)
    for number, special in enumerate(["$B", "${B}", "${B:-c}", "$(date)", "$$", "`date`", "`a b` `c`"] * 2):
        before = "A=1\n" + "".join(random_statement(rng, f"A{i}") for i in range(rng.randrange(5)))
        value = awkward_text(rng, ["a", "é", "/", "a b"]) + special + awkward_text(rng, ["a", "=", " b"])
        quote, command = '"' * (number % 2), ["import", "--prefix", f"expand/{number}/", "-"]
        run(node, *command, stdin=f"{before}V={quote}{value}{quote}\n".encode(), code=1,
            says=f"line {len(before.splitlines()) + 1}: ")
        run(node, *command, stdin=f"{before}V='{value}'\n".encode())
        equal(node.get(f"expand/{number}/V"), value.encode())


def test_only_springs_separator_between_entries_is_refused(node):
    rng = random.Random(SEED)
    for _ in range(24):
        line = rng.choice(["#", "!", "#", " #"]) + rng.choice(["---", "---", "--- ", "--", "----", "---a"])
        lines, at = ["a=1", "b: 2", "c=3"], rng.randrange(4)
        lines.insert(at, line)
        separates = 0 < at < 3 and line.rstrip() in ("#---", "!---")
        text = rng.choice(["\n", "\r\n"]).join(lines)
        run(node, "import", "--dry-run", "--format=properties", "-", stdin=text.encode(),
            code=int(separates), says=f"line {at + 1}: for Spring" if separates else "3 keys")


def test_what_a_format_cannot_hold_is_named_and_nothing_is_written(node):
    cases = [("env", {"B": b"\xff"}, "B", "binary"), ("env", {"B": "a\0b"}, "B", "binary"),
             ("env", {"b/c": ""}, "b/c", "variable"), ("env", {"1": ""}, "1", "variable"),
             ("env", {"B=;x\n": ""}, "B=;x\\n", "variable"), ("env", {"": "x"}, "", "empty"),
             ("env", {"RANDOM": RUNS[-1]}, "RANDOM", "a shell"), ("env", {"UID": "1"}, "UID", "a shell"),
             ("json", {"b": b"\xff"}, "b", "binary"), ("json", {b"b\xff": ""}, "b\\xff", "binary"),
             ("json", {"b\n": ""}, "b\\n", "control"), ("json", {"b": "", "b.c/d": "", "b/c": ""}, "b", "folder")]
    store(node, "bad/", {b"%d/%s" % (number, as_bytes(name)): value
                         for number, case in enumerate(cases) for name, value in ({"A": "1"} | case[1]).items()})
    for number, (format_name, _, name, reason) in enumerate(cases):
        result = run(node, "export", "--format", format_name, f"bad/{number}/", code=1, says=f'"bad/{number}/{name}"')
        assert result.stdout == b"" and reason in result.stderr, result
    store(node, "late/", {f"A{i}": "1" for i in range(1100)} | {"B": b"\xff"})
    for format_name, content in ("env", b"A=1\nB=\xff\n"), ("json", b'{"A":1,"B":"\xff"}'):
        equal(run(node, "export", "--format", format_name, "late/", code=1, says='"late/B"').stdout, b"")
        run(node, "import", "--prefix", "none/", "-", stdin=content, code=1, says='(key "B")')
    too_long = json.dumps({"A": 1, "B": "x" * (3 << 20)}).encode()
    run(node, "import", "--prefix", "none/", "-", stdin=too_long, code=9, says='"none/B"')
    run(node, "export", "none/", code=3)


def test_small_exports(node):
    for name in "dkv", "env", "json":
        equal(run(node, "export", "--format", name, "absent/", code=3, says="no keys").stdout, b"")
    settings = {"": "folder", "key": "k", "value": "v"}
    store(node, "small/", settings)
    output = run(node, "export", "--format", "json", "small/", says="import it with --format json").stdout
    equal(output, b'{\n  "": "folder",\n  "key": "k",\n  "value": "v"\n}\n')
    run(node, "import", "--format", "json", "--prefix", "copy/", "-", stdin=output)
    equal(stored(node, "copy/"), settings)


def test_an_import_without_keys_fails(node):
    for text in b"", b"# A=1\n", b"// none\n", b"/* none */", b"// none\n{}", b"[]", b'{"header":{"revision":1}}':
        run(node, "import", "-", stdin=text, code=1, says="has no keys")


def test_one_page_of_a_list_is_refused_with_advice_that_works(node):
    store(node, "paged/", {"a": "1", "b": "2"})
    first, last = (node.ask("GET", f"/kv/?prefix=paged/&limit=1{after}").body for after in ("", "&after=paged/a"))
    advice = run(node, "import", "--prefix", "all/", "-", stdin=first, code=1, says="one page").stderr.split("'")[1]
    run(node, "export", "all/", code=3)
    pages = subprocess.run(["jq", advice], input=first + last, capture_output=True, check=True).stdout
    run(node, "import", "--prefix", "all/", "-", stdin=pages, says="Imported 2 keys")


def test_a_response_without_records_is_not_taken_for_settings(node):
    error = node.ask("GET", "/kv/?limit=none").body
    run(node, "import", "--prefix", "error/", "-", stdin=error, code=1, says="server's response")
    store(node, "names/", {f"{number:0100}": "" for number in range(1000)})
    for query in "keys=1", "keys=1&limit=1", "keys=1&separator=/", "count=1":
        reply = node.ask("GET", f"/kv/?{query}")
        for body in reply.body, json.dumps(reply.json(), indent=2, sort_keys=True).encode():
            run(node, "import", "--prefix", "error/", "-", stdin=body, code=1, says="add --format json")
    for member in "items", "kvs", "keys", "header", "revision":
        filtered = subprocess.run(["jq", f"{{{member}}}"], input=error, capture_output=True, check=True).stdout
        run(node, "import", "--prefix", "error/", "-", stdin=filtered, code=1, says="add --format json")
    run(node, "export", "error/", code=3)
    run(node, "import", "--format", "json", "--prefix", "error/", "-", stdin=error)
    equal(node.get("error/status"), b"400")


def test_a_list_of_one_level(node):
    store(node, "tree/", {"a": "1", "a.b/c": "", "a/b": "", "a/c/d": "", "b": "2", b"\xff/x": ""})
    listing = ("list", "--separator", "/", "tree/")
    equal(run(node, *listing).stdout, b"tree/a\ntree/a.b/\ntree/a/\ntree/b\ntree/\xff/\n")
    equal(json.loads(run(node, *listing, "-o", "json").stdout),
          [{"key": "tree/a"}, {"prefix": "tree/a.b/"}, {"prefix": "tree/a/"}, {"key": "tree/b"},
           {"prefix_b64": "dHJlZS//Lw=="}])
    rows = run(node, *listing, "--values", "--limit", "2").stdout.splitlines()
    equal([rows[1].split()[::2], rows[2].split(), len(rows)], [[b"tree/a", b"1"], [b"tree/a.b/", b"-"], 3])
    names = [f"{i:04}" + "/" * (i % 2) for i in range(1100)]
    store(node, "pages/", {name + end: "" for name in names for end in (("x", "y") if "/" in name else ("",))})
    equal(run(node, "list", "--separator", "/", "pages/").stdout.decode().split(), ["pages/" + name for name in names])


def main():
    tap = Tap()
    note(f"seed {SEED}")
    with Cluster(1) as cluster:
        for test in tests_of(globals()):
            tap.run(test, cluster.leader())
    tap.finish()


main()
