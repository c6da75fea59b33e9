"""Compares /openapi.json with the router, and validates requests and answers of every operation against it."""
# needs: module:jsonschema
import copy
import json
import re
import subprocess
import tempfile
import urllib.parse

import jsonschema

from nodes import BUILDDIR, SRCDIR, WORK, Cluster, Tap, equal, tests_of, wait_for

METHODS = {"GET", "HEAD", "PUT", "POST", "DELETE", "OPTIONS"}
NOT_NATIVE = {"*", "/key", "/join", "/status"}
COMMON_HEADERS = {"date", "cache-control", "x-content-type-options", "content-type", "content-length", "connection",
                  "transfer-encoding", "content-security-policy", "x-frame-options", "referrer-policy", "vary"}
EXAMPLES = {"key": "absent", "id": "00000000000000ff", "name": "absent", "check": "raft_loop", "file": "index.html",
            "user": "absent", "role": "absent"}


def walk(value):
    if isinstance(value, dict):
        yield value
        value = list(value.values())
    if isinstance(value, list):
        for member in value:
            yield from walk(member)


class Api:
    """Sends requests, and fails if one of them or its answer is not as described."""

    def __init__(self, cluster):
        self.cluster, self.node = cluster, cluster.nodes[0]
        self.served = self.node.ask("GET", "/openapi.json", token=None).json()
        self.document = copy.deepcopy(self.served)
        # Clients must tolerate new fields, but here an undeclared one is an error.
        for schema in list(walk(self.document)):
            if "properties" in schema and "type" in schema:
                schema.setdefault("additionalProperties", False)
        self.resolver = jsonschema.RefResolver.from_schema(self.document)
        self.succeeded = set()

    def resolve(self, value):
        return self.resolver.resolve(value["$ref"])[1] if "$ref" in value else value

    def validate(self, value, schema):
        jsonschema.Draft202012Validator(schema, resolver=self.resolver).validate(value)

    def operations(self):
        return [(path, method.upper(), operation) for path, item in self.document["paths"].items()
                for method, operation in item.items() if method != "parameters"]

    def template_of(self, path):
        return next(template for template in sorted(self.document["paths"], key=lambda t: "{" in t)
                    if re.fullmatch(re.sub(r"\{\w+\}", "[^/]+", template), path))

    def parameters(self, template, method, place):
        item = self.document["paths"][template]
        resolved = map(self.resolve, item.get("parameters", []) + item[method.lower()].get("parameters", []))
        return {parameter["name"] for parameter in resolved if parameter["in"] == place}

    def check_answer(self, operation, method, answer):
        responses = operation["responses"]
        is_general = str(answer.status) not in responses
        response = self.resolve(responses["default" if is_general else str(answer.status)])
        assert not is_general or answer.status >= 400, f"status {answer.status} is not declared"
        declared = {name.lower(): self.resolve(header) for name, header in response.get("headers", {}).items()}
        for name, value in answer.headers.items():
            if name.lower() not in COMMON_HEADERS and not (method == "HEAD" and not declared):
                assert name.lower() in declared, f"header {name} is not declared"
                self.validate(value, declared[name.lower()]["schema"])
        if method == "HEAD" or "content" not in response:
            equal(answer.body, b"")
            return
        media_type = answer.headers.get_content_type()
        content = response["content"][media_type]
        if media_type.endswith("json"):
            assert answer.body
            for line in answer.body.splitlines():
                self.validate(json.loads(line), content["schema"])

    def ask(self, status, method, target, body=None, headers=(), node=None, **options):
        url = urllib.parse.urlsplit(target)
        template = self.template_of(url.path)
        operation = self.document["paths"][template][method.lower()]
        statuses = status if isinstance(status, tuple) else (status,)
        node = node or self.node
        answer = (node.ask if 503 in statuses else node.ask_settled)(method, target, body, headers, **options)
        assert answer.status in statuses, f"{method} {target}: {answer.status} {answer.body}"
        self.check_answer(operation, method, answer)
        if answer.status < 400:
            self.succeeded.add(operation["operationId"])
            assert {name for name, _ in urllib.parse.parse_qsl(url.query, True)} <= \
                self.parameters(template, method, "query")
            assert set(dict(headers)) - {"Accept"} <= self.parameters(template, method, "header")
            if isinstance(body, dict):
                self.validate(body, operation["requestBody"]["content"]["application/json"]["schema"])
        if method == "GET" and "head" in self.document["paths"][template]:
            self.ask(status, "HEAD", target, None, headers, node, **options)
        return answer


