"""Values that a node compresses, and how to tell from a backup that it has."""
import json
import random

from mixed_cluster import must


def document(seed, size=5000):
    rng = random.Random(seed)
    rows = [{"name": f"worker-{int(rng.random() * 1e5)}", "ready": True} for _ in range(size // 40)]
    return json.dumps(rows).encode()


def backup_of(node, **options):
    return must(node, "GET", "/snapshot", **options).body


def version_of(backup):
    return int.from_bytes(backup[8:12], "little")


def stores_compressed(node, key, value, query=""):
    node.put(key, value, query)
    return value not in backup_of(node)
