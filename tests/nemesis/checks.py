"""The checkers. Each takes a history and yields its violations as "rule: detail"."""

import json
import subprocess
import tempfile
from collections import Counter, defaultdict
from collections.abc import Iterator
from itertools import pairwise
from pathlib import Path
from typing import Any

from history import ACTED_KEY, NODES, STEP_NAMES, History, Hold, Output, StrictCall

INVARIANT_VIOLATED = 9  # an exit code of starling


def check_progress(history: History) -> Iterator[str]:
    """A run in which a service never worked proves nothing about it."""
    yield from (f"incident: {each}" for each in history.incidents)
    if len(history.replicas) != len(NODES):
        yield "unavailable: the final state could not be read"
    successes = {
        "strict write": any(c.kind != "read" and c.outcome == "applied" for c in history.strict),
        "transfer": any(each.acknowledged for each in history.transfers),
        "event": any(each.acknowledged for each in history.events),
        "message": any(each.acknowledged for each in history.messages),
        "lease": any(each.kind == "lease" for each in history.holds),
        "act": any(each.committed for each in history.holds),
        "claim": any(each.kind == "claim" for each in history.holds),
        "task": any(each.accepted for each in history.executions),
        "replay of a step": any(each.replayed for each in history.steps),
        "shared write": any(each.outcome == "applied" for each in history.edits),
    }
    yield from (f"idle: no {what} succeeded" for what, any_did in successes.items() if not any_did)


def check_strict_replicas(history: History) -> Iterator[str]:
    for node, replica in enumerate(history.replicas):
        for key, latest in replica.latest.items():
            if (value := replica.values.get(key)) != latest:
                yield f"strict.replica: n{node} has {key} = {value}, a quorum has {latest}"


def check_bank(history: History) -> Iterator[str]:
    yield from (f"bank.total: a snapshot adds up to {each}" for each in history.totals if each)
    balances: Counter[str] = Counter()
    for each in history.transfers:
        balances.update({each.source: -each.amount, each.target: each.amount})
    for node, replica in enumerate(history.replicas):
        for key, balance in balances.items():
            if (value := replica.values.get(key)) != balance:
                yield f"bank.balance: n{node} has {key} = {value}, its transfers make {balance}"


def check_events(history: History) -> Iterator[str]:
    published = {each.id for each in history.events}
    acknowledged = {each.id for each in history.events if each.acknowledged}
    for node, replica in enumerate(history.replicas):
        times = Counter(output.id for output in replica.outputs)
        yield from (f"events.lost: n{node} has no output of {x}" for x in acknowledged - set(times))
        yield from (f"events.phantom: n{node} has an output of {x}" for x in set(times) - published)
        yield from (
            f"events.twice: n{node} has {n} outputs of {x}" for x, n in times.items() if n > 1
        )
        if set(replica.outputs) != set(history.replicas[0].outputs):
            yield f"events.differ: n{node} and n0 have different outputs"
        for subject in {output.subject for output in replica.outputs}:
            outputs = [each for each in replica.outputs if each.subject == subject]
            counter = replica.values.get(f"count/{subject}")
            yield from check_subject(f"n{node}, {subject}", outputs, counter)


def check_subject(where: str, outputs: list[Output], counter: int | None) -> Iterator[str]:
    outputs = sorted(outputs, key=lambda each: each.count)
    if [each.count for each in outputs] != list(range(1, len(outputs) + 1)):
        yield f"events.chain: {where}: the counts are not 1 to {len(outputs)}"
    if counter != len(outputs):
        yield f"events.count: {where}: the counter is {counter} after {len(outputs)} outputs"
    for publisher in NODES:
        for first, second in pairwise(each for each in outputs if each.node == publisher):
            if first.number > second.number:
                yield f"events.order: {where}: {first.id} was handled before {second.id}"


