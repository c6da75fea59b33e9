"""Limits the requests that an AsyncClient has in flight, and chooses the one that is sent next.

The order is that of arrival, which is fair to a burst and to any number of tasks that call in a loop. Under a lasting
overload, that order gives each slot to a call that is about to end, so none succeeds. Deadlines cannot foretell that,
because programs also cancel calls. So the queue counts the slots that are wasted, and then prefers younger calls.
"""
from __future__ import annotations

import math
import os
from collections import OrderedDict

from ._wait import Event, now

# An overload begins with so many wasted slots, and a served call makes up for a part of one.
WASTED_MAX = 16
CREDIT_PER_SERVED = 0.1
# So many count between two arrivals, because a program that cancels all its calls at once is not overloaded.
WASTED_AT_ONCE_MAX = 8
# An overload ends after a period of this length in which most calls were served.
PERIOD_SECONDS = 3
# In an overload, old calls get one of so many slots. They get no more, because they may be about to end too.
SLOTS_PER_OLD_CALL = 16


class Slot(Event):
    """It is set once its request may be sent."""

    def __init__(self, slots: Slots, is_urgent: bool) -> None:
        super().__init__()
        self.slots, self.is_urgent = slots, is_urgent
        self.is_served = self.has_left = False
        self.queued_at = self.admitted_at = 0.0  # Both stay zero if the slot was free.

    def leave(self, is_last_attempt: bool = False) -> None:
        if not self.has_left:
            self.has_left = True
            self.slots.remove(self, is_last_attempt)


class Overload:
    """While it lasts, a call that has waited longer than `wait_max` is passed over. After `wait_again` it is old."""

    def __init__(self, wasted_wait: float) -> None:
        # The rest of a call's time must also suffice for a new connection, or for more pages.
        self.wait_max = wasted_wait / 4
        # A call that outlives those that waste their slots has a longer timeout, and must not starve.
        self.wait_again = wasted_wait * 1.25
        self.period_end = now() + PERIOD_SECONDS
        self.served = self.expired = self.turns = 0

    def is_turn_of_old(self) -> bool:
        self.turns += 1
        return self.turns % SLOTS_PER_OLD_CALL == 0

    def lasts(self) -> bool:
        """Tasks that call in a loop never empty the queue, so that cannot be the sign of the end."""
        if self.period_end <= now() < self.period_end + PERIOD_SECONDS and 2 * self.expired > self.served:
            self.period_end, self.served, self.expired = now() + PERIOD_SECONDS, 0, 0
        return now() < self.period_end


def take_from(queue: OrderedDict[Slot, bool], is_newest: bool = False) -> Slot | None:
    try:
        return queue.popitem(is_newest)[0]
    except KeyError:
        return None


def take_older(queue: OrderedDict[Slot, bool], seconds: float) -> Slot | None:
    try:
        slot = next(iter(queue))
    except (StopIteration, RuntimeError):
        # The queue is empty, or another thread has just changed it.
        return None
    return slot if now() - slot.queued_at > seconds and queue.pop(slot, False) else None


class Slots:
    """Each step on a queue is atomic, because loops in several threads may share a client."""

    def __init__(self, size: int) -> None:
        self.size = size
        self.reset()

    def reset(self) -> None:
        self.pid = os.getpid()
        self.held: set[Slot] = set()
        self.urgent: OrderedDict[Slot, bool] = OrderedDict()
        self.waiting: OrderedDict[Slot, bool] = OrderedDict()
        self.passed_over: OrderedDict[Slot, bool] = OrderedDict()
        self.wasted, self.wasted_at_once = 0.0, 0
        self.overload: Overload | None = None

    def is_full(self) -> bool:
        return len(self.held) >= self.size and self.pid == os.getpid()

    def join(self, is_urgent: bool = False) -> Slot:
        """The caller must leave, whether or not it is admitted."""
        # A forked process has none of its parent's requests in flight.
        if self.pid != os.getpid():
            self.reset()
        slot, self.wasted_at_once = Slot(self, is_urgent), 0
        if len(self.held) < self.size:
            self.held.add(slot)
            slot.is_set = True
        else:
            slot.queued_at = now()
            (self.urgent if is_urgent else self.waiting)[slot] = True
            self.admit()
        return slot

    def remove(self, slot: Slot, is_last_attempt: bool) -> None:
        self.held.discard(slot)
        if slot.is_served:
            self.note_service(slot)
        elif not slot.is_set:
            self.withdraw(slot)
        elif slot.queued_at and is_last_attempt:
            self.note_waste(slot)
        if self.urgent or self.waiting or self.passed_over:
            self.admit()

    def withdraw(self, slot: Slot) -> None:
        (self.urgent if slot.is_urgent else self.waiting).pop(slot, False)
        if self.passed_over.pop(slot, False) and (overload := self.overload):
            overload.expired += 1

    def note_service(self, slot: Slot) -> None:
        # The later pages of lists must not hide that no list gets to its end.
        if slot.is_urgent:
            return
        if self.wasted:
            self.wasted = max(0, self.wasted - CREDIT_PER_SERVED)
        if overload := self.overload:
            overload.served += 1

    def note_waste(self, slot: Slot) -> None:
        waited = slot.admitted_at - slot.queued_at
        # An old call tells nothing about how long the others may wait.
        if (overload := self.overload) and waited > overload.wait_again:
            return
        if self.wasted_at_once < WASTED_AT_ONCE_MAX:
            self.wasted, self.wasted_at_once = self.wasted + 1, self.wasted_at_once + 1
        if self.wasted > WASTED_MAX:
            self.wasted, self.overload = 0, Overload(waited)

    def admit(self) -> None:
        while len(self.held) < self.size and (slot := self.take_next()):
            slot.admitted_at = now()
            self.held.add(slot)
            # Another thread may have left while its slot was in no queue.
            if slot.has_left:
                self.held.discard(slot)
            slot.set()

    def take_next(self) -> Slot | None:
        if slot := take_from(self.urgent):
            return slot
        if (overload := self.overload) and not overload.lasts():
            overload = self.overload = None
        if not overload and self.passed_over:
            return take_from(self.passed_over, is_newest=True)
        if overload and overload.is_turn_of_old() and (slot := take_older(self.passed_over, overload.wait_again)):
            return slot
        oldest = now() - overload.wait_max if overload else -math.inf
        while slot := take_from(self.waiting):
            if slot.queued_at >= oldest:
                return slot
            self.passed_over[slot] = True
        return take_from(self.passed_over, is_newest=True)
