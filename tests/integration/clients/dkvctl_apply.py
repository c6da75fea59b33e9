"""dkvctl diff and apply."""
# stages: gcc full:asan tsan
import base64
import concurrent.futures
import contextlib
import json
import os
import random
import subprocess
import tempfile
import threading
from pathlib import Path

import dkvctl
from nodes import BUILDDIR, PATIENCE_S, WORK, Cluster, Tap, equal, tests_of


def ctl(node, *args, says="", token=None, **options):
    result = dkvctl.run([node], *args, token=token or node.cluster.token, **options)
    assert says in result.stderr, result.stderr
    return result


def apply(node, prefix, text, *flags, **options):
    return ctl(node, "apply", "--prefix=" + prefix, *flags, "-", stdin=text, **options)


def field(item, name):
    return item[name].encode() if name in item else base64.b64decode(item[name + "_b64"])


def items(node, prefix=""):
    lines = ctl(node, "export", "--leased").stdout.split("\n")[:-1]
    # The time that is left differs from one export to the next.
    timeless = [json.loads(line) | {"ttl": None} for line in lines]
    return {key: item for item in timeless if (key := field(item, "key")).startswith(prefix.encode())}


def values(node, prefix=""):
    return {key: field(item, "value") for key, item in items(node, prefix).items()}


def records(pairs):
    return "".join(json.dumps({"key_b64": base64.b64encode(key).decode(),
                               "value_b64": base64.b64encode(value).decode()}) + "\n" for key, value in pairs)


def env(numbers, value):
    return "".join(f"K{number:04}={value}\n" for number in numbers)


def folder(files):
    root = Path(tempfile.mkdtemp(dir=WORK))
    for name, content in files.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_bytes(content)
    return root


def new_token(node, name, rules):
    return node.ask("PUT", "/access/tokens/" + name, {"rules": rules}).json()["token"]


def undo(node, messages, token=None, code=0):
    variables = dkvctl.environment(token or node.cluster.token) | dict(PATH=BUILDDIR, DKVCTL_YES="1")
    result = subprocess.run(["/bin/bash", "-c", messages.splitlines()[-1]], env=variables, capture_output=True)
    equal(result.returncode, code, result.stderr)


@contextlib.contextmanager
def asking(node, prefix, text, *flags, answer=b"y\n"):
    """Runs the block while apply waits for the answer."""
    command = dkvctl.command([node], "apply", "--prune", *flags, "--prefix", prefix, folder({"f": text.encode()}) / "f")
    command.remove("--yes")
    keyboard, terminal = os.openpty()
    with subprocess.Popen(command, stdin=terminal, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True,
                          env=dkvctl.environment(node.cluster.token)) as process, open(keyboard, "wb", 0) as keys:
        process.messages = ""
        while "meanwhile" not in process.messages:
            line = process.stderr.readline()
            assert line, process.messages
            process.messages += line
        yield process
        keys.write(answer)
        process.messages += process.stderr.read()
        process.wait(PATIENCE_S)
    os.close(terminal)


def test_the_first_write_of_a_cluster_can_be_undone(node):
    result = ctl(node, "apply", "-", stdin="A=1\nB=2\n", says="--all")
    equal(values(node), {b"A": b"1", b"B": b"2"})
    undo(node, result.stderr)
    equal(values(node), {})


def test_diff_shows_values_only_on_request(node):
    apply(node, "d/", "A=secret1\nB=secret2\nC=same\n")
    before, diff = items(node), ["diff", "--prefix", "d/", "-"]
    changed = dict(stdin='A="secret3\x1b"\nC=same\nD=secret4\n', code=4)
    equal(ctl(node, *diff, "-o", "raw", **changed).stdout, "change\td/A\ncreate\td/D\n")
    for output in "table", "json":
        result = ctl(node, *diff, "--prune", "-o", output, **changed)
        assert "d/B" in result.stdout and "secret" not in result.stdout + result.stderr
    assert "secret1  secret3\\x1b" in ctl(node, *diff, "--values", **changed).stdout
    equal(list(map(json.loads, ctl(node, *diff, "--prune", "--values", "-ojson", **changed).stdout.splitlines())),
          [dict(action="change", key="d/A", old_value="secret1", value="secret3\x1b"),
           dict(action="delete", key="d/B", old_value="secret2"), dict(action="create", key="d/D", value="secret4")])
    equal(ctl(node, *diff, stdin="C=same").stdout, "")
    equal(items(node), before)


def test_the_changes_are_one_revision_and_none_are_none(node):
    apply(node, "one/", env(range(2500), "old"))
    text = env(range(2490), "old") + env(range(0, 2360, 20), "new")
    since = node.ask("GET", "/revision").json()["revision"]
    requests = apply(node, "one/", text, "--prune", "--debug").stderr
    assert "several" not in requests and "PUT" not in requests, requests
    changes = node.ask("GET", f"/history/?prefix=one/&since={since}&limit=1000").json()["changes"]
    equal((len(changes), len({change["revision"] for change in changes})), (128, 1))
    requests = apply(node, "one/", text, "--prune", "--yes=no", "--debug", says="Nothing differs").stderr
    assert "PUT" not in requests and "/txn" not in requests, requests
    # The page between these keys is not read.
    equal(apply(node, "one/", env([1, 2489], "old"), "--debug", says="Nothing differs").stderr.count("/kv/"), 2)
    ctl(node, "del", "--prefix", "one/")


def test_it_asks_and_writes_nothing_after_a_concurrent_change(node):
    apply(node, "race/", "A=1\nB=1\nSAME=1")
    apply(node, "race/", "A=2", "--yes=no", code=2, says="add --yes")
    for key, answer, code in ("SAME", b"n\n", 1), ("A", b"y\n", 4), ("B", b"y\n", 4), ("C", b"y\n", 4):
        with asking(node, "race/", "A=2\nC=2\nSAME=1", answer=answer) as process:
            node.put("race/" + key, "1")
            before = items(node)
        equal((process.returncode, items(node)), (code, before))
        assert code == 1 or f'"race/{key}"' in process.messages, process.messages
    with asking(node, "race/", "A=2\nSAME=1") as process:
        node.put("race/SAME", "theirs")
        before = values(node)
    equal((process.returncode, node.get("race/A")), (0, b"2"))
    undo(node, process.messages)
    equal(values(node), before)