def example_of(template):
    return template.format(**EXAMPLES)


def test_the_document_is_well_formed(api):
    equal(api.served["openapi"], "3.1.0")
    equal(api.served["info"]["version"], api.node.ask("GET", "/node").json()["version"])
    references = {value["$ref"] for value in walk(api.served) if "$ref" in value}
    equal(references, {f"#/components/{kind}/{name}" for kind, members in api.served["components"].items()
                       for name in members if kind != "securitySchemes"})
    for schema in api.served["components"]["schemas"].values():
        jsonschema.Draft202012Validator.check_schema(schema)
    names = [operation["operationId"] for _, _, operation in api.operations()]
    equal(len(set(names)), len(names))
    for template, method, _ in api.operations():
        equal(api.parameters(template, method, "path"), set(re.findall(r"\{(\w+)\}", template)))


def test_generators_find_unique_names_and_no_body_for_head(api):
    names = [name.replace("_", "").lower() for kind in ("schemas", "parameters", "responses")
             for name in api.served["components"][kind]]
    equal({name for name in names if names.count(name) > 1}, set())
    equal([template for template, method, operation in api.operations() if method == "HEAD"
           for response in operation["responses"].values() if "content" in api.resolve(response)], [])


def test_it_has_every_error_code_of_the_manual(api):
    with open(SRCDIR + "/docs/reference/errors.md") as manual:
        codes = re.findall(r"^\| \d{3} \| `(\w+)` \|", manual.read(), re.M)
    equal(set(api.served["components"]["schemas"]["Problem"]["properties"]["code"]["enum"]) ^ set(codes), set())


def test_paths_and_security_are_those_of_the_router(api):
    table = subprocess.run([BUILDDIR + "/tests/integration/rest/routes"], check=True, capture_output=True, text=True)
    routes = [tuple(line.split()) for line in table.stdout.splitlines()]
    described = set()
    for template, method, operation in api.operations():
        route = next(route for route in routes
                     if template == route[0] or (route[1] == "prefix" and template.startswith(route[0])))
        described.add(route)
        is_open = route[2] == "open" or template == "/access/login"
        equal((template, operation.get("security") == []), (template, is_open))
        if not is_open:
            api.ask(200 if template == "/access/self" else 401, method, example_of(template), token=None)
            api.ask(401, method, example_of(template), token="wrong")
    equal({route[0] for route in set(routes) - described}, NOT_NATIVE)


def test_methods_are_those_of_the_router(api):
    for template, item in api.document["paths"].items():
        described = {method.upper() for method in item} & METHODS
        for method in METHODS - described:
            answer = api.node.ask(method, example_of(template))
            # These two paths answer as if there were a mistake in the path.
            expected = 404 if template == "/" else 400 if (template, method) == ("/kv/", "PUT") else 405
            equal((method, template, answer.status), (method, template, expected))
            if expected == 405:
                equal((template, set(answer.headers["Allow"].split(", "))), (template, described))


def test_a_body_that_no_operation_needs_changes_no_answer(api):
    for method, target in ("DELETE", "/kv/?prefix=absent"), ("POST", "/compact?revision=1"):
        equal(api.node.ask_settled(method, target, b"{}").status, 200)
    for template, item in api.document["paths"].items():
        for method in {"PUT", "POST", "DELETE"} - {method.upper() for method in item}:
            equal(*(api.node.ask(method, example_of(template), body).status for body in (b"{}", None)))


def test_query_parameters_are_those_that_the_handlers_name(api):
    for template, method, operation in api.operations():
        if method == "HEAD" or operation["tags"] == ["static"]:
            continue
        query = "?unknown=1" + ("&prefix=a" if template == "/kv/" else
                                "&add=1" if (method, template) == ("POST", "/kv/{key}") else "")
        detail = api.ask(400, method, example_of(template) + query).json()["detail"]
        assert " takes " in detail, (method, template, detail)
        named = set(detail.split(" takes ")[1].split(", ")) - {"no parameter"}
        # Counts, touches and appends have their own parameters, and a single check needs none of all checks.
        ignored = {"verbose", "exclude"} if "{check}" in template else {"count", "undo", "touch", "get", "append"}
        equal((method, template, api.parameters(template, method, "query") - ignored),
              (method, template, named - ignored))


