"""The conflict ladder on real nodes. One partition makes all conflicts; each test reads its own."""

from __future__ import annotations

import asyncio
import json
import re
import subprocess
import sys
from collections import Counter
from collections.abc import Iterator
from contextlib import ExitStack
from typing import Any, NamedTuple

import pytest
from mesh import await_true

import starling
from starling.testing import PrivateMesh

LADDER = {"negotiate": "30s", "arbiter": "judge", "escalate": "human"}
RULES: dict[str, dict[str, Any]] = {
    "rule/": {"conflicts": {"merge": "priority", "priority": ["cid", "ann", "bob"], **LADDER}},
    "all/": {"conflicts": LADDER},
    "late/": {"conflicts": {"negotiate": "300ms", "arbiter": "judge"}},
    "absent/": {"conflicts": {"arbiter": "nobody"}},
    "owned/": {"owners": "ann", "conflicts": {"escalate": "eva"}},
    "shell/": {"conflicts": {"arbiter": "script"}},
    "moved/": {"conflicts": {"arbiter": "twin"}},
    "record/": {"conflicts": {"arbiter": "picker"}},
    "same/": {"conflicts": {"negotiate": "30s"}},
    "door/": {"conflicts": {"escalate": "human"}},
    "many/": {"conflicts": {"arbiter": "judge"}},
}
MANY = [f"many/{number}" for number in range(60)]
KEYS = ["rule/a", "all/agreed", "all/judged", "all/asked", "all/overwritten", "all/raising"]
KEYS += ["late/a", "absent/a", "owned/a", "shell/a", "moved/a", "record/a", "same/a", *MANY]
SCRIPT = "import json, sys; print(sum(v['value'] for v in json.load(sys.stdin)['values']))"
PICKER = """import json, sys
print(json.dumps(min(json.load(sys.stdin)['values'], key=lambda each: each['value'])))"""


class Ladder(NamedTuple):
    mesh: PrivateMesh
    nodes: list[starling.SyncMesh]  # ann, bob and judge
    twins: dict[int, starling.SyncMesh]
    twins_asked: list[int]
    hanging: list[str]


def register_handlers(ladder: Ladder) -> None:
    ann, bob, judge = ladder.nodes

    @ann.on_conflict
    async def highest(conflict: starling.ConflictRequest) -> Any:
        if conflict.key == "late/a":
            ladder.hanging.append(conflict.key)
            try:
                await asyncio.Event().wait()
            finally:
                ladder.hanging.pop()
        return max(conflict.values, key=lambda each: each.value)

    @bob.on_conflict
    def stubborn(conflict: starling.ConflictRequest) -> Any:
        if conflict.key == "all/raising":
            raise ValueError("no idea")
        return 2 if conflict.key in ("all/agreed", "late/a") else 0

    @judge.on_conflict
    def rule(conflict: starling.ConflictRequest) -> Any:
        assert conflict.role == "arbiter"
        return None if conflict.key in ("all/asked", "all/overwritten") else {"judged": True}

    for node, twin in ladder.twins.items():

        async def first_hangs(conflict: starling.ConflictRequest, node: int = node) -> int:
            ladder.twins_asked.append(node)
            if len(ladder.twins_asked) == 1:
                await asyncio.Event().wait()
            return node

        twin.on_conflict(first_hangs)
    for each in (*ladder.nodes, *ladder.twins.values()):
        each.ready()


@pytest.fixture(scope="module")
def ladder() -> Iterator[Ladder]:
    with PrivateMesh() as mesh, ExitStack() as stack:

        def connect(agent: str, node: int) -> starling.SyncMesh:
            return stack.enter_context(mesh.connect_sync(agent, node=node))

        ann, bob, judge = connect("ann", 1), connect("bob", 2), connect("judge", 3)
        twins = {node: connect("twin", node) for node in (1, 3)}
        made = Ladder(mesh, [ann, bob, judge], twins, [], [])
        ann.apply_policy({"records": RULES})
        register_handlers(made)
        for name, code in (("script", SCRIPT), ("picker", PICKER)):
            words = ["run", "--on-conflict", "--as", name, "--node", mesh.address(3)]
            script = stack.enter_context(
                subprocess.Popen([mesh.program, *words, "--", sys.executable, "-c", code])
            )
            stack.callback(script.terminate)
        await_true(lambda: {"script", "picker"} <= {each.agent for each in judge.agents()})
        owner = connect("ann", 2)
        namesakes = [connect("cid", 1), connect("cid", 2)]
        namesakes[0].on_conflict(lambda conflict: 1)
        namesakes[1].on_conflict(lambda conflict: 2)
        for each in namesakes:
            each.ready()
        writers = {"owned/a": [ann, owner], "same/a": namesakes}
        ann.set("door/a", "open", copies=3)
        mesh.cut(2)
        for key in KEYS:
            first, second = writers.get(key, [ann, bob])
            first.set(key, 1)
            second.set(key, 2)
        ann.add("types/a", 5)
        bob.set("types/a", 7)
        ann.set("door/a", "locked")
        bob.delete("door/a")
        mesh.heal()
        yield made