def test_a_large_plan_deletes_last_and_can_be_finished(node):
    node.put("large/A", "removed")
    with asking(node, "large/", env(range(300), 1), "--replace-all") as process:
        assert "cluster.max_txn_ops" in process.messages
        node.put("large/K0200", "theirs")
    equal((process.returncode, node.get("large/A"), node.get("large/K0200")), (4, b"removed", b"theirs"))
    assert "128 of 301" in process.messages and "dkvctl revert" in process.messages, process.messages
    apply(node, "large/", env(range(300), 1), "--prune", says="128 unchanged")
    equal(list(values(node, "large/").values()), [b"1"] * 300)
    undo(node, process.messages)
    equal(len(values(node, "large/")), 300 - 128)


def test_an_undo_keeps_what_others_wrote_later(node):
    apply(node, "later/", "A=old\nB=old\nGONE=old\nBACK=old\nPASSWORD=old")
    messages = apply(node, "later/", "A=new\nB=new\nNEW=new\nPASSWORD=old", "--prune").stderr
    theirs = {b"later/" + name: b"theirs" for name in (b"B", b"BACK", b"PASSWORD", b"ADDED")}
    for key, value in theirs.items():
        node.put(key.decode(), value)
    undo(node, messages, code=4)
    equal(values(node, "later/"), theirs | {b"later/A": b"old", b"later/GONE": b"old"})


def test_an_undo_keeps_what_others_wrote_between_its_revisions(node):
    def write(text):
        return apply(node, "gaps/", text).stderr.split("--only ")[1].split()[0]

    start = write("OURS=old\nBOTH=old\nDELETED=old\nTHEIR_DELETE=old")
    first = write("OURS=new\nBOTH=new")
    write("BOTH=theirs\nTHEIRS=theirs")
    ctl(node, "del", "gaps/THEIR_DELETE")
    deleted = node.ask("DELETE", "/kv/?prefix=gaps/DELETED").json()["revision"]
    last, revert = write("LAST=new"), ["revert", "--revision", start, "--prefix", "gaps/", "--only"]
    for wrong in "", "x", start, f"{last},{first}", f"{last}-", f"{last},", "9" * 30:
        ctl(node, *revert, wrong, code=2)
    ctl(node, *revert, f"{first},{deleted}-{last}", code=4, says="left 1 key")
    equal(values(node, "gaps/"),
          {b"gaps/OURS": b"old", b"gaps/DELETED": b"old", b"gaps/BOTH": b"theirs", b"gaps/THEIRS": b"theirs"})


def test_the_undo_of_a_large_plan_leaves_out_a_write_between_its_transactions(node):
    assert "," not in apply(node, "busy/", env(range(300), 1)).stderr.splitlines()[-1]
    written, has_ended = [], threading.Event()

    def write():
        while not has_ended.is_set():
            written.append(f"busy/theirs/{len(written)}")
            node.put(written[-1], "1")

    with concurrent.futures.ThreadPoolExecutor() as pool:
        writer = pool.submit(write)
        try:
            messages = apply(node, "busy/", env(range(1000), 2)).stderr
        finally:
            has_ended.set()
        writer.result()
    undo(node, messages)
    equal(values(node, "busy/"), {key.encode(): b"1" for key in written + [f"busy/K{i:04}" for i in range(300)]})
    ctl(node, "del", "--prefix", "busy/")


def test_large_old_and_new_values_take_several_transactions(node):
    for number in range(17):
        node.put(f"big/{number}", b"o" * (2 << 20))
    apply(node, "big/", "A=1", "--prune", "--replace-all", says="several transactions")
    apply(node, "big/", env(range(3), "a" * 1000000), "--prune", "--replace-all", says="in 1 transaction")
    apply(node, "big/", env(range(3), "b" * 1500000), "--prune", says="several transactions")
    equal(list(values(node, "big/").values()), [b"b" * 1500000] * 3)
    ctl(node, "del", "--prefix", "big/")


def test_locks_and_leased_keys_stay(node):
    node.put("held/TTL", "1", "?ttl=1h")
    equal(node.ask("POST", "/lock/held/LOCK?ttl=1h", "me").status, 200)
    before = items(node, "held/")
    apply(node, "held/", "A=1\nLOCK=you", code=4, says='"held/LOCK" is a lock')
    apply(node, "held/", "TTL=1", "--prune", says="Left 2 keys")
    undo(node, apply(node, "held/", "A=1", "--prune", says="Left 2 keys").stderr)
    ctl(node, "import", "--prefix", "held/", "-", stdin="A=1\nTTL=2", code=4, says="line 2: the cluster has")
    equal(items(node, "held/"), before)
    apply(node, "held/", "TTL=1", "--leased", says="Applied 1")
    assert "lease" not in items(node)[b"held/TTL"]


def test_a_copy_leaves_out_locks_and_leased_keys(node):
    node.put("source/A", "1")
    node.put("source/TTL", "1", "?ttl=1h")
    equal(node.ask("POST", "/lock/source/LOCK?ttl=1h", "me").status, 200)
    directory = folder({}) / "out"
    for flags in [], ["--format=env"], ["--format=json"], ["--dir", directory]:
        assert "TTL" not in ctl(node, "export", *flags, "source/", says="Left out 2 keys").stdout
    equal([path.name for path in directory.glob("[A-Z]*")], ["A"])
    ctl(node, "export", "source/TTL", code=3, says="--leased")
    exported = ctl(node, "export", "--leased", "source/").stdout
    for command in "import", "apply":
        ctl(node, command, "--prefix", command + "/", "-", stdin=exported, says="Left out 1 key")
        equal(len(values(node, command + "/")), 2)
        ctl(node, command, "--leased", "--prefix", command + "/", "-", stdin=exported)
        equal(len(values(node, command + "/")), 3)