def test_keys(api):
    once = {"Idempotency-Key": "one"}
    etag = api.ask((201, 204), "PUT", "/kv/a%2Fb", b"\xff").headers["ETag"]
    api.ask(201, "PUT", "/kv/%FF?ttl=1h", b"x", once)
    api.ask(201, "PUT", "/kv/%FF?ttl=1h", b"x", once)
    api.ask(422, "PUT", "/kv/other", b"x", once)
    api.ask(412, "PUT", "/kv/a%2Fb", b"x", {"If-None-Match": "*"})
    api.ask(415, "PUT", "/kv/c", b"x", {"Content-Encoding": "gzip"})
    api.ask(413, "PUT", "/kv/c", None, {"Content-Length": str(4 << 20)})
    api.ask(404, "PUT", "/kv/c?lease=00000000000000ff", b"x")
    api.ask(200, "GET", "/kv/%FF?consistency=stale")
    api.ask(304, "GET", "/kv/a%2Fb?wait=1ms", None, {"If-None-Match": etag})
    api.ask(412, "GET", "/kv/%FF", None, {"If-Match": '"1"'})
    api.ask(404, "GET", "/kv/absent?consistency=stale")
    for query in "", "?limit=1", "?keys=1&after=a", "?separator=/", "?count=1", "?after_b64=YQ==&consistency=stale":
        api.ask(200, "GET", "/kv/" + query)
    for accept in "application/x-ndjson", "text/event-stream":
        api.ask(200, "GET", "/watch?prefix=&initial=1", None, {"Accept": accept}, lines=3)
    api.ask((204, 404), "DELETE", "/kv/a%2Fb")
    api.ask(404, "DELETE", "/kv/a%2Fb")
    changes = api.ask(200, "GET", "/watch?prefix=&previous=1&since=" + etag.strip('"'), lines=3)
    assert b'"previous"' in changes.body and b'"key_b64"' in changes.body
    api.ask(200, "DELETE", "/kv/?prefix=&all=yes")


def test_counters_sessions_and_ranges(api):
    once = {"Idempotency-Key": "add"}
    for _ in range(2):
        api.ask(200, "POST", "/kv/n?add=2&min=0&max=5&ttl=1h", None, once)
    for _ in range(2):
        api.ask(409, "POST", "/kv/n?add=9&max=5", None, {"Idempotency-Key": "refused"})
    api.ask(412, "POST", "/kv/n?add=1", None, {"If-Match": '"1"'})
    for _ in range(2):
        api.ask(201, "POST", "/kv/log?append=1&ttl=1h", b"x", {"Idempotency-Key": "append"})
    api.ask(200, "POST", "/txn", {"then": [{"append": {"prefix": "log", "value": "x", "ttl": "1h"}},
                                           {"append": {"prefix_b64": "/w==", "value_b64": "/w=="}},
                                           {"delete": {"prefix": "log", "to": "log0"}}]})
    api.ask(200, "DELETE", "/kv/?from=log&to=loh")
    api.ask(204, "POST", "/kv/n?touch=1")
    api.ask(200, "POST", "/kv/n?touch=1&get=1&ttl=2h")
    assert "remaining_ms" in api.ask(200, "GET", "/kv/?prefix=n&ttls=1").json()["items"][0]
    api.ask(404, "POST", "/kv/absent?touch=1")
    etag = api.ask(204, "PUT", "/kv/n?lease=keep", b"3").headers["ETag"]
    api.ask(404, "PUT", "/kv/absent?lease=keep", b"3")
    assert "Dkv-Expires-In" in api.ask(200, "GET", "/kv/n").headers
    api.ask(304, "GET", "/kv/n", None, {"If-None-Match": etag})
    api.ask(412, "GET", "/kv/n", None, {"If-Match": '"1"'})
    operations = [{"add": {"key": "m", "by": 1, "min": 0, "max": 1, "ttl": "1h"}},
                  {"put": {"key": "n", "value": "text", "lease": "keep"}}, {"get": {"from": "m", "to_b64": "/w=="}}]
    body = {"if": [{"key": "n", "is": "<", "value": 10}], "then": operations}
    equal(api.ask(200, "POST", "/txn", body).json()["results"][0]["value"], "1")
    api.ask(409, "POST", "/txn", body)
    for query in "from=a&to=z&reverse=1&limit=1", "count=1&from=a&to=z":
        api.ask(200, "GET", "/kv/?" + query)
    since = api.ask(201, "PUT", "/kv/brief?ttl=100ms", b"x").headers["ETag"].strip('"')
    wait_for(lambda: api.node.get("brief") is None)
    assert b'"expired":true' in api.ask(200, "GET", "/watch?key=brief&since=" + since, lines=2).body


