"""Skills as tools of Pydantic AI, and durable agents. It needs the extra `pydantic-ai`.

Agent(model, name="shop", capabilities=[Durability()], toolsets=[toolset(mesh, skills=[...])])
"""

from __future__ import annotations

import asyncio
import copy
import hashlib
import json
from collections.abc import AsyncIterable, AsyncIterator, Awaitable, Callable, Iterable
from typing import Any

from .adapters import agent_steps, metering
from .adapters.agent_steps import DISCARDS_MAX as DISCARDS_MAX
from .adapters.agent_steps import AgentRun, inside, scope, worker_loop
from .adapters.extras import needs
from .adapters.metering import Tokens
from .adapters.outages import note_failure
from .adapters.skill_tools import WITHIN, Connection, SkillTools
from .codec.encoding import with_sorted_sets
from .durations import Duration
from .steps.step_log import current_step
from .task import Task, current_task
from .tools import ToolDefinition
from .workers.runs import in_loop

with needs("pydantic-ai"):
    from pydantic_ai import (
        AgentRunResult,
        FallbackExceptionGroup,
        ModelAPIError,
        ModelResponse,
        ModelRetry,
        PartDeltaEvent,
        PartStartEvent,
        RunContext,
        RunUsage,
        TextPart,
        TextPartDelta,
        ToolCallPart,
        ToolFailed,
        UnexpectedModelBehavior,
    )
    from pydantic_ai import ToolDefinition as ModelTool
    from pydantic_ai.durable_exec import (
        JSON_CODEC,
        BaseDurabilityCapability,
        DurabilityEngineSpec,
        DurableOperationBackend,
        EventStreamHandlerId,
        JournalCallableOperationBackend,
        ModelCancelSuspendedResponseId,
        ModelCompactMessagesId,
        ModelCountTokensId,
        ModelRequestId,
        RoleBasedOperationConfig,
        ToolsetGetInstructionsId,
        ToolsetGetToolsId,
        ToolsetValidateToolArgumentsId,
    )
    from pydantic_ai.models import ModelRequestParameters
    from pydantic_ai.models._streamed_before_failing import streamed_before_failing
    from pydantic_ai.toolsets import AbstractToolset, ToolsetTool
    from pydantic_core import SchemaValidator, core_schema, to_json, to_jsonable_python

    from .adapters import context_changes
    from .adapters.pydantic_ai_codec import Codec

_ANY_OBJECT = SchemaValidator(core_schema.dict_schema())  # the node checks the contract
_WITHOUT_EFFECTS = (
    *(ModelCancelSuspendedResponseId, ModelCountTokensId),
    *(ToolsetGetInstructionsId, ToolsetGetToolsId, ToolsetValidateToolArgumentsId),
)


def _identity(ctx: RunContext[Any], task: Task[Any]) -> str:
    """A digest of what was said. Times, ids and system prompts can differ in a replay."""
    said = [
        [part.part_kind, *(getattr(part, name, None) for name in ("tool_name", "args", "content"))]
        for message in ctx.messages
        for part in message.parts
        if part.part_kind != "system-prompt"
    ]
    given = [ctx.prompt, said]
    how: dict[str, Any] = {"bytes_mode": "base64", "fallback": lambda x: type(x).__name__}
    try:
        text = to_json(given, **how)
    except ValueError:  # pydantic has no JSON for half of a surrogate pair
        text = json.dumps(with_sorted_sets(given, to_jsonable_python(given, **how))).encode()
    else:
        if task._log.has_exact_names:
            text = to_json(with_sorted_sets(given, json.loads(text)))
    return hashlib.sha256(text).hexdigest()


