"""usage: swift_server.py DIRECTORY PORT KEY-ID SECRET

Runs the four services of OpenStack Swift in one process on loopback, with its S3 API at PORT.
The key id has the form ACCOUNT:USER, and the directory needs extended attributes.
"""
import configparser
import os
import socket
import sys

import eventlet.wsgi
from swift.common import ring, utils, wsgi

LOOPBACK = "127.0.0.1"
DEVICE = "disk"
MIDDLEWARE = "listing_formats", "s3api", "tempauth", "slo", "versioned_writes", "symlink"


class EmptyCache:
    """Stands in for memcached, without which tempauth refuses to work."""

    def __getattr__(self, _):
        return lambda *args, **kwargs: None


class Swift:
    def __init__(self, directory):
        self.directory, self.pool = directory, eventlet.GreenPool()
        os.mkdir(f"{directory}/{DEVICE}")
        # Nobody reads this socket. It keeps the lines of Swift out of the system's log.
        self.syslog = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        self.syslog.bind((LOOPBACK, 0))

    def configuration(self, service, middleware=()):
        conf = configparser.ConfigParser({
            "swift_dir": self.directory, "devices": self.directory, "mount_check": False, "fallocate_reserve": 0,
            "log_udp_host": LOOPBACK, "log_udp_port": self.syslog.getsockname()[1]})
        conf["pipeline:main"] = {"pipeline": " ".join([*middleware, f"{service}-server"])}
        conf[f"app:{service}-server"] = {"use": "egg:swift#" + service}
        conf.read_dict({"filter:" + name: {"use": "egg:swift#" + name} for name in middleware})
        return conf

    def run(self, service, conf, listener):
        path = f"{self.directory}/{service}.conf"
        with open(path, "w") as file:
            conf.write(file)
        listener.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.pool.spawn(eventlet.wsgi.server, listener, wsgi.loadapp(path), protocol=wsgi.SwiftHttpProtocol,
                        environ={"swift.cache": EmptyCache()}, log_output=False)

    def start_backend(self, service):
        listener = eventlet.listen((LOOPBACK, 0))
        builder = ring.RingBuilder(part_power=1, replicas=1, min_part_hours=0)
        builder.add_dev({"ip": LOOPBACK, "port": listener.getsockname()[1], "device": DEVICE, "region": 0, "zone": 0,
                         "weight": 1})
        builder.rebalance()
        builder.get_ring().save(f"{self.directory}/{service}.ring.gz")
        self.run(service, self.configuration(service), listener)

    def start_proxy(self, port, key_id, secret):
        conf = self.configuration("proxy", MIDDLEWARE)
        conf["app:proxy-server"].update(account_autocreate="true", conn_timeout="120", node_timeout="120")
        conf["filter:tempauth"]["user_" + key_id.replace(":", "_")] = secret + " .admin"
        conf["filter:versioned_writes"]["allow_object_versioning"] = "true"
        self.run("proxy", conf, eventlet.listen((LOOPBACK, port)))


def main(directory, port, key_id, secret):
    utils.eventlet_monkey_patch()
    utils.HASH_PATH_PREFIX = b"dkv"
    swift = Swift(directory)
    for service in "object", "container", "account":
        swift.start_backend(service)
    swift.start_proxy(int(port), key_id, secret)
    swift.pool.waitall()


main(*sys.argv[1:])