def test_transactions(api):
    operations = [{"put": {"key": "t/1", "value": "x", "ttl": "1h"}}, {"put": {"key": "t/2", "value_b64": "/w=="}},
                  {"get": {"prefix": "t/", "limit": 1}}, {"get": {"key": "t/2"}}, {"delete": {"prefix": "t/"}}]
    body = {"if": [{"key": "t/1", "is": "!=", "exists": True}], "then": operations}
    results = api.ask(200, "POST", "/txn", body).json()["results"]
    equal([results[i]["items"][0].get("lease") for i in (2, 3)], [results[0]["lease"], None])
    api.ask(200, "POST", "/txn?consistency=stale", {"else": [{"get": {"key_b64": "/w=="}}]})
    api.ask(400, "POST", "/txn", {"than": []})


def test_history(api):
    api.ask(200, "GET", "/history/%FF?previous=1")
    cursor = api.ask(200, "GET", "/history/?prefix=&limit=1&keys=1&deleted=1&since=1").json()["next"]
    api.ask(200, "GET", "/history/?prefix=&previous=1&consistency=stale&after=" + cursor)
    api.ask(200, "GET", "/revision?time=0s")
    api.ask(400, "GET", "/kv/a?time=noon")
    api.ask(410, "GET", "/kv/?time=1d")
    api.ask(200, "POST", "/compact?revision=1")


def test_leases_and_locks(api):
    lease = api.ask(201, "POST", "/leases", {"ttl": "1h"}).json()["id"]
    api.ask(201, "POST", "/leases", {"ttl": "1h"})
    fence = api.ask(200, "POST", "/lock/%FF?lease=" + lease, b"x").json()["fence"]
    api.ask(409, "POST", "/lock/%FF?ttl=1s&wait=1ms")
    api.ask(409, "POST", "/lock/%FF?ttl=1s&ticket=0123456789abcdef&keep=1")
    assert api.ask(200, "GET", "/locks?prefix=&limit=1").json()["locks"]
    api.ask(200, "GET", "/leases?limit=1")
    api.ask(200, "GET", "/leases/" + lease)
    api.ask(200, "POST", f"/leases/{lease}/renew")
    api.ask(412, "DELETE", "/lock/%FF?fence=1")
    api.ask(204, "DELETE", f"/lock/%FF?fence={fence}", None, {"Idempotency-Key": "unlock"})
    api.ask(204, "DELETE", "/leases/" + lease, None, {"Idempotency-Key": "revoke"})
    api.ask(404, "POST", f"/leases/{lease}/renew")


def test_tokens(api):
    rules = ["allow read shop/", {"literal": "allow read /kv/"}]
    secret = api.ask(201, "PUT", "/access/tokens/shop", {"rules": rules, "ttl": "1h"}).json()["token"]
    api.ask(200, "PUT", "/access/tokens/shop", {"rules": rules, "keep_secret": True, "expires": "never"})
    api.ask(201, "PUT", "/access/tokens/anna", {"rules": [], "certificate": "anna"})
    equal(api.ask(200, "GET", "/access/self", token=secret).json(),
          {"access": "token", "name": "shop", "rules": ["allow read shop/", "allow read /kv/"], "expires": None})
    equal(api.ask(200, "GET", "/access/self", token=None).json(),
          {"access": "token", "name": None, "rules": [], "expires": None})
    api.ask(403, "GET", "/kv/?separator=/", token=secret)
    api.ask(403, "GET", "/kv/?keys=1&contains=a", token=secret)
    api.ask(200, "GET", "/access/tokens?consistency=stale")
    api.ask(204, "PUT", "/access/tokens/shop/limit", {"max_writes": 5})
    api.ask(200, "GET", "/access/tokens/shop")
    api.ask(200, "GET", "/writers")
    api.ask(204, "DELETE", "/access/tokens/shop/limit")
    api.ask((204, 404), "DELETE", "/access/tokens/shop")
    api.ask(404, "GET", "/access/tokens/shop")