async def _tool_step(
    task: Task[Any], name: str, call: tuple[Any, ...], body: Callable[[], Awaitable[Any]]
) -> Any:
    """Also records the usage of the agents to which the tool passes `ctx.usage`."""
    ctx = next(each for each in call if isinstance(each, RunContext))
    in_thread = not all(getattr(each, "is_async", True) for each in call)
    shared, has_run = ctx.usage, False

    async def as_tool() -> Any:
        nonlocal has_run
        if (step := current_step()) is not None:
            step.is_tool = True
            if current := agent_steps.current.get():
                current[0].tools.add(step)
        await agent_steps.before_tool(task)
        # Parallel calls would count each other's requests in the shared object.
        before, ctx.usage, has_run = copy.deepcopy(shared), copy.deepcopy(shared), True
        try:
            result = await context_changes.with_changes(task, ctx.deps, body)
        finally:
            own, ctx.usage = ctx.usage, shared
            if own != before:
                shared.incr(own - before)
        if own != before:
            result["added_usage"] = JSON_CODEC.dump(RunUsage, own - before)
        return result

    result = await agent_steps.step(task, name, as_tool, in_thread=in_thread)
    if (added := result.pop("added_usage", None)) and not has_run:
        shared.incr(JSON_CODEC.load(RunUsage, added))
    if (changes := result.pop("changes", None)) and not has_run:
        context_changes.restore(ctx.deps, changes, name)
    return result


async def _model_step(
    task: Task[Any], name: str, call: tuple[Any, ...], body: Callable[[], Awaitable[Any]]
) -> Any:
    async def request(reported: list[Tokens]) -> Any:
        try:
            stored = await body()
        except BaseException as error:
            if isinstance(error, FallbackExceptionGroup):
                reported += _tokens_of_attempts(error.attempts)
            if begun := streamed_before_failing(error):
                reported.append(_tokens_of(begun, is_due=False))
            raise
        response = JSON_CODEC.load(ModelResponse, stored.get("response", stored))
        reported += _tokens_of_attempts(response.failed_attempts or ())
        # A background job reports at its end.
        used = _tokens_of(response, is_due=response.state != "suspended")
        if used.is_due or used.input or used.output:
            reported.append(used)
        return stored

    has_effects = any(
        each.native_tools
        if isinstance(each, ModelRequestParameters)
        else isinstance(each, dict) and agent_steps.asks_for_effects(each)
        for each in call
    )
    return await agent_steps.model_step(task, name, request, has_effects=has_effects)


def _tokens_of(response: Any, *, is_due: bool) -> Tokens:
    model, usage = response.model_name or "", response.usage
    return Tokens(model, usage.input_tokens, usage.output_tokens, usage.cache_read_tokens, is_due)


def _tokens_of_attempts(attempts: Iterable[Any]) -> list[Tokens]:
    """A model with fallbacks also reports the attempts from which it has moved on."""
    used = (_tokens_of(each, is_due=False) for each in attempts if each.usage is not None)
    return [each for each in used if each.input or each.output]


def _is_custom(leaf: AbstractToolset[Any]) -> bool:
    """Pydantic AI makes steps only of the calls of its own toolsets."""
    own = (x for x in type(leaf).__mro__ if x.__module__.startswith(("pydantic_ai.", __name__)))
    return next(own) is AbstractToolset


class _Backend(JournalCallableOperationBackend[None]):
    handles_events = False  # with a function of the user, which may have effects

    async def execute(
        self,
        *,
        operation_id: object,
        name: str,
        body: Callable[[], Awaitable[object]],
        cache_key: tuple[object, ...],
        **_more: object,
    ) -> object:
        task = current_task()
        if task is None:
            return await body()
        agent, _separator, operation = name.partition("__")
        label = f"{agent}.{operation.rpartition('.call_tool:')[2]}"
        run, _ = agent_steps.current.get() or (AgentRun(), "")

        try:
            if isinstance(operation_id, ModelRequestId):
                request = agent_steps.name_request(task, run, label, name)
                return await _model_step(task, request, cache_key, body)
            step = task._log.name_of_call(label, [name, scope()])
            if ".call_tool" in operation:
                return await _tool_step(task, step, cache_key, body)
            if isinstance(operation_id, ModelCompactMessagesId):
                return await _model_step(task, step, cache_key, body)
            is_harmless = isinstance(operation_id, _WITHOUT_EFFECTS) or (
                isinstance(operation_id, EventStreamHandlerId) and not self.handles_events
            )
            return await agent_steps.step(task, step, body, repeatable=is_harmless or None)
        except UnexpectedModelBehavior as error:
            run.error = error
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
            await agent_steps.emit_text(task, text)
        yield event


