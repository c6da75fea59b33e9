"""Clusters with users, and a client of etcd's gateway that logs in."""
import base64
import http.client
import json
import ssl

from etcd_cluster import EtcdCluster
from nodes import PATIENCE_S, wait_for

# bcrypt of "secret" at the lowest cost, which keeps the tests fast.
HASHED = base64.b64encode(b"$2a$04$dkvdkvdkvdkvdkvdkvdkveflTMZhQt9WGtOp0eYjivb4HH2FAtWdW").decode()
UNAVAILABLE = 14


def to_json(fields):
    return json.dumps(fields, default=lambda data: base64.b64encode(data).decode())


class Gateway:
    def __init__(self, port, token=None, context=None):
        self.port, self.token, self.context = port, token, context

    def send(self, path, **fields):
        if self.context:
            connection = http.client.HTTPSConnection("127.0.0.1", self.port, timeout=PATIENCE_S, context=self.context)
        else:
            connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=PATIENCE_S)
        connection.request("POST", "/v3/" + path, to_json(fields), {"Authorization": self.token} if self.token else {})
        return connection

    def once(self, path, **fields):
        """Returns the answer without its header, or the status and text of an error."""
        connection = self.send(path, **fields)
        answer = json.loads(connection.getresponse().read())
        connection.close()
        error = answer["error"] if isinstance(answer.get("error"), dict) else answer
        if "message" in error:
            return error.get("code", error.get("grpc_code")), error["message"].removeprefix("etcdserver: ")
        answer = answer.get("result", answer)
        answer.pop("header", None)
        return answer

    def call(self, path, **fields):
        def attempt():
            answer = self.once(path, **fields)
            return not (isinstance(answer, tuple) and answer[0] == UNAVAILABLE) and [answer]
        return wait_for(attempt, path)[0]

    def must(self, path, **fields):
        answer = self.call(path, **fields)
        assert isinstance(answer, dict), (path, fields, answer)
        return answer

    def login(self, name, password="secret"):
        token = self.must("auth/authenticate", name=name, password=password)["token"]
        return Gateway(self.port, token, self.context)

    def add_user(self, name, *permissions):
        """Gives it a role of the same name. A permission is a type, a key and perhaps a range end."""
        self.must("auth/user/add", name=name, hashedPassword=HASHED)
        self.must("auth/role/add", name=name)
        self.must("auth/user/grant", user=name, role=name)
        for permission in permissions:
            self.must("auth/role/grant", name=name, perm=dict(zip(("permType", "key", "range_end"), permission)))

    def enable(self):
        self.add_user("root")
        self.must("auth/enable")
        return self.login("root")


class UsersCluster(EtcdCluster):
    @property
    def ports(self):
        return [node.etcd_port for node in self.nodes]

    def gateway(self, index=0, token=None):
        context = ssl.create_default_context(cafile=self.certs + "/ca.pem") if self.certs else None
        return Gateway(self.ports[index], token, context)