def test_any_copy_has_leased_keys_only_on_request(node):
    rng = random.Random(int(os.environ.get("TEST_SEED", "1")))
    for number in range(40 if os.environ.get("TEST_FULL") else 4):
        source, kinds = f"mixed/{number}/", {f"K{i}": rng.choice(["plain", "ttl", "lock"]) for i in range(6)}
        for name, kind in (kinds | {"A": "plain"}).items():
            method, route = ("POST", "/lock/") if kind == "lock" else ("PUT", "/kv/")
            assert node.ask(method, route + source + name + "?ttl=1h" * (kind != "plain"), name).status < 300
        texts = [ctl(node, *command.split(), source).stdout for command in ("export --leased", "list --values -ojson")]
        for way, text in enumerate([*texts, node.ask("GET", "/kv/?prefix=" + source).body.decode()]):
            target, flags = f"copy{number}.{way}/", rng.choice([[], ["--leased"]])
            timed = [name for name, kind in kinds.items() if kind == "ttl" and way == 0]
            leased = [name for name, kind in kinds.items() if kind != "plain" and name not in timed]
            ctl(node, rng.choice(["import", "apply"]), *flags, "--prefix", target, "-",
                stdin=text, says=f"Left out {len(leased)} key" if leased and not flags else "")
            equal({key.decode(): "lease" in item for key, item in items(node, target).items()},
                  {target + source + name: name in timed for name in ["A", *kinds] if flags or name not in leased})
    ctl(node, "del", "--prefix", "mixed/")


def test_a_list_that_its_limit_has_cut_is_not_imported(node):
    apply(node, "cut/", "A=1\nB=1\nC=1")
    for limit, code, says in (2, 1, "one page"), (3, 0, "Imported 3"):
        listed = ctl(node, "list", "--values", "-ojson", f"--limit={limit}", "cut/").stdout
        equal(len(json.loads(listed)), limit)
        ctl(node, "import", "--prefix", "uncut/", "-", stdin=listed, code=code, says=says)
        equal(len(values(node, "uncut/")), 0 if code else 3)


def test_bad_input_writes_nothing(node):
    node.put("bad/A", "1")
    before = items(node)
    for text in "", "\n", "# only a comment\n", "{}", "[]", "null", "key,value\n", "<html>404</html>", 'B=1\nC="open':
        apply(node, "bad/", text, "--prune", code=1, says="Nothing was written")
    apply(node, "bad/", '{"": "", "db": {"": ""}}', "--prune", code=1, says="no keys")
    apply(node, "bad", "B=1", "--prune", code=2, says="ends with /")
    ctl(node, "apply", "--prune", "-", stdin="B=1", code=2, says="ends with /")
    for count in 0, 2, 200:
        apply(node, "bad/", env(range(count), 1) + "Z=" + "z" * (3 << 20), code=9, says='"bad/Z"')
    equal(items(node), before)


def test_a_wrong_file_prunes_nothing(node):
    apply(node, "fetched/", "A=1\nB=1")
    base = folder({"base.env": b"A=2"}) / "base.env"
    for name, text in ("env", "404: Not Found"), ("json", '{"detail":"Not Found"}'), ("csv", "key,value\nother,1"):
        apply(node, "fetched/", text, "--prune", "--max-deletes=9", "--format", name, code=1, says="--replace-all")
    apply(node, "fetched/", '{"message":"Forbidden"}', "--prune", base, code=1, says="no key of standard input")
    equal(values(node, "fetched/"), {b"fetched/A": b"1", b"fetched/B": b"1"})
    apply(node, "fetched/", '{"message":"401"}', "--prune", folder({"f": b"A=2\nB=1"}) / "f", code=1,
          says="no key of standard input")
    apply(node, "fetched/", "C=1", "--prune", folder({"f": b"A=1\nB=1"}) / "f", says="0 to delete")
    apply(node, "fetched/", "B=1\nC=1", "--prune", base, says="0 to delete")
    apply(node, "fetched/", "A=3", "--prune", base, says="2 to delete")
    apply(node, "fetched/", "Z=1", "--prune", "--replace-all", says="1 to delete")


def apply_files(node, prefix, files, *flags, **options):
    root = folder({name: text.encode() for name, text in files.items()})
    inputs = dict.fromkeys(root / name.split("/")[0] for name in files)
    return ctl(node, "apply", "--prune", "--prefix", prefix, *flags, *inputs, **options)


def test_prune_takes_new_files_and_renames(node):
    base, changed = {"base.env": "HOST=a\nWORKERS=4"}, {"base.env": "HOST=a\nWORKERS=8"}
    for number, (before, after) in enumerate([
            (base, changed | {"mail.env": "NEW=1"}), (base, changed | {"mail.properties": "NEW=1"}),
            (base, changed | {"mail.csv": "key,value\nNEW,1"}), (base, changed | {"files/NEW": "1"}),
            (base | {"prod.env": "OLD=1"}, base | {"prod.env": "NEW=2"}),
            (base | {"prod.json": '{"OLD": true}'}, changed | {"prod.json": '{"NEW": true}'}),
            (base | {"prod.json": '{"OLD": "Sale"}'}, base | {"prod.json": '{"NEW": "Sale", "MORE": 1}'}),
            ({"a.json": '{"A": "x", "B": "y", "C": "z"}'}, {"a.json": '{"NEW": "x", "D": "y", "E": "other"}'}),
            ({"base.env": "HOST=a\nGONE=1", "prod.json": '{"OLD": "Sale"}'}, base | {"prod.json": '{"NEW": "Sale"}'}),
            ({"a.json": '{"OLD": 7, "B": true}'}, {"a.json": '{"NEW": 7, "C": true, "MORE": "x"}'}),
            ({"a.env": "OLD=7\nB=8080\nC=30"}, {"a.env": "NEW=7\nD=8080\nE=60"}),
            ({"base": '{"OLD": "x"}', "prod": '{"OLD": "y"}'}, {"base": '{"NEW": "x"}', "prod": '{"NEW": "y"}'}),
            ({"nginx/OLD": "server {}", "nginx/B": "gzip on;"}, {"nginx/NEW": "server {}"}),
            ({"nginx/OLD": "server {}", "nginx/B": "gzip on;"}, {"nginx/NEW": "server {}", "nginx/C": "gzip off;"}),
            ({"nginx/OLD": "server {}"}, {"nginx/NEW": "server {}", "nginx/MORE": "gzip on;"})]):
        prefix = f"commit{number}/"
        apply_files(node, prefix, before)
        apply_files(node, prefix, after, says="Applied")
        assert node.get(prefix + "NEW") and prefix.encode() + b"OLD" not in values(node, prefix)
    apply(node, "piped/", "OLD=1", "--prune")
    apply(node, "piped/", "NEW=1", "--prune", says="1 to delete")


