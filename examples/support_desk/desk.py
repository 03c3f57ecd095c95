"""The worker: a durable agent that answers customers, and refunds what the staff approve."""

import os
from typing import Annotated

import agents
import starling
from openai import AsyncOpenAI
from pydantic import Field
from starling.openai_agents import durable

desk = starling.Agent("support-desk")


@agents.function_tool
async def refund(order: str, euros: Annotated[float, Field(ge=0.01)]) -> str:
    """Refunds an order, if a member of staff approves."""
    amount = f"{euros:.2f}".removesuffix(".00")
    task, question = starling.current_task(), f"Refund {amount} EUR for order {order}?"
    try:
        async with task.reserve("budget", "refunds", amount) as held:
            held.settle(0)  # also if the task is cancelled while it waits
            asked = await task.ask_human("approval", question, ["yes", "no"], default="no")
            if asked.answer != "yes":
                return "A colleague has declined the refund."
            held.settle(amount)
            # The payment. Inside a step, a repeated write to the mesh has no second effect.
            key = f"desk/refunded/{order}"
            await desk.mesh.update(key, lambda paid: round((paid or 0) + float(amount), 2))
    except starling.LimitReached:
        return "Today's budget for refunds is used up."
    return f"I have refunded {amount} EUR for order {order}."


agents.set_tracing_disabled(True)  # it would send the conversations to OpenAI
support = agents.Agent(
    "support",
    instructions="Answer the customers of a tea shop. For a refund, ask for order and amount.",
    model=agents.OpenAIChatCompletionsModel(os.environ["DESK_MODEL"], AsyncOpenAI(max_retries=0)),
    model_settings=agents.ModelSettings(include_usage=True),
    tools=[refund],
)
durable(support, stream=True, budget="tokens")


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
