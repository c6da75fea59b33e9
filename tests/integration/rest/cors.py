"""The pages of http.allowed_origins can read every answer, and no others can."""
import copy
import pathlib
import re

from nodes import BUILDDIR, Cluster, Tap, equal, free_port, tests_of

PAGE = "https://app.example"
PREFLIGHT = {"Access-Control-Request-Method": "PUT", "Access-Control-Request-Headers": "authorization,if-match"}


def cors_of(answer):
    return {name.removeprefix("Access-Control-"): value for name, value in answer.headers.items()
            if name.startswith("Access-Control-")}


def check(node, status, method, path, body=None, headers=(), **options):
    preflight = node.ask("OPTIONS", path, None, {"Origin": PAGE, **PREFLIGHT}, token=None)
    equal((preflight.status, cors_of(preflight)["Allow-Headers"]), (204, "authorization,if-match"))
    assert method in cors_of(preflight)["Allow-Methods"].split(", ")
    answer = node.ask_settled(method, path, body, {"Origin": PAGE, **dict(headers)}, **options)
    equal(answer.status, status, path)
    for each in preflight, answer:
        equal(each.headers.get_all("Access-Control-Allow-Origin"), [PAGE], path)
        equal(cors_of(each)["Allow-Credentials"], "true")
        assert "Origin" in each.headers.get_all("Vary")
    for origin in "http://app.example", PAGE + ":8443", PAGE + ".org", "null":
        equal(cors_of(node.ask("OPTIONS", path, None, {"Origin": origin, **PREFLIGHT})), {})
        equal(cors_of(node.ask(method, path, body, {"Origin": origin, **dict(headers)}, **options)), {})
    return answer


def test_answers_errors_and_streams():
    with Cluster(1, conf=f"[http]\nallowed_origins = https://other.example, {PAGE}", tokens=True) as cluster:
        node = cluster.nodes[0]
        check(node, 201, "PUT", "/kv/a", "x" * 5000)
        equal(check(node, 200, "GET", "/kv/a").body, b"x" * 5000)
        check(node, 404, "DELETE", "/kv/b")
        check(node, 401, "PUT", "/kv/a", "x", token=None)
        check(node, 413, "PUT", "/kv/a", None, {"Content-Length": str(4 << 20)})
        check(node, 200, "GET", "/watch?prefix=&initial=1", lines=1)
        answer = check(node, 200, "GET", "/openapi.json")
        needed = {"ETag", "Retry-After", *re.findall(r'"(Dkv-[\w-]+)":', answer.body.decode())}
        equal(needed - set(cors_of(answer)["Expose-Headers"].split(", ")), set())
        equal(cors_of(node.ask("GET", "/kv/a")), {})
        equal(node.ask("GET", "/kv/a", None, {"Origin": PAGE, "Content-Length": "x"}).status, 400)


def test_the_default_and_the_wildcard_share_nothing():
    for conf, status in ("", 403), ("[http]\nallowed_origins = *", 404):
        with Cluster(1, conf=conf) as cluster:
            equal(cors_of(cluster.nodes[0].ask("OPTIONS", "/kv/a", None, {"Origin": PAGE, **PREFLIGHT})), {})
            answer = cluster.nodes[0].ask_settled("GET", "/kv/a", None, {"Origin": PAGE})
            equal((answer.status, cors_of(answer)), (status, {}))


def test_the_gateway_of_etcd():
    port = free_port()
    with Cluster(1, conf=f"[http]\nallowed_origins = {PAGE}\n[etcd]\nlisten = 127.0.0.1:{port}") as cluster:
        gateway = copy.copy(cluster.nodes[0])
        gateway.port = port
        check(gateway, 200, "POST", "/v3/kv/put", {"key": "YQ=="})
        check(gateway, 400, "POST", "/v3/kv/put", "{")
        check(gateway, 200, "POST", "/v3/watch", {"create_request": {"key": "YQ=="}}, lines=1)
        check(gateway, 200, "GET", "/version")


tap = Tap()
for test in tests_of(dict(globals())):
    if test is test_the_gateway_of_etcd and "#define HAVE_ETCD" not in pathlib.Path(BUILDDIR, "config.h").read_text():
        tap.skip(test.__name__, "this build lacks etcd's API")
    else:
        tap.run(test)
tap.finish()
