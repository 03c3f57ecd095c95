"""The stored meshes of the releases with levels show their data, upgrade, and complete their work.

    work_test.py [--real-date] [--apart SECONDS] [RELEASE...]

Each mesh starts at the lowest level of this version. Every node reads all data before and after
`upgrade finish`. `replay` checks the tasks that the release left unfinished, and a worker then
completes them and its events.

--real-date is for a static program, which cannot load the library of fixed_date.py. The test then
leaves out the data whose retention has ended.
"""
import argparse
import asyncio
import contextlib
import json
import os
import subprocess
import sys
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta

from fixed_date import DATE
from mesh_test import ROOT, add_apart_option, opened

sys.path.insert(0, os.path.join(ROOT, "python"))

import starling

SETTLING = 15  # seconds in which a node would free or convert stored data by mistake
LOWEST_LEVEL = 16
WORKER = "ann"  # the agent name to which the suspended tasks belong
ALMOST_A_YEAR = 360 * 86400
# The yearly schedule is due on this day, and the retention of tasks and events ends soon after.
RETAINED_UNTIL = datetime(2027, 12, 1, tzinfo=UTC)


@dataclass(frozen=True)
class Release:
    level: int  # at which it wrote the mesh
    date: datetime  # on which its nodes run
    results_until: datetime  # the end of the retention of its finished tasks
    worker_node: int


DEFE4E27_DATE = datetime(2026, 12, 29, 22, tzinfo=UTC)
RELEASES = {
    # It retains a finished task for one day only.
    "defe4e27": Release(13, DEFE4E27_DATE, DEFE4E27_DATE + timedelta(hours=12), 2),
    "9372c7f2": Release(14, DATE, RETAINED_UNTIL, 0),
    "346b8df2": Release(15, DATE, RETAINED_UNTIL, 0),
    "ac2cbd52": Release(16, DATE, RETAINED_UNTIL, 0),
}


def expect(what, got, wanted):
    assert got == wanted, f"{what}: got {got!r:.200}, expected {wanted!r:.200}"


async def read_lasting(mesh, release):
    values = {"long": "abc" * 400_000, "visits": 7, "last": "just before the kill"}
    for key, value in values.items():
        expect(key, (await mesh.get(key)).value, value)
    expect("set", list((await mesh.get("tags")).value), ["red"])
    plans = [(await mesh.get(f"plan/{n}", latest=True)).value["n"] for n in range(300)]
    expect("strict keys", plans, list(range(300)))
    hits = await mesh.search("memory/", [0, 1, 0], k=1)
    expect("search", [hit.key for hit in hits], ["memory/b"])
    expect("register", (await mesh.register_get("conf")).value, {"x": 2})
    expect("contracts", len(await mesh.contracts()), 1)
    expect("limit", (await mesh.limit("credit")).free, 620)
    expect("schedule", (await mesh.schedule_info("yearly")).cron, "30 2 1 12 *")
    if release.level >= 14:
        for n in range(20):
            expect("value on disk", (await mesh.get(f"doc/{n}")).value, f"{n:02}" * 30_000)
        accounts = await mesh.get_many(["plan/from", "plan/to"], latest=True)
        expect("transaction", [each.value for each in accounts], [70, 30])
    if release.level >= 15:
        expect("value file", (await mesh.get("scan")).value, bytes(range(256)) * 4000)
        expect("deleted value file", bool(await mesh.get("gone")), False)
        expect("patched value", (await mesh.get("form")).value, {"a": 1, "b": {"c": 2, "d": 3}})
    if release.level >= 16:
        expect("counter after a delete", (await mesh.get("reset")).value, 5)
        robots = {"r1": {"x": 4}, "r2": {"x": 9}}
        expect("nested patches of two nodes", (await mesh.get("yard")).value, {"robots": robots})


async def read_retained(mesh, release):
    expect("key with a TTL", (await mesh.get("visa")).value, "valid")
    expect("mail", [each["data"] for each in await mesh.messages(unread=True)], [{"pr": 42}])
    expect("vote", (await mesh.decision("ship-1")).outcome, "yes")
    expect("dead task", (await mesh.task("dead-1")).state, "dead")
    expect("dead events", len(await mesh.dead_events("billing")), 1)
    expect("questions", len(await mesh.questions()), 1)
    if release.level >= 15:
        expect("history", len(await mesh.history("form")), 2)
    if release.level >= 16:
        expect("counter with a TTL", (await mesh.get("quota")).value, 3)
        expect("set with a TTL", list((await mesh.get("badges")).value), ["gold"])


async def read_results(mesh, release):
    expect("long result", await mesh.result("essay-1"), "word " * 100_000)
    if release.level >= 14:
        expect("output", [chunk.data async for chunk in mesh.output("spell-1")], list("owl"))


agent = starling.Agent(WORKER)  # the target of `python -m starling replay`


@agent.skill("refund")
async def refund(order, task):
    quote, letter = await task.step("quote", lambda: 0), await task.step("letter", lambda: "")
    review = await task.ask_human("review", "Refund?", ["yes", "no"], default="no",
                                  within=ALMOST_A_YEAR)
    return [quote, len(letter), review.answer]


