"""The application around the handlers of deploys.py. Its effects go into a ledger."""

import asyncio
import functools
import os
import time
import uuid
from collections import defaultdict
from dataclasses import dataclass

import starling

__all__ = ["asyncio", "audit", "bot", "charge", "dataclass", "declined", "drain", "effect",
           "effects_of", "functools", "gate", "send", "ship", "starling", "time", "uuid"]

GATE = "gate"

ledger = defaultdict(list)  # by order
drained = set()  # the orders that have reached drain()
deployed = set()  # the orders whose old worker has gone


def effect(order, what, *more):
    if trap := os.environ.get("EFFECT_TRAP"):  # a replay, in which this must not happen
        open(trap, "a").close()
    ledger[order["id"]].append(what)
    return {"id": what, "ok": True, "n": 2, "items": ["x", "y"]}


def effects_of(order):
    return ledger[order["id"]]


def charge(order, *more):
    return effect(order, "charge")


def ship(order):
    return effect(order, "ship")


def audit(order):
    return effect(order, "audit")


def send(order, to):
    return effect(order, f"mail-{to}")


def declined(order):
    effect(order, "card-try")
    raise ConnectionError("declined")


async def gate(task):
    """The deploy happens during this wait."""
    return await task.wait_event(GATE, "go", subject=task.key)


def drain(order):
    """The deploy happens here, between two calls."""
    if order["id"] not in deployed:
        drained.add(order["id"])
        raise starling.Retry(after=0.5)


def serve_subtasks(mesh):
    async def pay(payment):
        return effect(payment, f"pay{payment.get('item', '')}")

    async def pay_slowly(payment, task):
        await task.step("transfer", lambda: effect(payment, "pay"))
        await task.wait_event(GATE, "go", subject=payment["id"])

    mesh.skill("pay", slots=8)(pay)
    mesh.skill("pay2", slots=8)(pay)
    mesh.skill("slowpay", slots=8)(pay_slowly)


def bot(name="support", tools=None, **more):
    from pydantic_ai import Agent, ModelResponse, TextPart, Tool, ToolCallPart
    from pydantic_ai.models.function import FunctionModel
    from starling.pydantic_ai import Durability

    def model(messages, info):
        calls = len(messages) == 1 and info.function_tools
        return ModelResponse([ToolCallPart("refund", {}, "c1") if calls else TextPart("refunded")])

    def refund(context):
        effect(context.deps, "refund")
        return "done"

    tools = [Tool(refund, takes_ctx=True)] if tools is None else tools
    return Agent(FunctionModel(model), name=name, deps_type=dict, tools=tools,
                 capabilities=[Durability()], **more)