def test_users_and_roles(api):
    api.ask(204, "POST", "/access/users", {"name": "a/b"})
    api.ask(204, "PUT", "/access/users/a%2Fb/password", {"password": "secret"})
    api.ask(204, "DELETE", "/access/users/a%2Fb/limit")
    api.ask(204, "PUT", "/access/users/a%2Fb/limit", {"max_writes": 5})
    api.ask(204, "POST", "/access/roles", {"name": "r"})
    api.ask(204, "PUT", "/access/users/a%2Fb/roles/r")
    permissions = [{"type": "write", "prefix": "a/"}, {"type": "read", "key": "b", "range_end_b64": "/w=="}]
    for permission in permissions:
        api.ask(204, "POST", "/access/roles/r/grant", permission)
    for wrong in {"type": "all", "key": "a"}, {"type": "read"}, {"type": "read", "key": "b", "range_end": "a"}:
        api.ask(400, "POST", "/access/roles/r/grant", wrong)
    for keys in {"prefix": ""}, {"prefix_b64": ""}, {"key": "", "range_end": "\0"}, {"prefix": "a", "all": True}:
        api.ask(400, "POST", "/access/roles/r/grant", {"type": "read", **keys})
    api.ask(204, "POST", "/access/roles/r/grant", {"type": "read", "prefix": "", "all": True})
    api.ask(204, "POST", "/access/roles/r/revoke", {"prefix": ""})
    api.ask(401, "POST", "/access/login", {"name": "a/b", "password": "wrong"}, token=None)
    token = api.ask(200, "POST", "/access/login", {"name": "a/b", "password": "secret"}, token=None).json()["token"]
    equal(api.ask(200, "GET", "/access/roles/r", token=token).json()["permissions"], permissions)
    equal(api.ask(200, "GET", "/access/self", token=token).json()["rules"], ["allow write a/"])
    for path in "users", "users/a%2Fb", "roles?consistency=stale", "auth":
        api.ask(200, "GET", "/access/" + path)
    api.ask(409, "PUT", "/access/auth", {"enabled": True})
    api.ask(204, "PUT", "/access/auth", {"enabled": False})
    api.ask(204, "POST", "/access/roles/r/revoke", permissions[0])
    for path in "users/a%2Fb/roles/r", "roles/r", "users/a%2Fb":
        api.ask(204, "DELETE", "/access/" + path)
        api.ask(404, "DELETE", "/access/" + path)


def test_status_and_static_files(api):
    for path in "/node", "/cluster", "/metrics", "/config", "/livez?verbose", "/livez/raft_loop", "/readyz", \
            "/readyz/raft_loop", "/health?serializable=true", "/ui/", "/ui/index.html", "/ui/main.js":
        api.ask(200, "GET", path)
    assert any([api.ask(200, "GET", "/slowlog", node=node).json()["entries"] for node in api.cluster.nodes])
    api.ask(404, "GET", "/readyz/absent")
    api.ask(204, "OPTIONS", "/")
    api.ask(404, "GET", "/")
    api.ask(307, "GET", "/", None, {"Accept": "text/html"})
    api.ask(307, "GET", "/ui")
    api.ask(304, "GET", "/openapi.json", None, {"If-None-Match": api.ask(200, "GET", "/openapi.json").headers["ETag"]})


def test_the_archive(api):
    wait_for(lambda: api.ask((200, 503), "POST", "/archive/flush").status == 200)
    wait_for(lambda: api.ask((200, 503), "POST", "/archive/takeover").status == 200)
    wait_for(lambda: api.ask(200, "GET", "/node").json()["archive"]["revision"])
    api.ask(200, "POST", "/purge")
    wait_for(lambda: api.ask(200, "GET", "/purge").json()["done"])
    assert api.ask(200, "GET", "/purge/archive").json()["objects"]


