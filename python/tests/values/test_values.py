"""A value comes back as it was given, or is refused by name, on every path that carries one."""

from __future__ import annotations

import asyncio
import itertools
import json
import math
import random
import struct
import subprocess
from collections.abc import Awaitable, Callable
from types import GenericAlias
from typing import Any

import pytest

import starling
from starling.codec.values import LONG_TEXT, from_json, to_json
from starling.testing import PrivateMesh

NAMES = (f"values{number}" for number in itertools.count())


def nested(levels: int) -> Any:
    return [nested(levels - 1)] if levels else 1


def circular() -> Any:
    value: list[Any] = []
    value.append(value)
    return value


CARRIED = [
    0,
    False,
    "",
    {},
    b"",
    b"\x00\xff",
    [2, 2.0, True, None, -0.0, 5e-324, 1e23, 2**63 - 1, -(2**63), "\x00\n\u2028😀"],
    [math.nan, math.inf, -math.inf],
    {"17": "open", "": {"true": b"a"}},
    {"name\udcff": "caf\udce9"},  # file names that are not UTF-8, as os.listdir() returns them
    {"$base64": "AP8="},
    [{"$base64": "?"}, {"$base64-text": "AP9="}, {"$double": "NaN"}, {"$map": [["a", 1]]}],
    [{"$map": {"$map": []}}, {"$base64": b"a"}, {"$ref": "#"}],
    nested(14),
]
REFUSED = [
    ({17: "open"}, TypeError, "17"),
    ({"a": [{"b": {True: 1}}]}, TypeError, "True"),
    ({"a": {None: 1}}, TypeError, "None"),
    ({1.5: b"x"}, TypeError, "1.5"),
    ({(1, 2): 1}, TypeError, r"\(1, 2\)"),
    ({b"k": 1}, TypeError, "b'k'"),
    ({"a": {1, 2}}, TypeError, "set"),
    ({"a": 2**63}, starling.NumberInexact, "9223372036854775808"),
    ({"a": -(10**5000)}, starling.NumberInexact, "bits"),
    (dict.fromkeys(["a\ud83c", "a\ud83d"]), starling.TextNotUtf8, "two keys"),
    ({"a": nested(15)}, starling.ValueTooDeep, "15"),
    ({"a": nested(200)}, starling.ValueTooDeep, "15"),
    ({"a": circular()}, starling.ValueTooDeep, "15"),
]


def spelling(value: Any) -> str:
    """Equal for values of the same types and contents, NaN included."""
    if isinstance(value, dict):
        return ascii(sorted((key, spelling(item)) for key, item in value.items())) + "map"
    return ascii([*map(spelling, value)] if isinstance(value, list) else value)


async def first_event(mesh: starling.Mesh, type: str) -> starling.Event:
    events = mesh.events(type, since="start")
    try:
        return await anext(events)
    finally:
        await events.aclose()


async def state(mesh: starling.Mesh, name: str, value: Any) -> Any:
    await mesh.set(name, value)
    return (await mesh.get(name)).value


async def patch(mesh: starling.Mesh, name: str, value: Any) -> Any:
    await mesh.patch(name, value)
    return (await mesh.get(name)).value


async def element(mesh: starling.Mesh, name: str, value: Any) -> Any:
    await mesh.insert(name, value)
    return (await mesh.get(name)).value[0]


async def register(mesh: starling.Mesh, name: str, value: Any) -> Any:
    await mesh.register_cas(name, value, if_version=0)
    return (await mesh.register_get(name)).value


async def task(mesh: starling.Mesh, name: str, value: Any) -> Any:
    mesh.skill(name)(lambda data: data)
    await mesh.ready()
    return await mesh.offer(name, value)


async def event(mesh: starling.Mesh, name: str, value: Any) -> Any:
    await mesh.publish(name, value)
    return (await first_event(mesh, name)).data