def test_an_error_of_a_gateway_replaces_nothing(node):
    base = {"base.env": "HOST=a\nWORKERS=4"}
    overrides = {"HOST": "b", "DEBUG": False, "LOG": "error", "DELAY": 502, "BANNER": "Bad Gateway", "X": "x", "Y": "y"}
    errors = [('{"message": "Bad Gateway"}', []), ('{"status": "error", "text": "no upstream"}', []),
              ('{"ok": false, "status": 502, "text": "no upstream"}', []), ('{"error": "Bad Gateway"}', []),
              ('{"code": 502, "message": "down"}', ["--format=json"]), ("<html><h1>502 Bad Gateway</h1></html>", []),
              ("502: Bad Gateway", ["--format=env"]), ("upstream connect error", ["--format=properties"])]
    apply_files(node, "gateway/", base | {"prod.json": json.dumps(overrides)})
    before = items(node)
    for text, flags in errors:
        for others in {}, {"good": '{"HOST": "a"}'} if "--format=json" in flags else base:
            apply_files(node, "gateway/", others | {"prod": text}, *flags, code=1)
            for stream in "-", "/dev/stdin":
                apply_files(node, "gateway/", others, *flags, stream, stdin=text, code=1)
    apply_files(node, "gateway/", base | {"prod.properties": "Error: Forbidden"}, code=1, says="a server's error")
    apply_files(node, "gateway/", {"a.env": "TEXT=x", "files/b": "1"}, code=1, says="another prefix")
    equal(items(node), before)
    # The only deleted value reappears in the error, by chance.
    for number, value in enumerate([False, "error", 502, ""]):
        apply_files(node, f"chance{number}/", base | {"prod.json": json.dumps({"ONLY": value})})
        apply_files(node, f"chance{number}/", base | {"prod.json": json.dumps({"status": value, "text": "down"})},
                    code=1, says="a server's error")
    apply_files(node, "flags/", {"a.json": '{"A": false, "B": false}'})
    apply_files(node, "flags/", {"a.json": '{"success": false}'}, code=1, says="a server's error")
    twice = dict.fromkeys(["a.json", "b.json"], '{"message": "down"}')
    apply_files(node, "gateway/", base | twice, code=1, says="a server's error")


def test_a_refused_commit_can_be_applied_in_two(node):
    for number, (before, after) in enumerate([
            ({"a.env": "A=1"}, {"a.env": "A=2", "new.json": '{"NEW": "x"}'}),
            ({"nginx/all": "a {}\nb {}"}, {"nginx/a": "a {}", "nginx/b": "b {}"})]):
        prefix = f"halves{number}/"
        apply_files(node, prefix, before)
        apply_files(node, prefix, after, code=1, says="first apply only the new keys")
        apply_files(node, prefix, after | before, says="0 to change, 0 to delete")
        apply_files(node, prefix, after, says="Applied 1")


def test_an_export_with_its_prefix_prunes_nothing(node):
    node.put("doubled/A", "1")
    exported = ctl(node, "export", "doubled/").stdout
    for command in "import", "apply":
        ctl(node, command, "--prefix", "doubled/", "-", stdin=exported, code=2, says='"doubled/doubled/A"')
    for text in exported + '{"key": "B", "value": "2"}\n', '{"doubled": {"A": "2"}, "B": "3"}':
        apply(node, "doubled/", text, "--prune", code=1, says='--prune would delete "doubled/A"')
    equal(values(node, "doubled/"), {b"doubled/A": b"1"})


def test_prune_takes_the_whole_keys_of_an_export(node):
    apply(node, "whole/", records([(b"A", b"\xff"), (b"B", b"1"), (b"secrets/db", b"exported")]))
    exported = ctl(node, "export", "whole/").stdout
    for name in "A", "stray", "secrets/db":
        node.put("whole/" + name, "later")
    apply(node, "whole/", exported, "--prune", "--exclude", "whole/secrets/", code=2, says="matches no key")
    apply(node, "whole/", exported, "--prune", "--exclude", "secrets/", says="1 to change, 1 to delete")
    equal(values(node, "whole/"), {b"whole/A": b"\xff", b"whole/B": b"1", b"whole/secrets/db": b"later"})
    apply(node, "whole/", "key,value\nwhole/x,1\nwhole/y,2\nB,1\nwhole/z,3", "--prune")
    equal(list(values(node, "whole/")), [b"whole/B", b"whole/whole/x", b"whole/whole/y", b"whole/whole/z"])


