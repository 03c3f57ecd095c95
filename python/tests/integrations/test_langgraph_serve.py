"""Graphs as skills: crashes, and interrupts in the inbox."""

from __future__ import annotations

import asyncio
import operator
import secrets
import sys
from pathlib import Path
from typing import Annotated, Any, TypedDict

import pytest
from conftest import PATIENCE
from langchain_core.language_models import FakeListChatModel, GenericFakeChatModel
from langchain_core.tools import tool
from langgraph.graph import START, MessagesState, StateGraph
from langgraph.prebuilt import ToolNode
from langgraph.types import Send, interrupt

import starling
from starling.langgraph import Saver, serve
from starling.testing import PrivateMesh


class Notes(TypedDict):
    notes: Annotated[list[Any], operator.add]


def graph_of(**nodes: Any) -> Any:
    builder = StateGraph(Notes)
    for name, node in nodes.items():
        builder.add_node(name, node).add_edge(START, name)
    return builder.compile()


async def open_question(mesh: starling.Mesh, text: str, *seen: str) -> Any:
    while True:
        for question in await mesh.questions():
            if question.question == text and question.state == "open" and question.id not in seen:
                return question
        await asyncio.sleep(0.02)


async def test_kill_in_the_third_tool_call_repeats_only_that_call(dev: PrivateMesh) -> None:
    workers = []

    async def start(node: int, *hang: str) -> Any:
        script = Path(__file__).with_name("langgraph_worker.py")
        words = [sys.executable, script, dev.address(node), "graph-crash", *hang]
        pipe = asyncio.subprocess.PIPE
        workers.append(await asyncio.create_subprocess_exec(*words, stdin=pipe, stdout=pipe))
        return workers[-1]

    async with dev.connect(timeout=PATIENCE) as mesh:
        try:
            first = await start(2, "3")
            offer = asyncio.create_task(mesh.offer("graph-crash", {"messages": ["go"]}))
            before = await first.stdout.readuntil(b"tool 3\n")
            first.kill()
            second = await start(3)
            result = await offer
            after, _ = await second.communicate(b"\n")
        finally:
            for worker in workers:
                if worker.returncode is None:
                    worker.kill()
                await worker.communicate(b"\n")
    assert before == b"model 1\ntool 1\nmodel 2\ntool 2\nmodel 3\ntool 3\n"
    assert after == b"tool 3\nmodel 4\ntool 4\nmodel 5\n"
    assert result["messages"][-1]["content"] == "r1 r2 r3 r4"


@pytest.mark.parametrize("is_nested", [False, True])
async def test_each_interrupt_of_a_node_is_one_question(dev: PrivateMesh, is_nested: bool) -> None:
    skill, text = f"graph-{secrets.token_hex(4)}", f"Refund {secrets.token_hex(4)}?"
    asked = {"question": text, "options": ["yes", "no"], "amount": 5}
    graph = graph_of(ask=lambda _: {"notes": [interrupt(asked), interrupt(asked)]})
    async with dev.connect(timeout=PATIENCE) as mesh:
        # The task is suspended at each question, so each answer starts a new run.
        serve(mesh, skill, graph_of(inner=graph) if is_nested else graph, suspend_after=0)
        offer = asyncio.create_task(mesh.offer(skill, {"notes": []}))
        first = await open_question(mesh, text)
        assert (first.options, first.evidence["details"]) == (["yes", "no"], asked)
        await mesh.answer_question(first.id, "no")
        second = await open_question(mesh, text, first.id)
        await mesh.answer_question(second.id, "yes")
        assert await offer == {"notes": ["no", "yes"]}


async def test_parallel_interrupts_are_open_together(dev: PrivateMesh) -> None:
    graph = graph_of(
        a=lambda _: {"notes": [interrupt("Which colour?")]},
        b=lambda _: {"notes": [interrupt("Which size?")]},
    )
    async with dev.connect(timeout=PATIENCE) as mesh:
        serve(mesh, "graph-parallel", graph)
        offer = asyncio.create_task(mesh.offer("graph-parallel", {}))
        colour, size = [await open_question(mesh, f"Which {x}?") for x in ("colour", "size")]
        await mesh.answer_question(size.id, 42)
        await mesh.answer_question(colour.id, "red")
        assert await offer == {"notes": ["red", 42]}


async def test_unanswered_question_and_missing_input_are_dead_letters(dev: PrivateMesh) -> None:
    async with dev.connect(timeout=PATIENCE) as mesh:
        serve(mesh, "graph-late", graph_of(ask=lambda _: interrupt("Now?")), answer_within=0.05)
        with pytest.raises(starling.DeadLettered, match="is expired"):
            await mesh.offer("graph-late", {})
        with pytest.raises(starling.DeadLettered, match="has no data"):
            await mesh.offer("graph-late")