class Durability(BaseDurabilityCapability[Any]):
    """Records each model request and tool call of an agent as a step of the current task.

    Outside the handler of a skill it has no effect. The agent needs a `name`. With `stream=True`,
    it emits the text of each response as the task's output. `budget` names a limit. Each request is
    charged to it with the tokens that the provider reports, and the run raises LimitReached before
    a request if the limit is spent.
    """

    engine_spec = DurabilityEngineSpec(
        engine_name="Starling",
        durable_unit_noun="step",
        durable_container_noun="task",
        codec=Codec(),
        unsupported_runtime_toolset_kinds=frozenset({"function", "mcp", "dynamic"}),
        steps_identified_by_start_order=True,
    )

    def __init__(self, *, stream: bool = False, budget: str | None = None, **options: Any) -> None:
        metering.check_budget(budget)
        handler = options.pop("event_stream_handler", None)
        self._budget, self._handles_events = budget, handler is not None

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
        made = _Backend(agent_name=self.name, default_model_id=self.default_model_id, config=config)
        made.handles_events = self._handles_events
        return made

    def get_wrapper_toolset(self, toolset: AbstractToolset[Any]) -> AbstractToolset[Any] | None:
        def recorded(leaf: Any) -> AbstractToolset[Any]:
            return self._build_function_toolset(leaf) if _is_custom(leaf) else leaf

        wrapped = super().get_wrapper_toolset(toolset)
        if not self.in_durable_context:
            return wrapped
        return (wrapped or toolset).visit_and_replace(recorded)

    async def wrap_run(self, ctx: RunContext[Any], *, handler: Any) -> AgentRunResult[Any]:
        task, run = current_task(), AgentRun()
        if task is None:
            return await super().wrap_run(ctx, handler=handler)
        name = task._log.name_of_call(self.name, [_identity(ctx, task), scope()])
        try:
            with inside(run, name), metering.charging(self._budget):
                return await super().wrap_run(ctx, handler=handler)
        except UnexpectedModelBehavior as error:
            await agent_steps.discard_response(task, run, error)
            raise
        except (ModelAPIError, FallbackExceptionGroup) as error:
            note_failure(error)  # the framework's timeouts and fallbacks raise outside the step
            raise

    async def wrap_tool_execute(
        self, ctx: RunContext[Any], *, call: ToolCallPart, **more: Any
    ) -> Any:
        task, current = current_task(), agent_steps.current.get()
        if task is None or current is None:
            return await super().wrap_tool_execute(ctx, call=call, **more)
        run = current[0]
        run.effects += 1
        try:
            with inside(run, f"{scope()}/{ctx.run_step}/{call.tool_call_id}"):
                return await super().wrap_tool_execute(ctx, call=call, **more)
        except Exception as error:
            if error is not run.error and isinstance(error.__cause__ or error, ModelRetry):
                run.effects -= 1  # the tool itself has asked for another call
            await agent_steps.let_tools_finish(task, run)
            raise

    async def durable_sleep(self, seconds: float) -> None:
        """Waits without a worker between two polls of a model's background job."""
        task = current_task()
        if task is None:
            return await asyncio.sleep(seconds)
        name = task._log.name_of_call(f"{self.name}.sleep", scope())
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
        definition, task = self._definitions[name], current_task()
        step = task._log.name_of_call(name, scope()) if task and scope() else None

        async def call() -> tuple[str, bool]:
            if task and step and not definition.skill:
                await agent_steps.before_tool(task)
            return await self._selection.call(definition, tool_args, step)

        if task and step and not definition.skill:
            text, is_error = await agent_steps.step(task, step, call)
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