def test_a_nightly_refresh_keeps_its_lock(node):
    def run_locked(script):
        variables = dkvctl.environment(node.cluster.token) | dict(
            PATH=f"{BUILDDIR}:{os.environ['PATH']}", DKVCTL_YES="1", DKVCTL_ENDPOINTS=node.url)
        result = subprocess.run(["dkvctl", "lock", "staging/job", "--", "sh", "-ec", script], env=variables,
                                capture_output=True, text=True)
        equal(result.returncode, 0, result.stderr)
        return result.stdout.strip()

    apply(node, "live/", "A=1\nB=1")
    equal(node.ask("POST", "/lock/live/job?ttl=1h", "theirs").status, 200)
    copy = "dkvctl export --format json {0} live/ | dkvctl {1} {0} --prefix staging/ -"
    start = json.loads(run_locked(copy.format("", "apply --prune") + " >&2; dkvctl put -ojson other 1"))["revision"]
    saved = folder({"saved": ctl(node, "export", "staging/").stdout.encode()}) / "saved"
    node.put("staging/session", "1", "?ttl=1h")
    copies = [copy.format(flag, command) for flag in ("", "--leased") for command in ("apply --prune", "import")]
    for script in (*copies, f"dkvctl apply --prune --prefix staging/ - <{saved}",
                   f"dkvctl revert --prefix staging/ --revision {start}"):
        node.put("staging/A", "tested")
        for _ in "a night after tests", "a night without":
            run_locked(script)
            equal(values(node, "staging/"), {b"staging/" + name: b"1" for name in (b"A", b"B", b"session")})


def test_settings_may_begin_with_the_name_of_their_prefix(node):
    node.put("shop/old", "1")
    for value in "ab":
        apply(node, "shop/", '{"shop": {"db": "%s"}}' % value, "--prune", "--replace-all", says="Applied")
        equal(values(node, "shop/"), {b"shop/shop/db": value.encode()})


def test_a_prefix_without_its_slash_is_refused_for_settings(node):
    for command, code in (["import", "--dry-run"], 0), (["diff"], 4):
        for text in "A=1", '{"A": "1"}':
            ctl(node, *command, "--prefix", "shop", "-", stdin=text, code=2, says='named like "shopA"')
        assert "warning" not in ctl(node, *command, "--prefix", "shop", "-", stdin="key,value\na,1", code=code).stderr


def test_only_the_changed_keys_need_the_permission_to_write(node):
    def token(name, *rules):
        return new_token(node, name, rules)

    node.put("acl/Z", "kept")
    reads, many = ("allow read acl/", "allow list acl/"), env(range(200), 1)
    reader, writer = token("r", *reads), token("w", *reads, "allow write acl/", "deny write acl/Z")
    ctl(node, "diff", "-", stdin="key,value\nacl/A,1\nacl/B,1", token=reader, code=4)
    apply(node, "acl/", "A=1", token=reader, code=8, says="write")
    apply(node, "acl/", "A=1", token=token("n", "allow read acl/", "allow write acl/"), code=8, says="list")
    apply(node, "acl/", "Z=1", token=token("h", *reads, "allow write acl/", "deny read acl/Z"), code=8, says="read")
    for others in "A=1\n", many:
        apply(node, "acl/", others + "Z=2", token=writer, code=8, says='"acl/Z"')
        apply(node, "acl/", others, "--prune", "--replace-all", token=writer, code=8, says='"acl/Z"')
    equal(values(node, "acl/"), {b"acl/Z": b"kept"})
    apply(node, "acl/", many + "Z=kept", "--prune", token=writer, says="Applied 200")


def test_each_file_of_a_directory_is_a_key(node):
    exact = b"\xef\xbb\xbfa: 1\r\n\0\xff"
    root = folder({"a b.yaml": exact, "sub/empty": b"", ".git/config": b"1", "sub/.swp": b"1", "..data/x": b"x"})
    (root / "x").symlink_to("..data/x")
    (root / "same").symlink_to(root / "sub")
    command = ["apply", "--prefix", "dir/", "--prune", root]
    ctl(node, *command)
    outside = Path(f"{root}2")
    outside.write_text("1")
    bad = root / "sub/bad"
    for make, says in ((lambda: bad.symlink_to(outside), "leaves the directory"),
                       (lambda: bad.symlink_to(".."), "loop"),
                       (lambda: bad.symlink_to("absent"), "no target"), (lambda: os.mkfifo(bad), "pipe"),
                       (lambda: bad.write_bytes(bytes(9 << 20)), "8 MiB")):
        make()
        assert "/bad" in ctl(node, *command, code=1, says=says).stderr
        bad.unlink()
    ctl(node, *command[:-1], folder({"a\n": b""}), code=1, says="control character")
    ctl(node, *command[:-1], folder({".keep": b""}), code=1, says="no keys")
    ctl(node, *command, "--format", "env", code=2, says="exact bytes")
    equal(values(node, "dir/"), {b"dir/a b.yaml": exact, b"dir/sub/empty": b"", b"dir/same/empty": b"", b"dir/x": b"x"})


def test_an_input_may_have_no_overrides_but_may_not_be_empty(node):
    root = folder({"base": b"A=1\nB=1", "comment": b"# none {\n", "object": b"{}", "slashes": b"// none\n",
                   "kept/.gitkeep": b"", "empty": b"", "blank": b"\xef\xbb\xbf \n", "array": b"[]",
                   "header": b"key,value\n", "open": b'A="', "clone/.git/HEAD": b"1"})
    command = ["apply", "--prune", "--prefix", "layers/"]
    for name in "empty", "blank", "array", "header", "open", "clone", "absent":
        assert name in ctl(node, *command, root / "base", root / name, code=1, says="Nothing was written").stderr
    ctl(node, *command, root / "comment", root / "object", code=1, says="the input has no keys")
    ctl(node, *command, "-", "-", stdin="A=1", code=2, says="only once")
    ctl(node, *command, root / "base", "-", stdin="A: 2", code=1, says="applies to all files")
    equal(values(node, "layers/"), {})
    inputs = [root / name for name in ("comment", "base", "object", "slashes", "kept")]
    assert "warning" not in ctl(node, *command, *inputs, "-", stdin="B=2").stderr
    equal(values(node, "layers/"), {b"layers/A": b"1", b"layers/B": b"2"})
    ctl(node, *command, "--format", "env", root / "base", folder({"B": b"2"}), says="Nothing differs")