def command(ladder: Ladder, *words: str) -> str:
    line = [ladder.mesh.program, *words, "--node", ladder.mesh.address(1)]
    return subprocess.run(line, stdout=subprocess.PIPE, text=True, check=True).stdout


def ended(ladder: Ladder, key: str, value: Any) -> starling.Escalation:
    """The one escalation of the key, once every node shows its end and the value."""

    def end_at(node: starling.SyncMesh) -> starling.Escalation:
        await_true(lambda: (now := node.get(key)).value == value and not now.conflicted)
        (one,) = await_true(
            lambda: [each for each in node.escalations(key=key) if each.state != "open"]
        )
        return one

    first, *others = map(end_at, ladder.nodes)
    assert others == [first, first]
    return first


def question_of(ladder: Ladder, key: str) -> str:
    question = await_true(lambda: "".join(e.question for e in ladder.nodes[0].escalations(key=key)))
    await_true(lambda: ladder.mesh.run("inbox", "show", question).returncode == 0)
    return question


def resolved_by_hand(node: starling.SyncMesh) -> int:
    return int(re.findall(r'rung="manual"\} (\d+)', node.metrics())[0])


def test_a_priority_rule_settles_without_an_escalation(ladder: Ladder) -> None:
    ended(ladder, "all/agreed", 2)  # so the partition is over
    for node in ladder.nodes:
        assert (node.get("rule/a").value, node.get("rule/a").conflicted) == (1, False)
        assert not node.escalations("rule/")


def test_equal_proposals_of_the_writers_resolve_it(ladder: Ladder) -> None:
    end = ended(ladder, "all/agreed", 2)
    assert (end.state, end.rung, end.passed) == ("resolved", "negotiation", [])
    assert sorted(end.by.split(", ")) == ["ann", "bob"]


@pytest.mark.parametrize(
    ("key", "why"),
    [
        ("all/judged", "proposed different values"),
        ("all/raising", "bob: ValueError: no idea"),
        ("late/a", "negotiation: "),  # on a slow machine bob is late too
    ],
)
def test_the_arbiter_decides_what_the_writers_do_not(ladder: Ladder, key: str, why: str) -> None:
    end = ended(ladder, key, {"judged": True})
    assert (end.rung, end.by, ladder.nodes[0].get(key).agent) == ("arbiter", "judge", "judge")
    assert why in end.passed[0]
    assert end.passed[0] in ladder.mesh.run("conflict", "show", key).stdout
    await_true(lambda: not ladder.hanging)  # a handler that is late is cancelled


def test_a_person_decides_what_the_arbiter_passes(ladder: Ladder) -> None:
    question = question_of(ladder, "all/asked")
    (listed,) = json.loads(ladder.mesh.run("conflict", "ls", "all/asked", "--json").stdout)["items"]
    assert (listed["rung"], listed["state"]) == ("human", "open")
    assert ladder.mesh.run("inbox", "answer", question, "ann", "--as", "eva").returncode == 0
    end = ended(ladder, "all/asked", 1)
    assert (end.rung, end.by, len(end.passed)) == ("human", "eva", 2)


def test_an_overwritten_conflict_withdraws_its_question(ladder: Ladder) -> None:
    question = question_of(ladder, "all/overwritten")
    await_true(lambda: ladder.nodes[1].get("all/overwritten").conflicted)
    ladder.nodes[1].set("all/overwritten", 7)
    assert ended(ladder, "all/overwritten", 7).state == "superseded"
    await_true(lambda: "withdrawn" in ladder.mesh.run("inbox", "show", question, "--json").stdout)