@pytest.mark.parametrize("keep_threads", [False, True])
def test_thread_of_a_finished_task_is_deleted_unless_kept(
    dev: PrivateMesh, keep_threads: bool
) -> None:
    skill = f"graph-{secrets.token_hex(4)}"
    graph = graph_of(name=lambda _, config: {"notes": [config["configurable"]["thread_id"]]})
    with dev.connect_sync(timeout=PATIENCE) as mesh:
        serve(mesh, skill, graph, keep_threads=keep_threads)
        (id,) = mesh.offer(skill, {})["notes"]
        assert mesh.task(id).skill == skill
        assert bool(Saver(mesh).get_tuple({"configurable": {"thread_id": id}})) == keep_threads


def test_graph_with_a_static_breakpoint_is_refused(dev: PrivateMesh) -> None:
    builder = graph_of(a=lambda _: {}).builder
    with dev.connect_sync() as mesh:
        with pytest.raises(starling.Invalid, match="interrupt_before"):
            serve(mesh, "graph-refused", builder.compile(interrupt_before=["a"]))
        with pytest.raises(TypeError, match="compiled graph"):
            serve(mesh, "graph-refused", builder)


@pytest.mark.parametrize("place", ["thread", "coroutine", "nested"])
@pytest.mark.parametrize(
    "error", [SystemExit, KeyboardInterrupt, BaseException, StopIteration, asyncio.CancelledError]
)
async def test_exit_from_a_node_fails_only_the_attempt(
    dev: PrivateMesh, place: str, error: type[BaseException]
) -> None:
    def thread(_: Notes) -> None:
        raise error(3)

    async def coroutine(state: Notes) -> None:
        thread(state)

    async def nested(state: Notes) -> None:
        await asyncio.gather(coroutine(state))

    skill = f"graph-{secrets.token_hex(4)}"
    node = {"thread": thread, "coroutine": coroutine, "nested": nested}[place]
    cause = {StopIteration: "RuntimeError", asyncio.CancelledError: "Cancelled"}.get(error)
    async with dev.connect(timeout=PATIENCE) as mesh:
        serve(mesh, skill, graph_of(leave=node))
        with pytest.raises(starling.DeadLettered, match=cause or error.__name__):
            await mesh.offer(skill, {}, attempts=1)


async def test_task_factory_of_the_application_still_makes_the_tasks(dev: PrivateMesh) -> None:
    made = []

    def factory(loop: Any, call: Any, **options: Any) -> Any:
        made.append(asyncio.Task(call, loop=loop, **options))
        return made[-1]

    async def node(_: Notes) -> Notes:
        asyncio.create_task(asyncio.sleep(1)).cancel()
        return {"notes": [asyncio.current_task() in made]}

    asyncio.get_running_loop().set_task_factory(factory)
    async with dev.connect(timeout=PATIENCE) as mesh:
        serve(mesh, "graph-factory", graph_of(node=node))
        assert await mesh.offer("graph-factory", {}) == {"notes": [True]}


async def test_interrupt_has_an_addressee_a_default_and_a_time(dev: PrivateMesh) -> None:
    late = {"question": "Wait?", "default": False, "within": 0.05}
    named = {"question": "Pay?", "options": ["yes", "no"], "to": "eva", "default": "no"}
    async with dev.connect(timeout=PATIENCE) as mesh:
        graph = graph_of(ask=lambda _: {"notes": [interrupt(named), interrupt(late)]})
        serve(mesh, "graph-fields", graph)
        task = await mesh.offer("graph-fields", {}, wait=False)
        question = await open_question(mesh, "Pay?")
        assert (question.to, question.default) == ("eva", "no")
        await mesh.answer_question(question.id, "yes", agent="eva")
        assert await mesh.result(task.id) == {"notes": ["yes", False]}


@pytest.mark.parametrize(
    ("fields", "cause"),
    [
        ({"options": [True, False]}, "options"),
        ({"options": "yes"}, "options"),
        ({"options": {"yes": "Pay"}}, "options"),
        ({"options": ["yes"], "default": "no"}, "default"),
        ({"to": ["eva"]}, "to"),
        ({"to": ""}, "to"),
        ({"within": "1h"}, "within"),
        ({"question": 7}, "question"),
        ({"draft": "x" * 100_000}, "KiB|bytes"),
    ],
)
async def test_invalid_interrupt_is_rejected_by_name(
    dev: PrivateMesh, fields: dict[str, Any], cause: str
) -> None:
    skill = f"graph-{secrets.token_hex(4)}"
    async with dev.connect(timeout=PATIENCE) as mesh:
        serve(mesh, skill, graph_of(ask=lambda _: interrupt(fields)), answer_within=0.05)
        with pytest.raises(starling.DeadLettered, match=rf"invalid interrupt: .*\b({cause})\b"):
            await mesh.offer(skill, {}, attempts=1)