async def message(mesh: starling.Mesh, name: str, value: Any) -> Any:
    """There and back: as a message, then as its reply."""
    async with starling.connect(name) as ann, starling.connect(name + "b") as bob:
        await ann.send(bob.agent, value)
        anns, bobs = ann.mail(), bob.mail()
        try:
            received = await anext(bobs)
            await received.reply(received.data)
            return (await anext(anns)).data
        finally:
            await anns.aclose()
            await bobs.aclose()


Path = Callable[[starling.Mesh, str, Any], Awaitable[Any]]
PATHS = [state, patch, element, register, task, event, message]


@pytest.mark.parametrize("path", PATHS)
async def test_a_value_comes_back_as_it_was_given(dev: PrivateMesh, path: Path) -> None:
    async with starling.connect("ann") as mesh:
        for value in CARRIED:
            assert spelling(await path(mesh, next(NAMES), value)) == spelling(value)


@pytest.mark.parametrize("path", PATHS)
async def test_a_value_that_would_change_is_refused_by_name(dev: PrivateMesh, path: Path) -> None:
    async with starling.connect("ann") as mesh:
        for value, error, named in REFUSED:
            name = next(NAMES)
            with pytest.raises(error, match=named):
                await path(mesh, name, value)
            assert not await mesh.get(name)


@pytest.mark.parametrize("batch", [None, 4])
async def test_a_group_receives_emits_and_sets_values_unchanged(
    dev: PrivateMesh, batch: int | None
) -> None:
    async with starling.connect("ann") as mesh:
        name = next(NAMES)

        @mesh.on(name, group=name, out=name + ".out", batch=batch)
        async def copy(given: Any) -> Any:
            (each,) = given if batch else [given]
            each.set(f"{name}/{each.id}", each.data)
            return each.data

        await mesh.ready()
        outputs = mesh.events(name + ".out", since="start")
        for number, value in enumerate(CARRIED):
            await mesh.publish(name, value, id=str(number))
            assert spelling((await anext(outputs)).data) == spelling(value)
            assert spelling((await mesh.get(f"{name}/{number}")).value) == spelling(value)
        await outputs.aclose()


async def test_a_result_that_would_change_fails_the_task_with_the_cause(dev: PrivateMesh) -> None:
    async with starling.connect("ann") as mesh:
        name = next(NAMES)
        mesh.skill(name)(lambda number: REFUSED[number][0])
        await mesh.ready()
        for number in range(len(REFUSED)):
            with pytest.raises(starling.DeadLettered) as dead:
                await mesh.offer(name, number)
            assert "the result cannot be stored" in str(
                (await mesh.dead_letter(dead.value.id)).document
            )


async def test_an_output_that_would_change_is_dead_lettered(dev: PrivateMesh) -> None:
    # The event around an output takes one of the 15 levels.
    outputs = [value for value, _, _ in REFUSED] + [nested(15), "x" * 2**21]
    async with starling.connect("ann") as mesh:
        name = next(NAMES)
        mesh.on(name, group=name, out=name + ".out")(
            lambda event: "last" if event.data == "last" else outputs[event.data]
        )
        await mesh.ready()
        for data in [*range(len(outputs)), "last"]:
            await mesh.publish(name, data)
        assert (await first_event(mesh, name + ".out")).data == "last"
        dead = (await mesh._node.call("GET", "/v1/dead-events"))["items"]
        assert len([each for each in dead if each["group"] == name]) == len(outputs)


async def test_event_set_refuses_in_the_handler(dev: PrivateMesh) -> None:
    async with starling.connect("ann") as mesh:
        name = next(NAMES)
        errors: asyncio.Queue[type] = asyncio.Queue()
        attempts = [(name, value, error) for value, error, _ in REFUSED] + [(17, 1, TypeError)]

        @mesh.on(name, group=name)
        async def store(event: starling.Event) -> None:
            for key, value, _ in attempts:
                try:
                    event.set(key, value)
                    errors.put_nowait(type(None))
                except Exception as error:
                    errors.put_nowait(type(error))

        await mesh.ready()
        await mesh.publish(name)
        assert [await errors.get() for _ in attempts] == [error for _, _, error in attempts]


