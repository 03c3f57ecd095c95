"""Skills as tools of Pydantic AI, and durable agents. It needs the extra `pydantic-ai`.

    Agent(model, name="shop", capabilities=[Durability()], toolsets=[toolset(mesh, skills=[...])])

A step is named by its operation, its scope and the number of equal ones before it. The scope is
the run of the agent, which its prompt and history identify, and the id of the tool call. Concurrent
runs and tool calls therefore find their own steps, in whichever order a replay starts them.

If a run fails because of a model's response, a further step marks that response as discarded. Later
attempts replay the run up to there, and continue in a new scope.
"""

from __future__ import annotations

import asyncio
import copy
import hashlib
import json
from collections.abc import AsyncIterable, AsyncIterator, Awaitable, Callable, Iterable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from dataclasses import dataclass
from typing import Any

from .durations import Duration
from .encoding import with_sorted_sets
from .extras import needs
from .runs import in_loop
from .skill_tools import WITHIN, Connection, SkillTools, worker_loop
from .task import Task, current_task
from .tools import ToolDefinition

with needs("pydantic-ai"):
    from pydantic_ai import (
        AgentRunResult,
        PartDeltaEvent,
        PartStartEvent,
        RunContext,
        TextPart,
        TextPartDelta,
        ToolCallPart,
        ToolFailed,
        UnexpectedModelBehavior,
    )
    from pydantic_ai import ToolDefinition as ModelTool
    from pydantic_ai.durable_exec import (
        BaseDurabilityCapability,
        DurabilityEngineSpec,
        DurableOperationBackend,
        JournalCallableOperationBackend,
        ModelRequestId,
        RoleBasedOperationConfig,
    )
    from pydantic_ai.toolsets import AbstractToolset, ToolsetTool
    from pydantic_core import SchemaValidator, core_schema, to_json

    from .pydantic_ai_codec import Codec

_ANY_OBJECT = SchemaValidator(core_schema.dict_schema())  # the node checks the contract

# Of one run. Each new step resets the task's count of failed attempts, so that cannot end them.
DISCARDS_MAX = 4


@dataclass(slots=True)
class _Run:
    """One run of a durable agent."""

    discards: int = 0  # responses that this replay has passed over
    request: str = ""  # the step of the newest response
    error: BaseException | None = None  # the last that a step raised


# It is None outside the run of a durable agent.
_current: ContextVar[tuple[_Run, str] | None] = ContextVar("starling_agent_scope", default=None)


def _scope() -> str:
    current = _current.get()
    return f"{current[1]}#{current[0].discards}" if current else ""


@contextmanager
def _inside(run: _Run, scope: str) -> Iterator[None]:
    token = _current.set((run, scope))
    try:
        yield
    finally:
        _current.reset(token)


def _identity(ctx: RunContext[Any], task: Task[Any]) -> str:
    """A digest of what was said. Times, ids and system prompts can differ in a replay."""
    said = [
        [part.part_kind, *(getattr(part, name, None) for name in ("tool_name", "args", "content"))]
        for message in ctx.messages
        for part in message.parts
        if part.part_kind != "system-prompt"
    ]
    text = to_json([ctx.prompt, said], bytes_mode="base64", fallback=lambda x: type(x).__name__)
    if task._log.has_exact_names:
        text = to_json(with_sorted_sets([ctx.prompt, said], json.loads(text)))
    return hashlib.sha256(text).hexdigest()


def _is_discarded(task: Task[Any], request: str) -> bool:
    """The same attempt still replays the response, since its handler may catch the error."""
    mark = task._log.recorded.get(f"{request}/discarded")
    return mark is not None and mark["value"] != task.attempt


async def _step(task: Task[Any], name: str, body: Callable[[], Awaitable[Any]]) -> Any:
    """Records JSON text, because a stored map sorts its keys and has at most 15 levels."""

    async def encoded() -> str:
        return json.dumps(await body(), separators=(",", ":"))

    here = asyncio.get_running_loop()
    step = task.step(name, lambda: in_loop(here, encoded()))
    return json.loads(await in_loop(worker_loop(), step))


class _Backend(JournalCallableOperationBackend[None]):
    async def execute(
        self,
        *,
        operation_id: object,
        name: str,
        body: Callable[[], Awaitable[object]],
        **_more: object,
    ) -> object:
        task = current_task()
        if task is None:
            return await body()
        agent, _separator, operation = name.partition("__")
        label = f"{agent}.{operation.rpartition('.call_tool:')[2]}"
        run, _ = _current.get() or (_Run(), "")
        step = task._log.name_of_call(label, [name, _scope()])
        if isinstance(operation_id, ModelRequestId):
            while _is_discarded(task, step):
                task._log.choices.has_replayed = True  # so the next response counts as progress
                run.discards += 1
                step = task._log.name_of_call(label, [name, _scope()])
            run.request = step
        try:
            return await _step(task, step, body)
        except UnexpectedModelBehavior as error:
            run.error = error  # it is not recorded, so the next attempt repeats this step anyway
            raise


async def _emitting(events: AsyncIterable[Any]) -> AsyncIterator[Any]:
    task = current_task()
    async for event in events:
        text = ""
        if isinstance(event, PartStartEvent) and isinstance(event.part, TextPart):
            text = event.part.content
        elif isinstance(event, PartDeltaEvent) and isinstance(event.delta, TextPartDelta):
            text = event.delta.content_delta
        if text and task is not None:
            await in_loop(worker_loop(), task._emit_text(text, {}))
        yield event


