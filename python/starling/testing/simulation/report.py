"""A failed run as text for pytest, and as the input of `starling sim draw`."""

from __future__ import annotations

import itertools
from typing import Any, NamedTuple

from .baton import MILLISECOND, SECOND
from .outcome import TEST, Event, Outcome, shortened
from .plan import Plan

FAULT_KINDS = ("crash", "pause", "network")
TEXT_CONTEXT, PAGE_CONTEXT = 6, 60  # events around each fault, and before the end
MARKS_MAX = 2000  # in a lane
LINE_CHARACTERS = 110


class Line(NamedTuple):
    time: str
    actor: str
    text: str
    place: str


def _printable(text: str) -> str:
    return "".join(each if each.isprintable() else ascii(each)[1:-1] for each in text)


def line_of(event: Event, outcome: Outcome) -> Line:
    actor = "FAULT" if event.kind in FAULT_KINDS else outcome.names.get(event.actor, event.actor)
    text = shortened(_printable(event.text), LINE_CHARACTERS)
    time = f"{max(event.at, 0) / SECOND:.3f}s"
    return Line(time, _printable(actor), text, _printable(event.place))


def _story(outcome: Outcome, context: int) -> list[Line]:
    """Omits the requests that the client makes by itself, and what is far from any fault."""
    events = [
        each
        for each in outcome.events
        if each.kind != "request" or (each.place and each.text != "GET /v1/status")
    ]
    kept = {i for i, each in enumerate(events) if each.kind == "waits"}
    end = len(events) - len(kept)
    kept.update(range(end - 2 * context, end))
    for i, event in enumerate(events):
        if event.kind in FAULT_KINDS:
            kept.update(range(i - context, i + context + 1))
    lines: list[Line] = []
    for is_kept, group in itertools.groupby(range(len(events)), kept.__contains__):
        chosen = [events[i] for i in group]
        if is_kept or len(chosen) == 1:
            lines += [line_of(event, outcome) for event in chosen]
        else:
            lines.append(Line("", "", f"({len(chosen)} more events)", ""))
    return lines


def story_text(outcome: Outcome) -> str:
    lines = _story(outcome, TEXT_CONTEXT)
    if not lines:
        return ""
    time, actor = (max(len(line[column]) for line in lines) for column in (0, 1))
    text = max((len(line.text) for line in lines if line.place), default=0)
    return "\n".join(
        f"  {line.time:>{time}}  {line.actor:{actor}}  {line.text:{text}}  {line.place}".rstrip()
        for line in lines
    )


def first_difference(one: Outcome, other: Outcome) -> str:
    """Where two runs of one plan part."""
    for pair in itertools.zip_longest(one.events, other.events):
        if pair[0] == pair[1]:
            continue
        texts = [
            "  ".join(line_of(event, outcome)).rstrip() if event else "(the run has ended)"
            for event, outcome in zip(pair, (one, other), strict=True)
        ]
        same = "\n  (with different data)" if texts[0] == texts[1] else ""
        return f"  first run:   {texts[0]}\n  second run:  {texts[1]}{same}"
    return "  The agents did the same in both runs, but the mesh or the test's verdict differed."


def page_data(title: str, summary: str, command: str, plan: Plan, outcome: Outcome) -> Any:
    """cli/sim_serve/story_page.hpp describes the members."""
    actors = [TEST, *outcome.names, *(f"node {n}" for n in range(1, plan.nodes + 1))]
    kinds = [event.kind for event in outcome.events]
    figures = [
        ("Seed", plan.seed, ""),
        ("Faults", sum(map(kinds.count, FAULT_KINDS)), ""),
        ("Simulated time", f"{max(outcome.ended_at, 0) / SECOND:.3f}", "s"),
        ("Requests", kinds.count("request"), ""),
    ]
    return {
        "title": _printable(title),
        "verdict": "the test failed",
        "summary": summary,
        "command": _printable(command),
        "failure": _printable(outcome.ending.message),
        "scenario": str(plan),
        "end_ms": outcome.ended_at // MILLISECOND + 1,
        "figures": [{"name": n, "value": str(v), "unit": u} for n, v, u in figures],
        "lanes": [_lane(actor, outcome) for actor in actors],
        "lines": [line._asdict() for line in _story(outcome, PAGE_CONTEXT)],
    }


def _lane(actor: str, outcome: Outcome) -> Any:
    events = [event for event in outcome.events if event.actor == actor]
    step = len(events) // MARKS_MAX + 1
    marks = [
        {
            "kind": event.kind,
            "from_ms": event.at // MILLISECOND,
            "to_ms": event.at // MILLISECOND + event.lasts_ms,
            "text": "  ".join(line_of(event, outcome)).rstrip(),
        }
        for i, event in enumerate(events)
        if i % step == 0 or event.kind in (*FAULT_KINDS, "failure")
    ]
    return {"name": shortened(_printable(outcome.names.get(actor, actor)), 22), "marks": marks}