def test_too_many_deletes_write_nothing(node):
    apply(node, "max/", "A=1\nB=1\nC=1\nkept=1")
    node.put("max/leased", "1", "?ttl=1h")
    before, flags = items(node), ["--prune", "--exclude", "kept", "--max-deletes"]
    apply(node, "max/", "A=2", *flags, "1", code=9, says="give --max-deletes 2")
    ctl(node, "diff", "--prefix", "max/", *flags, "0", "-", stdin="A=2", code=9, says="2 to delete")
    equal(items(node), before)
    apply(node, "max/", "A=2", *flags, "2", says="Applied 3 changes")


WRONG_FORMS = "secrets", "/secrets/", "./secrets/", "secrets/*", "{}secrets/", "{}secrets/db"


def test_an_exclusion_that_matches_no_key_allows_no_overwrite_and_no_delete(node):
    start = apply(node, "typo/", '{"A": "1", "secrets": {"db": "old"}}').stderr.split("--only ")[1].split()[0]
    last = apply(node, "typo/", '{"secrets": {"db": "new"}}').stderr.split("--only ")[1].split()[0]
    before, copy = items(node), '{"A": "1", "secrets": {"db": "copied"}}'
    for name in *(form.format("typo/") for form in WRONG_FORMS), "secret/", "Secrets/", "secrets/bd", "vault/":
        flags, refusal = ["--prefix", "typo/", "--exclude", name], dict(code=2, says="write --exclude-optional")
        ctl(node, "apply", *flags, "-", stdin=copy, **refusal)
        ctl(node, "apply", *flags, "--prune", "--replace-all", "-", stdin="A=1", **refusal)
        equal(ctl(node, "diff", *flags, "--values", "-", stdin=copy, **refusal).stdout, "")
        for choice in [], ["--only", last], ["--by", "root"]:
            ctl(node, "revert", "--revision", start, *choice, *flags, **refusal)
    for name in "secrets/", "./secrets/", "typo/secrets/", "rets/":
        apply(node, "typo/secrets/", "A=1", "--prune", "--replace-all", "--exclude", name, code=2, says="no key")
    apply(node, "typo/", "A=2", "--exclude", "secrets/", "--exclude-optional", "a/", "--exclude", "b/", code=2,
          says="--exclude b/ matches no key")
    apply(node, "typo/", "A=1", "--prune", "--exclude", "A", code=1, says="no keys but those of --exclude")
    for flag in "--exclude", "--exclude-optional":
        ctl(node, "revert", "--revision", "1", flag, "a", "typo/", code=2, says="needs --prefix")
    equal(items(node), before)
    node.put("typo/secrets", "1")
    apply(node, "typo/", "A=1", "--prune", "--exclude", "secrets", says="1 to delete")


def test_a_misspelled_exclusion_lets_no_revert_bring_a_password_back(node):
    apply(node, "gone/", '{"host": "1", "secrets": {"db": "leaked"}}')
    start = str(node.ask("GET", "/revision").json()["revision"])
    ctl(node, "del", "--prefix", "gone/")
    ctl(node, "revert", "--revision", start, "--prefix", "gone/", "--exclude", "secret/", code=2, says="matches no key")
    equal(values(node, "gone/"), {})
    ctl(node, "revert", "--revision", start, "--prefix", "gone/", "--exclude", "secrets/")
    equal(values(node, "gone/"), {b"gone/host": b"1"})


def test_an_exclusion_in_the_wrong_form_lets_no_password_be_copied(node):
    for form in WRONG_FORMS:
        apply(node, "fresh/", '{"A": "1", "secrets": {"db": "1"}}', "--exclude", form.format("fresh/"), code=2,
              says="matches no key")
    equal(values(node, "fresh/"), {})
    apply(node, "fresh/", '{"A": "1", "db": {"port": "1"}}', "--exclude", "secrets/", "--exclude", "d",
          says="2 to create")


def test_an_exclusion_matches_keys_that_the_comparison_does_not_read(node):
    apply(node, "far/", '{"db": {"host": "1", "port": "1"}, "secrets": {"db": "1"}, "token": "1", "z": "1"}')
    start = str(node.ask("GET", "/revision").json()["revision"])
    flags = ["--exclude", "secrets/", "--exclude", "token"]
    apply(node, "far/", '{"db": {"host": "2"}}', *flags, says="Applied 1")
    ctl(node, "apply", "--exclude=far/secrets/", "--exclude=far/token", "-", stdin="key,value\nfar/db/port,2")
    apply(node, "far/", '{"db": {"host": "3"}}', "--exclude", "tok", code=2, says="matches no key")
    ctl(node, "revert", "--revision", start, "--by", "root", "--prefix", "far/", *flags, says="Reverted 2")
    token = new_token(node, "far", [f"allow {right} far/" for right in ("read", "list", "write")])
    ctl(node, "apply", "--exclude=secrets/", "-", stdin="key,value\nfar/secrets/db,2", token=token, code=2,
        says="matches no key")


def test_an_optional_exclusion_may_be_empty_and_protects_later_keys(node):
    flags = ["--prune", "--exclude-optional", "secrets/"]
    apply(node, "early/", '{"db": {"host": "1", "port": "1"}}', *flags)
    before = values(node, "early/")
    undo(node, apply(node, "early/", '{"db": {"host": "2"}}', *flags, says="1 to change, 1 to delete").stderr)
    # This name matches only the input.
    undo(node, apply(node, "early/", '{"db": {"host": "2"}, "local": "1"}', "--exclude", "local").stderr)
    equal(values(node, "early/"), before)
    start = str(node.ask("GET", "/revision").json()["revision"])
    node.put("early/secrets/db", "1")
    apply(node, "early/", '{"db": {"host": "2"}, "secrets": {"db": "2"}}', *flags, says="1 to change, 1 to delete")
    ctl(node, "revert", "--revision", start, "--prefix", "early/", *flags[1:])
    equal(values(node, "early/"), before | {b"early/secrets/db": b"1"})


