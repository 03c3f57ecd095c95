"""Explores every interleaving of a model of docs/internals/design/transactions.md.

Two coordinators each add 1 to two keys, and a voter may take over either at any moment. A register
changes atomically. A coordinator may stop for ever, so the invariants must hold in every state.
The model has no replicas, no late locks and no reuse of slots; the simulator covers those.
"""

import unittest
from typing import NamedTuple


class State(NamedTuple):
    values: tuple = (0, 0)
    intents: tuple = (None, None)  # the transaction and its new value
    slots: tuple = ("open", "open")
    locked: tuple = ((False, False), (False, False))  # as each coordinator believes
    seen: tuple = (None, None)  # what the voter last read in each slot
    committed: tuple = (False, False)
    stored: tuple = (False, False)  # a quorum has the batch

    def with_item(self, field, index, item):
        items = getattr(self, field)
        return self._replace(**{field: (*items[:index], item, *items[index + 1 :])})

    def keys_of(self, run):
        return [key for key in (0, 1) if self.intents[key] and self.intents[key][0] == run]


def steps(state, run, mistake):
    slot, seen, held = state.slots[run], state.seen[run], state.keys_of(run)
    for key in (0, 1):
        if not state.locked[run][key] and not state.intents[key]:
            locked = tuple(each == key or state.locked[run][each] for each in (0, 1))
            placed = state.with_item("intents", key, (run, state.values[key] + 1))
            yield placed.with_item("locked", run, locked)
    if all(state.locked[run]) and (slot == "open" or mistake == "blind commit"):
        yield state.with_item("slots", run, "committed").with_item("committed", run, True)
    yield state.with_item("seen", run, slot)
    if seen == "open" and (slot == "open" or mistake == "blind abort"):
        yield state.with_item("slots", run, "over")
    if seen == "committed" and len(held) == 2:
        yield state.with_item("stored", run, True)
    if slot == "committed" and (not held or mistake == "early deletion"):
        yield state.with_item("slots", run, "over")
    for key in held:
        released = state.with_item("intents", key, None)
        if seen == "over":
            yield released
        if seen == "committed" and (state.stored[run] or mistake == "early release"):
            yield released.with_item("values", key, state.intents[key][1])


def is_sound(state):
    for value, intent in zip(state.values, state.intents, strict=True):
        latest = intent[1] if intent and state.slots[intent[0]] == "committed" else value
        if latest != sum(state.committed):
            return False
    return all(
        state.stored[run] or len(state.keys_of(run)) == 2 for run in (0, 1) if state.committed[run]
    )


def reachable(mistake=None):
    known, fresh = set(), {State()}
    while fresh:
        known |= fresh
        fresh = {x for each in fresh for run in (0, 1) for x in steps(each, run, mistake)} - known
    return known


class Model(unittest.TestCase):
    def test_each_key_has_every_commit_and_a_batch_can_always_be_written(self):
        states = reachable()
        self.assertEqual([each for each in states if not is_sound(each)], [])
        self.assertIn((2, 2), {each.values for each in states})

    def test_each_rule_is_needed(self):
        for mistake in ("blind commit", "blind abort", "early deletion", "early release"):
            self.assertFalse(all(map(is_sound, reachable(mistake))), mistake)


if __name__ == "__main__":
    unittest.main()
