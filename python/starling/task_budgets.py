"""The methods with which a Task spends from shared limits, and reports its tokens."""

from __future__ import annotations

from .durations import Duration
from .limits import Amount
from .steps import spending, usage
from .steps.step_log import StepLog
from .task_blocks import Block, TaskHold


class TaskBudgets:
    __slots__ = ()

    stopped: str
    _log: StepLog
    _locks: dict[str, object]

    def reserve(
        self,
        name: str,
        limit: str,
        amount: Amount,
        *,
        unit: str | None = None,
        timeout: Duration | None = None,
    ) -> Block[TaskHold]:
        """Reserves once for all runs: `async with task.reserve("budget", "llm", 600) as held:`.

        While others only hold the amount, the task waits its turn. Call `held.settle(spent)` in the
        block. Otherwise the whole amount counts as spent.

        Args:
            name: The name of the wait, as for step().
            limit, amount, unit: As for Mesh.reserve.
            timeout: How long to wait; by default without a limit. With 0, it does not queue. If it
                reaches into the limit's next period, the task also waits for a spent amount.

        Raises:
            LimitReached: The amount is spent, the time has passed, or the holds in the way cannot
                end while this task waits.
            LimitMissing: There is no such limit.
            Invalid: The block is inside a step other than a tool call of a durable agent.
        """
        return TaskHold(self, name, limit, amount, unit=unit, timeout=timeout)

    async def check_limit(self, limit: str) -> None:
        """Call this in a step, before work whose cost is only known afterwards.

        Args:
            limit: The name of the limit.

        Raises:
            LimitReached: The whole limit is spent.
            LimitMissing: There is no such limit.
            Invalid: The call is outside the function of a step.
        """
        spending.require_step("task.check_limit")
        await self._check_limit(limit)

    async def charge(self, limit: str, amount: Amount) -> None:
        """Adds what a step has spent to a limit, even beyond it.

        Each call counts once, also if the step then fails or the run was stopped.

        Args:
            limit: The name of the limit.
            amount: As for Hold.settle.

        Raises:
            LimitMissing: There is no such limit.
            Invalid: The call is outside the function of a step.
        """
        spending.require_step("task.charge")
        await self._charge(limit, amount)

    async def report_usage(
        self,
        model: str,
        *,
        input_tokens: int = 0,
        output_tokens: int = 0,
        cached_tokens: int = 0,
        took: Duration = 0,
    ) -> None:
        """Adds one request to a model to the task's cost. Call this in the step that made it.

        It counts even if the step then fails, or the run is discarded. See Mesh.task_cost.

        Args:
            model: The name of the model, of at most 256 bytes.
            input_tokens, output_tokens: As the provider reports them.
            cached_tokens: The part of the input that came from the provider's cache.
            took: How many seconds the request took.

        Raises:
            Invalid: The call is outside the function of a step, or a count is not valid.
        """
        spending.require_step("task.report_usage")
        await usage.report_usage(
            self._log,
            model,
            input_tokens=input_tokens,
            output_tokens=output_tokens,
            cached_tokens=cached_tokens,
            took=took,
        )

    # The adapters call these where a framework, and not a step, keeps a replay from repeating them.

    async def _check_limit(self, limit: str) -> None:
        await spending.check_limit(self._log, limit)

    async def _charge(self, limit: str, amount: Amount) -> None:
        await spending.charge(self._log, limit, amount)