def test_exclusions_are_whole_keys_without_a_prefix(node):
    flags, text = ["--exclude", "w/a", "--exclude", "w/ab/", "--exclude", "other"], "key,value\nw/aa,1\nw/ac,1\nw/a,1"
    result = ctl(node, "apply", *flags, "-", stdin=text, says="2 to create")
    for key in "w/a", "w/ab/c":
        node.put(key, "later")
    undo(node, result.stderr)
    equal(values(node, "w/"), {b"w/a": b"later", b"w/ab/c": b"later"})
    ctl(node, "revert", "--revision", "1", "--by", "root", "--prefix", "w/", "--exclude", "ab/")
    equal(values(node, "w/"), {b"w/ab/c": b"later"})


def test_a_token_may_be_denied_the_excluded_folder(node):
    rights = "read", "write", "list"
    allowed = [f"allow {right} deny/" for right in rights]
    old = dict.fromkeys([b"", b"\0", b"A", b"s", b"s.", b"s0", b"t/u", b"\xff"], b"old")
    apply(node, "de", records((b"ny/" + name, value) for name, value in old.items()))
    for denied, count in (rights, 1), (["read"], 200):
        token = new_token(node, "ci", allowed + [f"deny {right} deny/s/" for right in denied])
        node.put("deny/s/password", "1")
        text = "s=old\nt/u=new\ns/password=placeholder\n" + env(range(count), 1)
        apply(node, "deny/", text, "--prune", "--exclude", "t/", token=token, code=8)
        result = apply(node, "deny/", text, "--prune", "--exclude", "s/", token=token,
                       says=f"{count} to create, 1 to change, 6 to delete, 1 unchanged")
        equal(node.get("deny/s/password"), b"1")
        node.put("deny/s/password", "2")
        undo(node, result.stderr, token)
        equal(values(node, "deny/"), {b"deny/" + name: value for name, value in (old | {b"s/password": b"2"}).items()})
    ctl(node, "diff", "--prefix", "deny/", "--exclude", "s/", "-", stdin="A=old\nt/u=old", token=token,
        says="Nothing differs in 2 keys")


def test_prune_spares_what_the_input_names_without_a_value(node):
    spared = [".htpasswd", "sub/.ssh/key", ".gitignore", "BARE", "above", "private/x"]
    for name in [*spared, ".other", "COMMENTED"]:
        node.put("named/" + name, "1")
    root = folder(dict.fromkeys(["a", ".htpasswd", "sub/.ssh/id", ".gitignore", ".git/HEAD", "..data/a"], b"2"))
    (root / "private").symlink_to(WORK)
    files = folder({"env": b"B=2\nBARE\n# COMMENTED=1\n", "sorted": b'2,"above"\nvalue,key\n2,z\n'})
    messages = ctl(node, "apply", "--prune", "--replace-all", "--prefix", "named/", "--exclude", "private/", root,
                   files / "env", files / "sorted", says="leaves 5 keys").stderr
    equal([line.split('"')[1] for line in messages.splitlines() if "skipped" in line], [".htpasswd", "sub/.ssh/"])
    equal(set(values(node, "named/")), {f"named/{name}".encode() for name in [*spared, "a", "B", "z"]})


def test_the_name_of_a_file_tells_properties_and_yaml(node):
    root = folder({"a.properties": b"url=a\\:b#c\n", "b.json": b'{"b": "1"}', "empty.properties": b"! none",
                   "error.properties": b"404: Not Found", "flat.toml": b'c = "2"\n', "yaml/app.yaml": b"a: 1\n",
                   "list.toml": b"a = [\n  1,\n]\n"})
    command = ["apply", "--prune", "--prefix", "java/"]
    ctl(node, *command, *(root / name for name in ("a.properties", "b.json", "empty.properties")))
    ctl(node, "import", "--prefix", "java/", "--format", "properties", "-", stdin="d \\u00e9")
    ctl(node, *command, root / "error.properties", code=1, says="a server's error")
    for name in "yaml/app.yaml", "list.toml", "flat.toml":
        assert "--format" not in ctl(node, *command, root / name, code=1, says="put it into a directory").stderr
    equal(values(node, "java/"), {b"java/url": b"a:b#c", b"java/b": b"1", b"java/d": "é".encode()})


def test_a_later_input_may_not_override_a_name_that_was_expanded(node):
    root = folder({"base.env": b"HOST=a\nURL=//$HOST\n", "port.env": b"PORT=1\nURL=:$PORT\n", "host.env": b"HOST=b\n",
                   "host.json": b'{"HOST": "b"}', "files/HOST": b"b", "use.env": b"NAME=$HOST\n"})
    command = ["apply", "--prefix", "refer/"]
    for name in "host.env", "host.json", "files":
        errors = ctl(node, *command, root / "base.env", root / "port.env", root / name, code=1, says="overrides").stderr
        assert "base.env refers to" in errors and "HOST" in errors, errors
    ctl(node, *command, root / "base.env", root / "use.env", code=1, says="no earlier line")
    equal(values(node, "refer/"), {})
    ctl(node, *command, root / "host.env", root / "base.env", root / "port.env")
    equal(values(node, "refer/"), {b"refer/HOST": b"a", b"refer/PORT": b"1", b"refer/URL": b":1"})


