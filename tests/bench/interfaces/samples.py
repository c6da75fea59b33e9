"""The seeded values of the benchmark."""
import functools
import json
import random

WORDS = ["timeout", "replicas", "upstream", "größe", "региональный", "配置", "naïve", "https://example.com/a?b=c", "✓"]


def size_text(size: int) -> str:
    return f"{size // 10**6} MB" if size >= 10**6 else f"{size // 1000} kB" if size >= 1000 else f"{size} B"


@functools.cache
def all_settings() -> bytes:
    """Over 2 MB of ASCII in short lines with quotes, of which about one byte in ten needs an escape in JSON."""
    rng = random.Random(1)
    return "".join(f'\toption_{rng.getrandbits(12)} = "{rng.getrandbits(rng.randrange(16, 160)):x}"\n'
                   for _ in range(60_000)).encode()


def settings(rng: random.Random, size: int) -> bytes:
    start = rng.randrange(len(all_settings()) - size)
    return all_settings()[start:start + size]


def settings_below(prefix: str, count: int, size: int) -> dict[str, bytes]:
    rng = random.Random(prefix)
    return {f"{prefix}{number:07}": settings(rng, size) for number in range(count)}


def mixed_value(rng: random.Random) -> bytes:
    """Half are short words, and the others JSON in several scripts or random bytes, mostly below 2 kB."""
    kind, size = rng.random(), min(int(rng.lognormvariate(6, 1)), 50_000) + 1
    if kind < 0.5:
        return f"{rng.choice(WORDS)}-{rng.getrandbits(32)}".encode()
    if kind < 0.85:
        members = {f"{rng.choice(WORDS)}{number}": rng.choice(WORDS) for number in range(size // 32 + 1)}
        return json.dumps(members, ensure_ascii=False, indent=1).encode()
    return rng.randbytes(size)


def mixed_below(prefix: str, count: int, seed: int) -> dict[str, bytes]:
    """The keys lie in 200 folders, and are the same for each seed."""
    rng = random.Random(seed)
    return {f"{prefix}service-{number % 200}/setting-{number}": mixed_value(rng) for number in range(count)}
