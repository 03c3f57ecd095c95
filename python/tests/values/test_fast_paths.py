"""The short ways to encode, copy and compare a value agree with the general ones."""

from __future__ import annotations

import dataclasses
import enum
import hashlib
import math
import random
from collections import OrderedDict
from datetime import UTC, datetime
from typing import Any

import pytest

from starling.codec import values
from starling.codec.stored import _is_identical, as_stored, copy_of, is_identical
from starling.codec.values import LONG_TEXT, UNFIT, Encoded, prepared, to_json
from starling.deploys.work_digests import digest_of_data
from starling.steps.step_values import _sorted, replayed_and_sent
from starling.testing import FakeTask


@dataclasses.dataclass
class Pair:
    second: Any
    first: Any


class Role(enum.StrEnum):
    USER = "user"


USUAL = [None, True, False, 0, 1, -(2**63), 2**63 - 1, 1.0, 0.0, -0.0, 1 / 3, 1e300, "", "é😀"]
USUAL += ['"\\\n\x00', '{"$', "long\n" * LONG_TEXT, "é" * LONG_TEXT, datetime.fromtimestamp(0, UTC)]
RARE = [math.nan, math.inf, 2**63, b"\xff", bytearray(b"x"), "\udcff", "\ud83d", "\ud83d\ude00"]
RARE += [Role.USER, {1}, OrderedDict(b=1, a=2), {1: 2}, {"a": 1, 2: 3}, {"$double": "NaN"}]
RARE += [{"$map": 1, "a": 2}, {"\udcff": 1, "\uffff": 2}]
KEYS = ["b", "a", "B", "", "$x", "é", "\uffff", "😀", "aa"]


def random_value(rng: random.Random, levels: int = 3) -> Any:
    if not levels or rng.random() < 0.2:
        return rng.choice(RARE if rng.random() < 0.06 else USUAL)
    items = [random_value(rng, levels - 1) for _ in range(rng.randrange(4))]
    match rng.randrange(6):
        case 0:
            return items
        case 1:
            return tuple(items)
        case 2:
            return Pair(items, random_value(rng, 0))
    return dict(zip(rng.sample(KEYS, len(items)), items, strict=True))


def samples() -> list[Any]:
    rng, deep = random.Random(1), [1]
    while len(deep) < 24:
        deep.append({"a": deep[-1]} if len(deep) % 2 else [deep[-1]])
    return [*USUAL, *RARE, *deep, *(random_value(rng) for _ in range(400))]


def outcome(function: Any, value: Any) -> Any:
    try:
        return function(value)
    except UNFIT as error:
        return type(error), str(error)


def general_json(value: Any) -> bytes:
    return values._encode(values._spelt(value, ())).encode()


def test_skipping_plain_parts_changes_no_text_and_no_error() -> None:
    for value in samples():
        assert outcome(to_json, value) == outcome(general_json, value)


def test_a_prepared_value_has_the_copy_and_the_digests_of_the_general_path() -> None:
    inserted = 0
    for value in samples():
        if not isinstance(text := outcome(general_json, value), bytes):
            assert prepared(value) is None
            continue
        expected = _sorted(values.from_json(text))
        copy, sent = replayed_and_sent("result", value)
        inserted += type(sent) is Encoded
        assert ascii(copy) == ascii(expected)
        for rest in ("skill", b"needs a form", math.nan):
            assert outcome(to_json, [rest, sent]) == outcome(general_json, [rest, expected])
        assert digest_of_data("skill", sent) == digest_of_data("skill", expected)
    assert inserted > 200


def test_copies_share_nothing_with_their_value() -> None:
    value = {"a": [{"b": []}]}
    for copy in (prepared(value)[0], copy_of(value)):
        copy["a"][0]["b"].append(1)
    assert value == {"a": [{"b": []}]}


def test_the_quick_comparison_agrees_with_the_full_one() -> None:
    stored = [as_stored([x]) for x in samples() if isinstance(outcome(to_json, [x]), bytes)]
    for value in stored:
        assert is_identical(value, copy_of(value))
    for one in stored[:60]:
        for other in stored[:60]:
            assert is_identical(one, other) == _is_identical(one, other)


@pytest.mark.parametrize("rest", [1, b"x"])
async def test_a_subtask_is_named_after_its_sorted_payload(rest: Any) -> None:
    task = FakeTask(None, skills={"echo": lambda data: data})
    payload = {"é": (1.0, "x"), "a": Pair(None, rest)}
    assert await task.offer("echo", payload) == as_stored(payload)
    text = b'["echo",{"a":{"first":%s,"second":null},"\xc3\xa9":[1.0,"x"]}]' % to_json(rest)
    assert task._log.has_used(f"echo-{hashlib.sha256(text).hexdigest()[:16]}-1")
