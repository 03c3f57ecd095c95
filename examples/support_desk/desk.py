"""The worker: a durable agent that answers customers, and refunds what the staff approve."""

import os

import agents
import starling
from openai import AsyncOpenAI
from pydantic import PositiveInt
from starling.openai_agents import durable

desk = starling.Agent("support-desk")


@agents.function_tool
async def refund(order: str, euros: PositiveInt) -> str:
    """Refunds an order, if a member of staff approves."""
    task, question = starling.current_task(), f"Refund {euros} EUR for order {order}?"
    try:
        async with task.reserve("budget", "refunds", euros) as held:
            asked = await task.ask_human("approval", question, ["yes", "no"], default="no")
            if asked.answer != "yes":
                held.settle(0)
                return "A colleague has declined the refund."
            # The payment. Inside a step, a repeated write to the mesh has no second effect.
            await desk.mesh.update(f"desk/refunded/{order}", lambda paid: (paid or 0) + euros)
    except starling.LimitReached:
        return "Today's budget for refunds is used up."
    return f"I have refunded {euros} EUR for order {order}."


agents.set_tracing_disabled(True)  # it would send the conversations to OpenAI
support = agents.Agent(
    "support",
    instructions="Answer the customers of a tea shop. For a refund, ask for order and amount.",
    model=agents.OpenAIChatCompletionsModel(os.environ["DESK_MODEL"], AsyncOpenAI(max_retries=0)),
    model_settings=agents.ModelSettings(include_usage=True),
    tools=[refund],
)
durable(support, stream=True)


@desk.skill(slots=32, backoff_max=5)
async def reply(message, task):
    key = f"desk/chats/{message['chat']}"

    async def recall():
        return (await desk.mesh.get(key, latest=True)).value or []

    said = await task.step("recall", recall)
    result = await agents.Runner.run(support, [*said, {"role": "user", "content": message["text"]}])
    turn = result.to_input_list()[len(said) :]  # a requeued dead letter must not erase later turns
    await task.step("remember", lambda: desk.mesh.update(key, lambda old: (old or []) + turn))
    return result.final_output