def check_mail(history: History) -> Iterator[str]:
    sent = {(each.id, each.target, each.number) for each in history.messages}
    delivered: set[str] = set()
    acknowledged: set[tuple[str, int]] = set()  # ids, with the node of their reader
    highest: dict[tuple[str, str], int] = {}
    for got in history.deliveries:
        if (got.id, got.mailbox, got.number) not in sent:
            yield f"mail.phantom: {got}"
        # Another node may deliver it again until the acknowledgement has reached that node.
        if (got.id, got.node) in acknowledged:
            yield f"mail.again: n{got.node} redelivered {got.id} after its acknowledgement"
        if got.acknowledged:
            acknowledged.add((got.id, got.node))
        if got.id not in delivered:
            if got.number < (before := highest.get((got.sender, got.mailbox), -1)):
                yield f"mail.order: {got.id} was delivered after number {before} of its sender"
            highest[got.sender, got.mailbox] = got.number
        delivered.add(got.id)
    for each in history.messages:
        if each.acknowledged and each.id not in delivered:
            yield f"mail.lost: {each.id} to {each.target}"
    for unacknowledged in delivered - {message for message, _ in acknowledged}:
        yield f"mail.unacknowledged: {unacknowledged}"


def collide(first: Hold, second: Hold) -> bool:
    def covers(a: str, b: str) -> bool:
        return a == b or (a.endswith("/**") and b.startswith(a.removesuffix("**")))

    return any(covers(a, b) or covers(b, a) for a in first.patterns for b in second.patterns)


def check_locks(history: History) -> Iterator[str]:
    for kind in ("lease", "act", "claim"):
        # A lock that was already lost when its client first looked was never relied on.
        holds = [each for each in history.holds if each.kind == kind and each.ended > each.began]
        holds.sort(key=lambda each: each.began)
        current: list[Hold] = []
        for hold in holds:
            current = [other for other in current if other.ended > hold.began]
            yield from (f"{kind}.overlap: {x} and {hold}" for x in current if collide(x, hold))
            current.append(hold)
        if kind != "claim":  # each claim has its own lease
            yield from (
                f"{kind}.fence: {a} then {b}" for a, b in pairwise(holds) if a.fence >= b.fence
            )


def check_acts(history: History) -> Iterator[str]:
    acts = [each for each in history.holds if each.kind == "act"]
    committed = Counter(each.read for each in acts if each.committed)
    for read, count in committed.items():
        if count > 1:
            yield f"act.lost_update: {count} acts committed after reading {read}"
    for node, replica in enumerate(history.replicas):
        number = (replica.latest[ACTED_KEY] or {}).get("number", 0)
        if not committed.total() <= number <= len(acts):
            yield f"act.count: n{node} has {number}, expected {committed.total()} to {len(acts)}"


def check_tasks(history: History) -> Iterator[str]:
    produced = {(each.key, each.result) for each in history.executions}
    ids: dict[str, set[str]] = defaultdict(set)
    results: dict[str, set[str | None]] = defaultdict(set)
    for execution in history.executions:
        if execution.accepted:
            results[execution.key].add(execution.result)
    for offer in history.offers:
        ids[offer.key].add(offer.id)
        if offer.state != "done":
            yield f"tasks.unfinished: {offer}"
        elif (offer.key, offer.result) not in produced:
            yield f"tasks.phantom: no worker produced the result of {offer}"
        else:
            results[offer.key].add(offer.result)
    yield from (f"tasks.two_tasks: {key}: {x}" for key, x in ids.items() if len(x) > 1)
    yield from (f"tasks.two_results: {key}: {x}" for key, x in results.items() if len(x) > 1)


def check_steps(history: History) -> Iterator[str]:
    """A lost step is recorded again with another value, so it shows as two values."""
    values: dict[tuple[str, str], set[str]] = defaultdict(set)
    for step in history.steps:
        values[step.key, step.name].add(step.value)
    yield from (f"steps.two_values: {step}: {x}" for step, x in values.items() if len(x) > 1)
    for offer in history.durable_offers:
        if offer.state != "done":
            yield f"steps.unfinished: {offer}"
        elif any(values[offer.key, name] != {offer.result.get(name)} for name in STEP_NAMES):
            yield f"steps.result: {offer} differs from its recorded steps"