def random_input(rng):
    """Returns the pairs, of which the last of a key wins, and their file or directory."""
    kind = rng.choice(["records", "records", "env", "json", "directory"])
    letters = [b"a", b"B", b"_"] + ([b"/", b"\0", b"\xff", b"\n", "é".encode()] if kind == "records" else [])
    texts = [b"", b"1", b"two"] + ([b"\0\xfe\r\n", rng.randbytes(700)] if kind in ("records", "directory") else [])
    pairs = [(b"k" + b"".join(rng.choices(letters, k=rng.randrange(6))), rng.choice(texts))
             for _ in range(rng.choice([1, 5, 60, 400]))]
    if kind == "directory":
        return pairs, folder({key.decode(): value for key, value in pairs})
    if kind == "env":
        return pairs, folder({"f": b"".join(b"%s=%s\n" % pair for pair in pairs)}) / "f"
    text = records(pairs) if kind == "records" else json.dumps({key.decode(): value.decode() for key, value in pairs})
    return pairs, folder({"f": text.encode()}) / "f"


def random_exclusions(rng, names):
    """Returns some of the names, and some of their folders."""
    texts = sorted(name for name in names if name and name.isascii() and b"\0" not in name)
    picked = rng.sample(texts, min(len(texts) // 2, rng.randrange(4)))
    return [name[:name.find(b"/") + 1] or name for name in picked]


def check_random_apply(node, rng):
    prefix = rng.choice(["p/", "p/ka/", "-it's $p/"])
    for neighbor in prefix[:-1], prefix[:-1] + ".", prefix[:-1] + "0":
        node.put(neighbor, str(rng.random()))
    inputs = [random_input(rng) for _ in range(rng.randint(1, 3))] + [([(b"last", b"1")], "-")]
    before, start = items(node), prefix.encode()
    given = {start + key: value for pairs, _ in inputs for key, value in pairs}
    names = random_exclusions(rng, {key[len(start):] for key in [*given, *before] if key.startswith(start)} - {b"last"})

    def is_managed(key):
        return key.startswith(start) and not any(
            key.startswith(start + name) if name.endswith(b"/") else key == start + name for name in names)

    operands = ["--prune", "--prefix=" + prefix, *("--exclude=" + name.decode() for name in names),
                *(path for _, path in inputs)]
    existing = {key[len(start):] for key in before if is_managed(key)}
    own_keys = [{key for key, _ in pairs if is_managed(start + key)} for pairs, _ in inputs]
    deletes = any(start + key not in given and "lease" not in before[start + key] for key in existing)
    changes = any(field(before[start + key], "value") != given[start + key] for key in existing if start + key in given)
    is_suspect = (deletes or changes) and any(keys and not keys & existing for keys in own_keys)
    # With a delete, the run may be a rename, because the values are few.
    if changes and not deletes and b"last" not in existing:
        ctl(node, "apply", *operands, stdin="last=1", code=1, says="--replace-all")
    if deletes or changes:
        ctl(node, "apply", *operands, "--replace-all", "--exclude=absent", stdin="last=1", code=2, says="no key")
        equal(items(node), before)
    result = ctl(node, "apply", *operands, *["--replace-all"] * is_suspect, "-ojson", stdin="last=1")
    equal(ctl(node, "diff", *operands, stdin="last=1").stdout, "")
    assert all(is_managed(field(json.loads(row), "key")) for row in result.stdout.split("\n")[:-1]), result.stdout
    after, wanted = items(node), {key: value for key, value in given.items() if is_managed(key)}
    equal({key: field(item, "value") for key, item in after.items() if is_managed(key)}, wanted)
    for key in before.keys() | after.keys():
        if not is_managed(key) or key in before and field(before[key], "value") == wanted.get(key):
            equal(after.get(key), before.get(key))
    old = {key: field(item, "value") for key, item in before.items()}
    if after != before:
        later = {start + name: rng.randbytes(4) for name in names}
        written = {key for key in before.keys() | after.keys() if before.get(key) != after.get(key)}
        later |= {key: rng.randbytes(4) for key in [start + b"theirs", *rng.sample(sorted(written), rng.randrange(2))]}
        ctl(node, "import", "-", stdin=records(later.items()))
        undo(node, result.stderr, code=4 if written & later.keys() else 0)
        old |= later
        equal(values(node), old)
    # The next round begins with these keys beside the older ones.
    ctl(node, "apply", *operands[1:], stdin="last=1")
    equal(values(node), old | wanted)


def test_any_inputs_are_applied_exactly_and_can_be_undone(node):
    rng = random.Random(int(os.environ.get("TEST_SEED", "1")))
    for _ in range(200 if os.environ.get("TEST_FULL") else 12):
        check_random_apply(node, rng)


def test_advice_on_a_flag_says_that_it_applies_to_all_files(node) -> None:
    files = folder({"good.env": b"A=1", "latin.env": b"A=\xe4", "--format.json": b'{"--format": "a", "--format": "b"}'})
    for name, is_advised in ("latin.env", True), ("--format.json", False):
        errors = ctl(node, "diff", "--prefix=advice/", files / "good.env", files / name, code=1, says=name).stderr
        equal("applies to all files" in errors, is_advised, errors)


def test_the_limit_of_the_cluster_decides(_):
    with Cluster(1, conf="[cluster]\nmax_txn_ops = 1000") as cluster:
        apply(cluster.leader(), "a/", env(range(1000), 1), says="in 1 transaction")
        apply(cluster.leader(), "a/", env(range(1001), 2), says="several transactions")


def test_no_undo_is_offered_that_the_history_cannot_hold(_):
    rng = random.Random(1)
    for disk_size in "1MiB", "0B":
        with Cluster(1, conf=f"[history]\nmax_size = 64KiB\ndisk_size = {disk_size}") as cluster:
            node = cluster.leader()
            apply(node, "a/", records((b"%d" % number, rng.randbytes(20000)) for number in range(60)))
            undo(node, apply(node, "a/", "key,value\n1,small").stderr)
            messages = apply(node, "a/", "A=1", "--prune", "--replace-all", says="too large to undo").stderr
            assert "Applied 61" in messages and "dkvctl revert" not in messages, messages


def main():
    tap = Tap()
    with Cluster(1, tokens=True) as cluster:
        for test in tests_of(globals()):
            tap.run(test, cluster.leader())
    tap.finish()


main()