def test_backups(api):
    backup = api.ask(200, "GET", "/snapshot").body
    api.ask(400, "PUT", "/snapshot", backup[:-1])
    api.ask(200, "PUT", "/snapshot?tokens=keep", backup)
    assert [api.ask(200, "GET", "/backups/" + saved["name"], node=node) for node in api.cluster.nodes
            for saved in api.ask(200, "GET", "/backups", node=node).json()["backups"]]
    api.ask(404, "GET", "/backups/absent")
    api.ask(410, "GET", "/kv/?revision=1")
    api.ask(410, "GET", "/watch?prefix=&since=1")


def test_members(api):
    def roles():
        return {member["name"]: member["role"] for member in api.ask(200, "GET", "/cluster/members").json()["members"]}

    def change(method, path, body=None):
        wait_for(lambda: api.ask((200, 409), method, path, body).status == 200, path)

    api.cluster.start_joining()
    wait_for(lambda: roles().get("n4") == "joining")
    change("POST", "/cluster/members", {"name": "n4", "role": "learner"})
    change("POST", "/cluster/members/n4/promote")
    wait_for(lambda: roles()["n4"] != "learner")
    change("POST", "/cluster/members/n4/demote")
    change("POST", "/cluster/leader", {"name": "n1"})
    api.ask((200, 404), "DELETE", "/cluster/members/n4")
    api.ask(404, "DELETE", "/cluster/members/n4")
    api.cluster.start_joining()
    wait_for(lambda: roles().get("n5") == "joining")
    change("POST", "/cluster/replace", {"old": "n3", "new": "n5"})
    api.ask((200, 409), "DELETE", "/cluster/conflict?force=yes")


def test_a_node_without_a_leader(api):
    for node in api.cluster.nodes[1:]:
        node.kill()
    wait_for(lambda: api.ask(200, "GET", "/node").json()["leader"] is None)
    for path in "/readyz", "/readyz/linearizable_read", "/health", "/cluster":
        api.ask(503, "GET", path)


def test_certificates(api):
    api.ask(200, "HEAD", "/certificates")
    api.ask(501, "POST", "/certificates/revocations", {"revoked": []})
    with Cluster(1, tls=True, tokens=True) as secure:
        node = secure.nodes[0]
        entry = {"issuer_key": api.ask(200, "GET", "/certificates", node=node).json()["cas"][0]["key"], "serial": "7F"}
        api.ask(202, "POST", "/certificates/revocations", {"revoked": [entry]}, node=node)
        equal(api.ask(200, "GET", "/certificates", node=node).json()["revoked"], [entry])
        api.ask(200, "GET", "/node", node=node)


def test_every_operation_has_succeeded(api):
    equal({operation["operationId"] for _, _, operation in api.operations()} - api.succeeded, set())


def test_undeclared_fields_statuses_and_headers_fail(api):
    def fails(change):
        answer = api.node.ask("GET", "/node")
        change(answer)
        try:
            api.check_answer(api.document["paths"]["/node"]["get"], "GET", answer)
        except (AssertionError, jsonschema.ValidationError):
            return True
        return False

    def become_404(answer):
        vars(answer).update(vars(api.node.ask("GET", "/absent")))

    assert not fails(lambda answer: None)
    assert fails(lambda answer: setattr(answer, "body", answer.body.replace(b'"rates":{', b'"rates":{"new":1,')))
    assert fails(lambda answer: setattr(answer, "status", 201))
    assert fails(lambda answer: answer.headers.add_header("Dkv-New", "1"))
    assert fails(become_404)


def main():
    tap = Tap()
    conf = ("[log]\nslow_request = 1ms\n[http]\nrequest_timeout = 2s\n"
            f"[archive]\nurl = file://{tempfile.mkdtemp(dir=WORK)}\nencrypt = no")
    with Cluster(3, "lmdb", conf, tokens=True) as cluster:
        api = Api(cluster)
        for test in tests_of(globals()):
            tap.run(test, api)
    tap.finish()


main()