@agent.skill("hold")
async def hold(order, task):
    async with task.lock("customer", "customer/acme"):
        await task.emit("held")
        event = await task.wait_event("go", "order.released", subject="acme",
                                      timeout=ALMOST_A_YEAR)
        return event.data


def replay(node):
    """Returns the exit code and the report."""
    command = [sys.executable, "-m", "starling", "replay", __file__, "--json"]
    done = subprocess.run([*command, f"--node=unix:{node.socket}"], stdout=subprocess.PIPE,
                          env=os.environ | {"PYTHONPATH": os.path.join(ROOT, "python")},
                          timeout=120, check=False)
    return done.returncode, json.loads(done.stdout)


async def accept(mesh, release, skill):
    """From level 16, a suspended task belongs to the build that began it, and needs this."""
    if release.level >= 16:
        expect(f"accepted tasks of {skill}", await mesh.accept_tasks(skill=skill), 1)


async def complete_work(mesh, release):
    seen = []

    @mesh.on("order.paid", group="billing")
    async def bill(event):
        seen.append(event.data)

    @mesh.skill("notify")
    async def notify(order, task):
        return task.inputs["refund-1"]

    @mesh.skill("measure")
    async def measure(text):
        return len(text)

    mesh.skill(refund)
    await mesh.ready()
    await accept(mesh, release, "refund")
    await mesh.answer_question((await mesh.questions())[0].id, "yes")
    expect("successor of a suspended task", await mesh.result("notify-1"), [42, 300_000, "yes"])
    expect("queued task", await mesh.result("queued-1"), 200_000)
    while len(seen) < 3:
        await asyncio.sleep(0.2)
    expect("backlog of the group", sorted(seen), [3, 4, 5])


async def complete_work_of_level_14(mesh, release):
    @mesh.skill("bulk", slots=16)
    async def bulk(n):
        return -n

    mesh.skill(hold)
    mesh.skill("mow")(str.upper)
    await mesh.ready()
    await accept(mesh, release, "hold")
    await mesh.publish("order.released", "go", subject="acme")
    expect("task that holds a lock", await mesh.result("hold-1"), "go")
    for n in range(1500):
        expect("queue on disk", await mesh.result(f"bulk-{n}"), -n)
    expect("task without a quorum", await mesh.result("mow-1"), "LAWN")


async def complete_work_of_level_15(mesh):
    """It needs the skill `measure` of complete_work()."""
    turns = []

    @mesh.skill("chat", slots=5)
    async def chat(n):
        await asyncio.sleep(0.25 - n / 20)  # without their order key, later turns would end first
        turns.append(n)

    mesh.skill("fetch", bid=starling.Bid(cost=1))(lambda goal: goal + 1)
    expect("payload in a file", await mesh.result("queued-2"), 700_000)
    expect("joint auction", await mesh.result("fetch-1"), 8)
    await mesh.result("chat-4")
    expect("conversation", turns, [0, 1, 2, 3, 4])


@contextlib.asynccontextmanager
async def client_of(node, agent="reviewer"):
    client = starling.connect(agent, node=f"unix:{node.socket}", timeout=30)
    async with asyncio.timeout(120), client as mesh:
        yield mesh


async def read_everywhere(nodes, release, now, level):
    await asyncio.sleep(SETTLING)
    for node in nodes:
        async with client_of(node) as mesh:
            expect("level", (await mesh.upgrade_status()).level, level)
            await read_lasting(mesh, release)
            if now < RETAINED_UNTIL:
                await read_retained(mesh, release)
            if now < release.results_until:
                await read_results(mesh, release)


async def check(name, real_date, apart):
    release = RELEASES[name]
    now = datetime.now(UTC) if real_date else release.date
    with opened(name, date=None if real_date else release.date, apart=apart) as nodes:
        await read_everywhere(nodes, release, now, LOWEST_LEVEL)
        nodes[0].told("upgrade", "finish")
        highest = max(each["max_level"] for each in nodes[0].told("upgrade")["items"])
        await read_everywhere(nodes, release, now, highest)
        if now < RETAINED_UNTIL:
            code, report = replay(nodes[1])
            # A recorded step has no digest of its code, or one that differs from the code here.
            verdicts = {"refund": "keeps", "hold": "same"}
            counts = {each["skill"]: each["counts"][verdicts[each["skill"]]]
                      for each in report["skills"]}
            expect("replay", (code, counts), (1, {"refund": 1, "hold": int(release.level >= 14)}))
            async with client_of(nodes[release.worker_node], WORKER) as mesh:
                if release.level >= 14:
                    await complete_work_of_level_14(mesh, release)
                await complete_work(mesh, release)
                if release.level >= 15:
                    await complete_work_of_level_15(mesh)
    print(f"{name}: passed on {now:%Y-%m-%d}, at levels {LOWEST_LEVEL} and {highest}")


def main():
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("releases", nargs="*", metavar="RELEASE", default=list(RELEASES))
    parser.add_argument("--real-date", action="store_true")
    add_apart_option(parser)
    options = parser.parse_args()
    for name in options.releases:
        if name not in RELEASES:
            parser.error(f"unknown release {name}; expected one of {', '.join(RELEASES)}")
        asyncio.run(check(name, options.real_date, options.apart))


if __name__ == "__main__":
    main()