def check_shared(history: History) -> Iterator[str]:
    def operands(kind: str, key: str, *outcomes: str) -> list[Any]:
        edits = (each for each in history.edits if (each.kind, each.key) == (kind, key))
        return [each.operand for each in edits if each.outcome in outcomes]

    def elements(kind: str, *outcomes: str) -> set[str]:
        return set(operands(kind, "bag", *outcomes))

    required = elements("insert", "applied") - elements("remove", "applied", "unknown")
    allowed = elements("insert", "applied", "unknown") - elements("remove", "applied")
    sums: dict[str, set[int]] = {}  # the possible values of each counter
    for key in {each.key for each in history.edits if each.kind == "add"}:
        sums[key] = {sum(operands("add", key, "applied"))}
        for amount in operands("add", key, "unknown"):
            sums[key] |= {each + amount for each in sums[key]}
    for node, replica in enumerate(history.replicas):
        bag = set(replica.values.get("bag", []))
        yield from (f"shared.lost: n{node} lacks {each}" for each in required - bag)
        yield from (f"shared.phantom: n{node} has {each}" for each in bag - allowed)
        for key, possible in sums.items():
            if (total := replica.values.get(key, 0)) not in possible:
                yield f"shared.sum: n{node} has {key} = {total}, acknowledged {min(possible)}"
        for key in (*sums, "bag"):
            if replica.values.get(key) != history.replicas[0].values.get(key):
                yield f"shared.differ: n{node} and n0 have different values of {key}"


def check_versions(history: History, recovered: float) -> Iterator[str]:
    """A write after the recovery has a higher version than any that a client saw before it."""
    done = [each for each in history.strict if each.outcome == "applied" and each.ended]
    highest: Counter[str] = Counter()
    for call in done:
        if call.ended and call.ended < recovered:
            highest[call.key] = max(highest[call.key], call.version)
    for call in done:
        if call.kind != "read" and call.began > recovered and call.version <= highest[call.key]:
            yield f"strict.version: {call} after version {highest[call.key]}"


def recovery_violations(history: History, since: History, recovered: float) -> list[str]:
    """A forced recovery may lose data, but replicas agree and tokens and versions never go back.

    `since` holds the operations that began after the mesh was whole again.
    """
    differences = [*check_events(history), *check_shared(history)]
    return [
        *check_progress(since),
        *check_tasks(since),
        *check_strict_replicas(history),
        *(each for each in differences if each.partition(":")[0].endswith((".differ", ".phantom"))),
        *check_locks(history),
        *check_versions(history, recovered),
    ]


def strict_pauses(history: History, began: float, ended: float, struck: int) -> tuple[float, float]:
    """The longest time in which no strict write succeeded, and the slowest at a healthy node."""
    writes = [each for each in history.strict if each.kind != "read" and each.node != struck]
    successes = [each.ended for each in writes if each.outcome == "applied" and each.ended]
    times = sorted([began, ended, *(each for each in successes if began < each < ended)])
    durations = [(x.ended or ended) - x.began for x in writes if began < x.began < ended]
    return max(b - a for a, b in pairwise(times)), max(durations, default=0)


def history_line(call: StrictCall) -> str:
    """A call in the format of `starling bench check`."""
    result = {"version": call.version, "value": call.value}
    line = {
        "client": f"n{call.node}",
        "key": call.key,
        "kind": call.kind,
        "args": {"value": call.value, "expected": call.expected},
        "call_ns": int(call.began * 1e9),
        "return_ns": None if call.ended is None else int(call.ended * 1e9),
        "result": result if call.outcome == "applied" else None,
        "outcome": call.outcome,
    }
    return json.dumps(line) + "\n"


def check_linearizable(history: History, program: Path) -> Iterator[str]:
    """Raises RuntimeError if the checker cannot decide."""
    with tempfile.NamedTemporaryFile("w") as file:
        file.writelines(map(history_line, history.strict))
        file.flush()
        done = subprocess.run(
            [program, "bench", "check", file.name], capture_output=True, text=True
        )
    if done.returncode == INVARIANT_VIOLATED:
        yield "strict.linearizable: " + " ".join(done.stdout.split())
    elif done.returncode != 0:
        raise RuntimeError(f"starling bench check did not decide: {done.stdout}{done.stderr}")


def quick_violations(history: History) -> list[str]:
    """All checks but linearizability."""
    checks = [check_progress, check_strict_replicas, check_events, check_mail]
    checks += [check_locks, check_acts, check_tasks, check_steps, check_shared, check_bank]
    return [violation for check in checks for violation in check(history)]


def violations(history: History, program: Path) -> list[str]:
    return [*quick_violations(history), *check_linearizable(history, program)]