def test_a_conflict_remains_if_every_rung_passes(ladder: Ladder) -> None:
    ann = ladder.nodes[0]
    (end,) = await_true(
        lambda: [each for each in ann.escalations("absent/") if each.state != "open"]
    )
    assert (end.state, len(ann.conflicts("absent/")["absent/a"])) == ("unresolved", 2)
    assert "no handler" in end.passed[0]
    with pytest.raises(starling.NotFound):
        ann.resolve_conflict("absent/a", take="no.such.version")
    with pytest.raises(starling.Invalid):
        ann.resolve_conflict("absent/a")
    before = resolved_by_hand(ann)
    ann.resolve_conflict("absent/a", 5)
    assert resolved_by_hand(ann) == before + 1
    shown = ladder.mesh.run("conflict", "show", "absent/a", "--node", ladder.mesh.address(1))
    assert "starling history absent/a" in shown.stdout
    assert (ann.get("absent/a").value, ann.conflicts("absent/")) == (5, {})


def test_only_the_addressee_resolves_under_an_owned_prefix(ladder: Ladder) -> None:
    question_of(ladder, "owned/a")
    resolve = ("conflict", "resolve", "owned/a", "--value", "9", "--as")
    assert "belongs to ann" in ladder.mesh.run(*resolve, "max").stderr
    assert ladder.mesh.run(*resolve, "eva").returncode == 0
    end = ended(ladder, "owned/a", 9)
    assert (end.rung, end.by) == ("manual", "eva")


def test_a_shell_program_arbitrates(ladder: Ladder) -> None:
    assert ended(ladder, "shell/a", 3).by == "script"


def test_a_record_that_a_shell_program_prints_stands_for_its_value(ladder: Ladder) -> None:
    assert ended(ladder, "record/a", 1).by == "picker"


def test_an_agent_that_wrote_at_two_nodes_proposes_at_both(ladder: Ladder) -> None:
    ann = ladder.nodes[0]
    (end,) = await_true(lambda: [each for each in ann.escalations("same/") if each.state != "open"])
    assert end.passed == ["negotiation: two programs named cid proposed different values"]


def test_the_command_shows_two_types_and_keeps_the_one_that_is_taken(ladder: Ladder) -> None:
    ann = ladder.nodes[0]
    rivals = await_true(lambda: ann.conflicts("types/"))["types/a"]
    assert "(counter) 5" in command(ladder, "conflict", "ls", "types/")
    assert "(lww) 7" in command(ladder, "conflict", "show", "types/a")
    (counter,) = (each for each in rivals if each.document["type"] == "counter")
    taken = command(ladder, "conflict", "resolve", "types/a", "--take", counter.version)
    assert taken == "types/a  (counter) 5\n"
    assert ann.get("types/a").value == 5


def test_a_person_sees_a_delete_in_the_inbox_and_chooses_it(ladder: Ladder) -> None:
    ann = ladder.nodes[0]
    (escalation,) = await_true(lambda: [x for x in ann.escalations("door/") if x.question])
    assert "(deleted)" in command(ladder, "conflict", "ls", "door/")
    assert "(deleted) by bob" in command(ladder, "inbox", "show", escalation.question)
    ann.answer_question(escalation.question, "bob")
    ended(ladder, "door/a", None)
    assert "resolved   (deleted)  by ann" in command(ladder, "conflict", "show", "door/a")


def test_another_session_is_asked_when_the_first_one_ends(ladder: Ladder) -> None:
    first = await_true(lambda: ladder.twins_asked)[0]
    ladder.twins[first].close()
    assert ended(ladder, "moved/a", 4 - first).by == "twin"


def test_many_conflicts_are_resolved_and_each_is_counted_once(ladder: Ladder) -> None:
    for key in MANY:
        ended(ladder, key, {"judged": True})
    sums: Counter[str] = Counter()
    for node in ladder.nodes:
        for name, count in re.findall(r"^starling_(\S+) (\d+)$", node.metrics(), re.M):
            sums[name] += int(count)
    assert sums["shared_writes_conflicted_total"] == len(KEYS)
    assert sums['conflicts_ended_total{rung="rule"}'] == 1
    assert sums['conflicts_ended_total{rung="negotiation"}'] == 1
    assert sums['conflicts_ended_total{rung="arbiter"}'] >= len(MANY)


@pytest.mark.parametrize(
    ("conflicts", "field"),
    [
        ({"merge": "priority"}, "priority"),
        ({"merge": "priority", "priority": ["ann", "ann"]}, "priority"),
        ({"negotiate": 2}, "negotiate"),
        ({"arbiter_within": "1s"}, "arbiter_within"),
        ({"merge": "latest", "arbiter": "judge"}, "arbiter"),
    ],
)
def test_an_invalid_ladder_is_refused(ladder: Ladder, conflicts: Any, field: str) -> None:
    with pytest.raises(starling.PolicyMalformed, match=rf"conflicts\.{field}: "):
        ladder.nodes[0].check_policy({"records": {"x/": {"conflicts": conflicts}}})