@pytest.mark.parametrize("end", ["withdrawn", "unfit", "expired"])
async def test_requeue_asks_only_the_unanswered_questions_again(dev: PrivateMesh, end: str) -> None:
    skill = f"graph-{secrets.token_hex(4)}"
    within = [0.05 if end == "expired" else PATIENCE]
    graph = graph_of(
        a=lambda _: {"notes": [interrupt(f"{skill} a")]},
        b=lambda _: {
            "notes": [
                interrupt({"question": f"{skill} b", "within": within[0]}, response_schema=int)
            ]
        },
    )
    async with dev.connect(timeout=PATIENCE) as mesh:
        serve(mesh, skill, graph, suspend_after=0)
        task = await mesh.offer(skill, {}, attempts=1, wait=False)
        if end != "expired":
            first = await open_question(mesh, f"{skill} b")
            assert first.evidence["details"]["response_schema"] == {"type": "integer"}
            if end == "unfit":
                await mesh.answer_question(first.id, "many")
            else:
                await mesh.withdraw_question(first.id)
        await mesh.answer_question((await open_question(mesh, f"{skill} a")).id, "kept")
        with pytest.raises(starling.DeadLettered, match=end.replace("unfit", "response_schema")):
            await mesh.result(task.id)
        within[0] = PATIENCE
        await mesh.requeue_dead_letter(task.id)
        await mesh.answer_question((await open_question(mesh, f"{skill} b")).id, 2)
        assert await mesh.result(task.id) == {"notes": ["kept", 2]}


@pytest.mark.nightly
async def test_requeue_asks_a_question_that_was_open_at_the_dead_letter(dev: PrivateMesh) -> None:
    graph = graph_of(a=lambda _: {"notes": [interrupt("Still open?")]})
    async with dev.connect(timeout=PATIENCE) as mesh:
        serve(mesh, "graph-open", graph)
        task = await mesh.offer("graph-open", {}, within=10, wait=False)
        first = await open_question(mesh, "Still open?")
        with pytest.raises(starling.DeadLettered):
            await mesh.result(task.id)
        await mesh.question(first.id, wait=True)
        await mesh.requeue_dead_letter(task.id)
        await mesh.answer_question((await open_question(mesh, "Still open?")).id, "yes")
        assert await mesh.result(task.id) == {"notes": ["yes"]}


async def test_tool_calls_that_are_sent_apart_get_their_own_answers(dev: PrivateMesh) -> None:
    @tool
    def pay(name: str) -> str:
        """Pays a person."""
        return str(interrupt(f"Pay {name}?"))

    calls = [{"name": "pay", "args": {"name": x}, "id": x, "type": "tool_call"} for x in "ab"]
    builder = StateGraph(MessagesState).add_node("tools", ToolNode([pay]))
    builder.add_conditional_edges(START, lambda _: [Send("tools", [call]) for call in calls])
    async with dev.connect(timeout=PATIENCE) as mesh:
        serve(mesh, "graph-tools", builder.compile())
        task = await mesh.offer("graph-tools", {"messages": []}, wait=False)
        for name in "ba":
            await mesh.answer_question((await open_question(mesh, f"Pay {name}?")).id, name)
        messages = (await mesh.result(task.id))["messages"]
    assert [(each["tool_call_id"], each["content"]) for each in messages] == [
        ("a", "a"),
        ("b", "b"),
    ]


async def test_text_for_a_graph_with_fields_is_rejected(dev: PrivateMesh) -> None:
    builder = StateGraph(str).add_node("upper", lambda text: text.upper()).add_edge(START, "upper")
    async with dev.connect(timeout=PATIENCE) as mesh:
        serve(mesh, "graph-object", graph_of(a=lambda _: {}))
        serve(mesh, "graph-text", builder.compile())
        with pytest.raises(starling.DeadLettered, match=r"must be an object.*notes"):
            await mesh.offer("graph-object", "hi", attempts=1)
        assert await mesh.offer("graph-text", "hi") == "HI"


async def test_a_node_that_runs_again_replaces_its_tokens(dev: PrivateMesh) -> None:
    model = GenericFakeChatModel(messages=iter(["a b.", "c wrong.", "c d."]))

    async def speak(_: Notes) -> Notes:
        text = (await model.ainvoke("go")).content
        assert "wrong" not in text
        return {"notes": [text]}

    graph = StateGraph(Notes).add_sequence([("one", speak), ("two", speak)]).add_edge(START, "one")
    async with dev.connect(timeout=PATIENCE) as mesh:
        serve(mesh, "graph-stream", graph.compile(), stream=True)
        assert await mesh.offer("graph-stream", {}, id="tokens") == {"notes": ["a b.", "c d."]}
        assert [x.data async for x in mesh.output("tokens")] == ["a", " ", "b.", "c", " ", "d."]


async def test_discarded_responses_are_not_in_the_output(dev: PrivateMesh) -> None:
    broken = FakeListChatModel(responses=["bad"], error_on_chunk_number=2)
    model = broken.with_fallbacks([FakeListChatModel(responses=["ok"])])

    async def cached(_: Notes) -> None:
        if starling.current_task().attempt == 1:
            await model.ainvoke("go")
            raise ConnectionError

    async def twice(_: Notes) -> None:
        await model.ainvoke("go")
        await model.ainvoke("go")

    graph = StateGraph(Notes).add_sequence([cached, twice]).add_edge(START, "cached")
    async with dev.connect(timeout=PATIENCE) as mesh:
        serve(mesh, "graph-fallback", graph.compile(), stream=True)
        await mesh.offer("graph-fallback", {}, id="fallback")
        assert "".join([each.data async for each in mesh.output("fallback")]) == "okok"
