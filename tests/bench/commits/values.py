"""The value of a key in one of its versions, which is the same in every run."""
import random
from typing import Callable

SMALL_BYTES, LARGE_BYTES = 600, 5000
WORDS = "billing cache checkout gateway index ledger metrics order profile queue search session worker".split()
Maker = Callable[[int, int], bytes]


def document(key: int, version: int, size: int) -> bytes:
    """JSON like a manifest, cut to the size. The versions of a key differ only in their first fields."""
    choices = random.Random(key)
    text = f'{{"generation":{version},"observedAt":{random.Random(f"{key} {version}").getrandbits(40)},"containers":['
    while len(text) < size:
        team, name, port = choices.choice(WORDS), choices.choice(WORDS), choices.randrange(10000)
        text += (f'{{"name":"{team}-{name}","image":"registry.example/{name}@sha256:{choices.randbytes(32).hex()}",'
                 f'"ports":[{{"containerPort":{port},"protocol":"TCP"}}],"imagePullPolicy":"IfNotPresent"}},')
    return text[:size].encode()


def small(key: int, version: int) -> bytes:
    return document(key, version, SMALL_BYTES)


def similar(key: int, version: int) -> bytes:
    return document(key, version, LARGE_BYTES)


def incompressible(key: int, version: int) -> bytes:
    return random.Random(f"{key} {version}").randbytes(LARGE_BYTES)