class Durability(BaseDurabilityCapability[Any]):
    """Records each model request and tool call of an agent as a step of the current task.

    Outside the handler of a skill it has no effect. The agent needs a `name`. With `stream=True`,
    it emits the text of each response as the task's output.
    """

    engine_spec = DurabilityEngineSpec(
        engine_name="Starling",
        durable_unit_noun="step",
        durable_container_noun="task",
        codec=Codec(),
        unsupported_runtime_toolset_kinds=frozenset({"function", "mcp", "dynamic"}),
        steps_identified_by_start_order=True,
    )

    def __init__(self, *, stream: bool = False, **options: Any) -> None:
        handler = options.pop("event_stream_handler", None)

        async def emit(ctx: RunContext[Any], events: AsyncIterable[Any]) -> None:
            emitted = _emitting(events)
            if handler is not None:
                await handler(ctx, emitted)
            async for _ in emitted:
                pass

        super().__init__(event_stream_handler=emit if stream else handler, **options)

    @property
    def in_durable_context(self) -> bool:
        return current_task() is not None

    def get_durable_operation_backend(self) -> DurableOperationBackend[None]:
        config = RoleBasedOperationConfig(model=None, event=None, capability=None, tool=None)
        return _Backend(agent_name=self.name, default_model_id=self.default_model_id, config=config)

    async def wrap_run(self, ctx: RunContext[Any], *, handler: Any) -> AgentRunResult[Any]:
        task, run = current_task(), _Run()
        if task is None:
            return await super().wrap_run(ctx, handler=handler)
        try:
            with _inside(run, task._log.name_of_call(self.name, [_identity(ctx, task), _scope()])):
                return await super().wrap_run(ctx, handler=handler)
        except UnexpectedModelBehavior as error:
            if run.request and error is not run.error and run.discards < DISCARDS_MAX:
                mark = task.step(f"{run.request}/discarded", lambda: task.attempt)
                await in_loop(worker_loop(), mark)
            raise

    async def wrap_tool_execute(
        self, ctx: RunContext[Any], *, call: ToolCallPart, **more: Any
    ) -> Any:
        current = _current.get()
        if current is None:
            return await super().wrap_tool_execute(ctx, call=call, **more)
        with _inside(current[0], f"{_scope()}/{ctx.run_step}/{call.tool_call_id}"):
            return await super().wrap_tool_execute(ctx, call=call, **more)

    async def durable_sleep(self, seconds: float) -> None:
        """Waits without a worker between two polls of a model's background job."""
        task = current_task()
        if task is None:
            return await asyncio.sleep(seconds)
        name = task._log.name_of_call(f"{self.name}.sleep", _scope())
        return await in_loop(worker_loop(), task.sleep(name, seconds))


class _Toolset(AbstractToolset[Any]):
    """Pydantic AI makes no steps of its calls, so a task can be suspended while a skill works."""

    def __init__(self, selection: SkillTools) -> None:
        self._selection = selection
        self._definitions: dict[str, ToolDefinition] = {}

    @property
    def id(self) -> None:
        return None

    async def for_run(self, ctx: RunContext[Any]) -> AbstractToolset[Any]:
        fresh = copy.copy(self)
        fresh._definitions = {}
        return fresh

    async def get_tools(self, ctx: RunContext[Any]) -> dict[str, ToolsetTool[Any]]:
        if not self._definitions:
            found = await asyncio.to_thread(self._selection.fetch)
            self._definitions = {each.name: each for each in found}
        return {name: self._tool_of(each) for name, each in self._definitions.items()}

    def _tool_of(self, tool: ToolDefinition) -> ToolsetTool[Any]:
        shown = ModelTool(
            name=tool.name,
            description=tool.description,
            parameters_json_schema=tool.input_schema,
            strict=False,
        )
        return ToolsetTool(toolset=self, tool_def=shown, max_retries=1, args_validator=_ANY_OBJECT)

    async def call_tool(
        self, name: str, tool_args: dict[str, Any], ctx: RunContext[Any], tool: ToolsetTool[Any]
    ) -> Any:
        definition, task, scope = self._definitions[name], current_task(), _scope()
        step = task._log.name_of_call(name, scope) if task and scope else None

        def call() -> Awaitable[tuple[str, bool]]:
            return self._selection.call(definition, tool_args, step)

        if task and step and not definition.skill:
            text, is_error = await _step(task, step, call)
        else:
            text, is_error = await call()
        if is_error:
            raise ToolFailed(text)
        return text


def toolset(
    mesh: Connection,
    *,
    skills: Iterable[str] = (),
    tools: Iterable[str] = (),
    within: Duration | None = WITHIN,
) -> AbstractToolset[Any]:
    """Returns one tool for each skill and built-in tool. Each run reads their definitions again.

    Args:
        mesh: A connection, or a starling.Agent, which need not be running yet.
        skills: The skills. Each has its worker's description, and its contract as the schema.
        tools: The names of built-in tools, or of their groups.
        within: The seconds after which the task of a skill fails. None means no limit.

    Raises:
        Invalid: Nothing is selected, or `within` is not positive.
    """
    return _Toolset(SkillTools(mesh, skills, tools, within))