async def test_a_refused_reply_leaves_the_message_unconfirmed(dev: PrivateMesh) -> None:
    async with starling.connect(next(NAMES)) as mesh:
        await mesh.send(mesh.agent, "question")
        inbox = mesh.mail()
        question = await anext(inbox)
        with pytest.raises(TypeError):
            await question.reply({17: "open"})
        with pytest.raises(starling.ValueTooDeep):
            await question.reply(nested(15))
        await question.reply("answer")
        assert (await anext(inbox)).data == "answer"
        await inbox.aclose()


async def test_a_failure_reason_may_contain_surrogates(dev: PrivateMesh) -> None:
    async with starling.connect("ann") as mesh:
        name = next(NAMES)

        @mesh.skill(name)
        async def reject(data: Any) -> None:
            raise starling.Reject("cannot read caf\udce9")

        await mesh.ready()
        with pytest.raises(starling.DeadLettered):
            await mesh.offer(name)


async def test_every_double_comes_back(dev: PrivateMesh) -> None:
    doubles = list(struct.unpack("5000d", random.Random(1).randbytes(40_000)))
    doubles += [2.0**power for power in range(-1074, 1024)]
    async with starling.connect("ann") as mesh:
        assert spelling(await state(mesh, next(NAMES), doubles)) == spelling(doubles)


def test_an_error_says_where_in_the_value_the_fault_is() -> None:
    with pytest.raises(TypeError, match=r"key 17 in value\['rows'\]\[1\]"):
        to_json({"value": {"rows": [{}, {17: "open"}]}})


def test_a_map_that_the_node_does_not_escape_stays_a_map() -> None:
    assert from_json(b'{"$base64-text":"AP9="}') == {"$base64-text": "AP9="}


def test_a_tuple_is_sent_as_a_list() -> None:
    assert from_json(to_json({"value": (1, (b"a",))})) == {"value": [1, [b"a"]]}


async def test_starling_run_fails_a_task_whose_result_is_too_deep(dev: PrivateMesh) -> None:
    name = next(NAMES)
    words = [dev.program, "run", "--skill", name, "--", "echo", str(nested(16))]
    with subprocess.Popen(words, env=dev.environment, stdout=subprocess.DEVNULL) as worker:
        try:
            async with starling.connect("ann") as mesh:
                with pytest.raises(starling.DeadLettered, match="more than 15"):
                    await mesh.offer(name)
        finally:
            worker.terminate()


def test_long_strings_are_encoded_as_the_json_module_does() -> None:
    class Masked(str):
        def __str__(self) -> str:
            return "***"

    long = "x" * LONG_TEXT
    ends = [*map(chr, range(130)), '\\n\n"\\"\r\t\\', '"\0', '"' * LONG_TEXT]
    for text in [Masked(long), *(end + long + end for end in ends)]:
        assert to_json(text) == json.dumps(text, ensure_ascii=False).encode()
    assert from_json(to_json(long + "\udcff")) == long + "\udcff"


@pytest.mark.parametrize("text", ["=", "AAAA=", "AAAA====", "AAAAAP9=", "AAAAAB==", "AA==AAAA"])
def test_base64_that_is_not_canonical_stays_a_map(text: str) -> None:
    assert from_json(json.dumps({"$base64": text}).encode()) == {"$base64": text}


async def test_a_worker_whose_schema_is_too_deep_for_the_node_serves(dev: PrivateMesh) -> None:
    def count(data: Any) -> int:
        return len(data)

    deep: Any = int
    for _ in range(17):
        deep = GenericAlias(list, deep)
    count.__annotations__["data"] = deep
    async with starling.connect("ann") as mesh:
        mesh.skill(name := next(NAMES))(count)
        await mesh.ready()
        assert await mesh.offer(name, [[]]) == 1
