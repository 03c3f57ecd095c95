"""The cost of a task with its subtasks."""

from __future__ import annotations

from dataclasses import dataclass, field, fields
from decimal import Decimal
from typing import Any, Literal, TypeVar

from .records import Document

_Line = TypeVar("_Line", "ModelCost", "AgentCost", "CostedTask", "MissingCost")


@dataclass(slots=True)
class ModelCost:
    """The requests of one agent to one model."""

    agent: str
    model: str
    requests: int
    input_tokens: int
    output_tokens: int
    cached_tokens: int  # the part of the input that came from the provider's cache
    took_ms: int  # as far as it was reported


@dataclass(slots=True)
class LimitCost:
    """The amounts that one agent took from one limit."""

    agent: str
    limit: str
    settled: Decimal  # with the charges
    unsettled: Decimal  # reservations whose settlement the task has not recorded


@dataclass(slots=True)
class AgentCost:
    """The runs of one agent."""

    agent: str
    runs: int  # a task that resumes after a suspension begins another run
    took_ms: int


@dataclass(slots=True)
class CostedTask:
    """One task of a tree. Its tokens are without those of its subtasks."""

    id: str
    parent: str  # empty for the first task
    skill: str
    state: str
    worker: str  # the agent that runs it, or finished it
    took_ms: int  # from its offer to its end, or until now
    input_tokens: int
    output_tokens: int


@dataclass(slots=True)
class MissingCost:
    """Data that a cost lacks."""

    task: str
    why: Literal["forgotten", "unreachable", "unrecorded", "old_runs", "too_large"]


@dataclass(slots=True)
class TaskCost:
    """The cost of a task with its subtasks at any depth, and with its discarded runs."""

    id: str
    state: str
    took_ms: int  # from its offer to its end, or until now
    tasks: int  # itself, its subtasks and its checks
    input_tokens: int
    output_tokens: int
    partial: bool  # the figures may be too low
    missing: list[MissingCost]  # the reasons for that
    models: list[ModelCost]
    limits: list[LimitCost]
    agents: list[AgentCost]
    tree: list[CostedTask] = field(repr=False)  # the first 100, each followed by its subtasks
    document: Document = field(repr=False, compare=False)

    @classmethod
    def of(cls, said: Document) -> TaskCost:
        names = ("id", "state", "took_ms", "tasks", "input_tokens", "output_tokens", "partial")
        return cls(
            **{name: said[name] for name in names},
            missing=_lines(MissingCost, said["missing"]),
            models=_lines(ModelCost, said["models"]),
            limits=[_limit_cost(line) for line in said["limits"]],
            agents=_lines(AgentCost, said["agents"]),
            tree=_lines(CostedTask, said["tree"]),
            document=said,
        )


def _lines(kind: type[_Line], lines: list[Any]) -> list[_Line]:
    return [kind(*(line[each.name] for each in fields(kind))) for line in lines]


def _limit_cost(line: Document) -> LimitCost:
    settled, unsettled = (Decimal(str(line[name])) for name in ("settled", "unsettled"))
    return LimitCost(line["agent"], line["limit"], settled, unsettled)
