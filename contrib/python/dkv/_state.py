"""The keys of a mirror at one revision.

They are in a B-tree whose nodes never change. A new state copies the few nodes on the way to a changed key, and shares
all others with the last state.
"""
from __future__ import annotations

import bisect
import itertools
from typing import Any, ItemsView, Iterator, KeysView, Mapping, ValuesView

WIDTH_MAX = 64
# A leaf has sorted keys and their values. Any other node has its children, and the lowest key of each.
Node = tuple[list[str], list[Any]]


def split(keys: list[str], members: list[Any]) -> list[Node]:
    if len(keys) <= WIDTH_MAX:
        return [(keys, members)] if keys else []
    step = WIDTH_MAX // 2 + 1
    return [(keys[first:first + step], members[first:first + step]) for first in range(0, len(keys), step)]


def lowest_keys(nodes: list[Node]) -> list[str]:
    return [keys[0] for keys, _ in nodes]


def changed(node: Node, height: int, key: str, value: bytes | None) -> list[Node]:
    """Returns the nodes that take its place. An empty one goes, and small ones are not merged."""
    keys, members = node[0].copy(), node[1].copy()
    if height:
        at = max(bisect.bisect_right(keys, key) - 1, 0)
        children = changed(members[at], height - 1, key, value)
        keys[at:at + 1], members[at:at + 1] = lowest_keys(children), children
    else:
        place = slice(bisect.bisect_left(keys, key), bisect.bisect_right(keys, key))
        keys[place], members[place] = ([], []) if value is None else ([key], [value])
    return split(keys, members)


def leaves(node: Node, height: int) -> Iterator[Node]:
    if not height:
        yield node
        return
    for child in node[1]:
        yield from leaves(child, height - 1)


class State(Mapping[str, bytes]):
    """A sorted mapping that never changes, so any thread may keep and read it."""

    def __init__(self, nodes: list[Node], height: int, size: int) -> None:
        while len(nodes) > 1:
            nodes, height = split(lowest_keys(nodes), nodes), height + 1
        self._root, self._height = (nodes[0], height) if nodes else (([], []), 0)
        self._size = size

    def __getitem__(self, key: str) -> bytes:
        keys, members = self._root
        if isinstance(key, str):
            for _ in range(self._height):
                keys, members = members[bisect.bisect_right(keys, key) - 1]
            at = bisect.bisect_left(keys, key)
            if at < len(keys) and keys[at] == key:
                value: bytes = members[at]
                return value
        raise KeyError(key)

    def _column(self, index: int) -> Iterator[Any]:
        return itertools.chain.from_iterable(leaf[index] for leaf in leaves(self._root, self._height))

    def __iter__(self) -> Iterator[str]:
        return self._column(0)

    def __reversed__(self) -> Iterator[str]:
        return reversed([*self])

    def __len__(self) -> int:
        return self._size

    def keys(self) -> KeysView[str]:
        return Keys(self)

    def values(self) -> ValuesView[bytes]:
        return Values(self)

    def items(self) -> ItemsView[str, bytes]:
        return Items(self)

    def copy(self) -> dict[str, bytes]:
        return dict(self.items())

    def __or__(self, other: Mapping[str, bytes]) -> dict[str, bytes]:
        return self.copy() | dict(other)

    def __ror__(self, other: Mapping[str, bytes]) -> dict[str, bytes]:
        return dict(other) | self.copy()

    def __repr__(self) -> str:
        return repr(self.copy())


class Keys(KeysView[str]):
    def __reversed__(self) -> Iterator[str]:
        return reversed([*self])


class Values(ValuesView[bytes]):
    """The inherited iterators would look each key up."""
    _mapping: State

    def __iter__(self) -> Iterator[bytes]:
        return self._mapping._column(1)

    def __reversed__(self) -> Iterator[bytes]:
        return reversed([*self])


class Items(ItemsView[str, bytes]):
    _mapping: State

    def __iter__(self) -> Iterator[tuple[str, bytes]]:
        return zip(self._mapping, self._mapping.values())

    def __reversed__(self) -> Iterator[tuple[str, bytes]]:
        return reversed([*self])


def state_of(values: dict[str, bytes]) -> State:
    keys = sorted(values)
    return State(split(keys, [*map(values.__getitem__, keys)]), 0, len(keys))


def with_change(state: State, key: str, value: bytes | None) -> State:
    """None deletes the key."""
    size = len(state) + (value is not None) - (key in state)
    return State(changed(state._root, state._height, key, value), state._height, size)
