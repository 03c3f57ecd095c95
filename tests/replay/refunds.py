#!/usr/bin/env python3
"""Checks the books of examples/python/refund_pipeline.py after kill -9, on three real nodes.

    tests/replay/refunds.py --kill worker node mesh   each kill finds a refund at every point
    tests/replay/refunds.py --random 200 --seed 1     refunds under random kills and deploys

With --typescript, the workers run typescript/examples/refund_pipeline.ts instead, after
`scripts/typescript install`.

The experts name another amount whenever they are asked. The bank, the ledger, the budget, the
messages and the events must all agree with what the person approved, and the refunds of a customer
must not overlap. STARLING_PROGRAM names the program, else it is the release build.
"""

import argparse
import asyncio
import itertools
import json
import logging
import os
import random
import signal
import subprocess
import sys
from collections import Counter
from contextlib import AsyncExitStack, suppress
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
sys.dont_write_bytecode = True
sys.path.insert(1, str(ROOT / "python"))
os.environ.setdefault("STARLING_PROGRAM", str(ROOT / "build/release/starling"))

import starling  # noqa: E402 - the path above
from starling.testing import PrivateMesh  # noqa: E402

STEPS = ["assess", "pay", "book", "notify", "announce"]
POINTS = [*(f"{when} {step}" for step in STEPS for when in ("begun", "unrecorded", "after")),
          "before assess", "open vote", "after vote", "open review", "after review",
          "before notify"]
LOCKED = ("begun assess", "after vote", "after review", "transfer", "after book")
NODES = (1, 2, 3)
BUDGET = 1_000_000
PATIENCE = 120  # seconds for anything that must happen
LOOK = 0.1
PYTHON_WORKER = [sys.executable, "-B", Path(__file__).with_name("refund_worker.py")]
TYPESCRIPT_WORKER = ["node", ROOT / "typescript/build/examples/refund_worker.js"]


class Shop:
    """The workers, and everything around them: customers, experts and the person on duty."""

    def __init__(self, mesh, client, seed, worker):
        self.worker = worker
        self.source = ROOT  # of the workers' code
        self.successor = None  # the source of the workers after the next kill at each point
        self.mesh, self.client, self.dice = mesh, client, random.Random(seed)
        self.journal = mesh.directory / "refunds.journal"
        self.journal.touch()
        self.claims, self.workers, self.events, self.messages = {}, [], [], {}
        self.is_halting, self.halted = False, set()

    def entries(self):
        return [json.loads(line) for line in self.journal.read_text().split("\n")[:-1]]

    def start_worker(self, node, *options):
        command = [*self.worker, self.mesh.address(node), self.journal, *options]
        paths = {"PYTHONPATH": f"{self.source}/python:{self.source}/examples/python"}
        with open(self.mesh.directory / "workers.log", "a") as log:
            worker = subprocess.Popen(command, env=self.mesh.environment | paths, stderr=log)
        self.workers.append(worker)
        return worker

    def kill_workers(self):
        while self.workers:
            self.workers[-1].kill()
            self.workers.pop().wait()

    async def kill_nodes(self, *nodes):
        listed = await asyncio.to_thread(self.mesh.nodes)
        for node in nodes:
            os.kill(listed[node - 1]["pid"], signal.SIGKILL)
        for node in nodes:  # heal() restarts only those whose exit has been noticed
            await asyncio.to_thread(self.mesh.kill, node)

    async def request(self, customer, halt="", refuser=""):
        order = f"order-{len(self.claims)}"
        self.claims[order] = {"order": order, "customer": customer, "euros": 900, "halt": halt,
                              "refuser": refuser}
        await self.client.publish("refund.requested", self.claims[order], subject=order, id=order)
        return order

    def halts(self, order, point):
        self.halted.add((order, point))
        return self.is_halting and self.claims[order]["halt"] == point

    async def assess(self, claim):
        return random.randint(1, claim["euros"])

    async def vote(self, request):
        while self.halts(request.data["order"], "open vote"):
            await asyncio.sleep(LOOK)
        return "no" if request.data["refuser"] == "experts" else "yes"

    async def review(self):
        while True:
            with suppress(starling.Error):  # the nodes may be down
                for question in await self.client.questions():
                    order, _ = terms_of(question)
                    if not self.halts(order, "open review"):
                        answer = "no" if self.claims[order]["refuser"] == "person" else "yes"
                        await self.client.answer_question(question.id, answer)
            await asyncio.sleep(LOOK)

    async def read_events(self):
        async for event in self.client.events("refund.closed", since="start"):
            self.events.append(event.data)

    async def read_mail(self):
        async for message in self.client.mail():  # it is delivered at least once
            self.messages[message.id] = message.data

    async def result(self, order):
        async with asyncio.timeout(PATIENCE):
            while True:
                with suppress(starling.TaskNotFound, starling.NoQuorum):
                    return await self.client.result(order)
                await asyncio.sleep(LOOK)


def terms_of(question):
    _, euros, _, _, order = question.question.rstrip("?").split()
    return order, int(euros)


async def kill_at_each_point(shop, victim):
    shop.is_halting = True
    worker = shop.start_worker(2, "halt")
    points = {(await shop.request(f"{victim}-{n}", point), point) for n, point in enumerate(POINTS)}
    async with asyncio.timeout(PATIENCE):
        while points - shop.halted - set(map(tuple, shop.entries())):
            await asyncio.sleep(LOOK)
        follower = await shop.request(f"{victim}-0")
        while not any(lock.waiting for lock in await shop.client.task_locks()):
            await asyncio.sleep(LOOK)
    await shop.kill_nodes(*{"worker": (), "node": (2,), "mesh": NODES}[victim])
    shop.is_halting, shop.source = False, shop.successor or shop.source
    if victim == "node":  # its worker goes on, and returns when another has done a refund
        shop.start_worker(3)
        worker.send_signal(signal.SIGUSR2)
        await shop.result(follower)
        await asyncio.to_thread(shop.mesh.heal)
    else:
        shop.kill_workers()
        await asyncio.to_thread(shop.mesh.heal)
        shop.start_worker(3)
    return f"a kill of the {victim} at {len(points) + 1} points"


async def kill_at_random(shop, count):
    dice, faults = shop.dice, Counter()
    workers = {node: shop.start_worker(node) for node in (2, 3)}
    for first in range(0, count, 5):
        orders = [await shop.request(f"customer-{dice.randrange(8)}",
                                     refuser=dice.choice([""] * 8 + ["experts", "person"]))
                  for _ in range(min(5, count - first))]
        async with asyncio.timeout(PATIENCE):  # so that the fault finds refunds in progress
            while not any(entry[0] in orders for entry in shop.entries()):
                await asyncio.sleep(LOOK)
        await asyncio.sleep(dice.uniform(0, 0.2))
        fault = dice.choice(["worker"] * 3 + ["deploy"] * 3 + ["node"] * 2 + ["mesh"])
        faults[fault] += 1
        if fault in ("worker", "deploy"):
            node = dice.choice(list(workers))
            workers[node].send_signal(signal.SIGKILL if fault == "worker" else signal.SIGTERM)
            workers[node] = shop.start_worker(node)
        else:
            await shop.kill_nodes(*(NODES if fault == "mesh" else [dice.choice(NODES)]))
            await asyncio.sleep(dice.uniform(LOOK, 2))
            await asyncio.to_thread(shop.mesh.heal)
            workers |= {node: shop.start_worker(node)  # one that was starting may have given up
                        for node, worker in workers.items() if worker.poll() is not None}
    return f"{count} refunds under the faults {dict(faults)}"


async def flaws_in_books(shop, results):
    client, claims, entries = shop.client, shop.claims, shop.entries()
    questions = await client.questions(all=True)
    asked = dict(map(terms_of, questions))
    due = {order: 0 if claim["refuser"] else asked.get(order, 0) for order, claim in claims.items()}
    totals = Counter()
    for order, euros in due.items():
        totals[claims[order]["customer"]] += euros
    transfers = {tuple(entry) for entry in entries if entry[1] == "transfer"}
    firsts = dict.fromkeys(tuple(entry[:2]) for entry in entries if entry[1] in LOCKED)
    in_turn = sorted((order for order, _ in firsts), key=lambda order: claims[order]["customer"])
    limit = await client.limit("refunds")
    books = {
        "results": (results.items(), due.items()),
        "questions": ([terms_of(each)[0] for each in questions],
                      [order for order in claims if claims[order]["refuser"] != "experts"]),
        "votes": ([len(await client.decisions())], [len(claims)]),
        "payments": ([(order, euros) for order, _, _, euros in transfers],
                     [each for each in due.items() if each[1]]),
        "ledger": ([(name, (await client.get(f"ledger/{name}")).value or 0) for name in totals],
                   totals.items()),
        "budget": ([(limit.spent, limit.held, len(limit.holders))], [(totals.total(), 0, 0)]),
        "messages": ([(each["order"], each["euros"]) for each in shop.messages.values()],
                     due.items()),
        "events": ([(each["order"], each["euros"]) for each in shop.events], due.items()),
        "turns of a customer": ([order for order, _ in itertools.groupby(in_turn)], list(claims)),
        "locks": ([lock.key for lock in await client.task_locks()], []),
    }
    counted = {name: [Counter(side) for side in sides] for name, sides in books.items()}
    return [f"{name}: unexpected {list(found - right)}, missing {list(right - found)}"
            for name, (found, right) in counted.items() if found != right]


async def audit(shop):
    """Messages, events and settlements may still be on their way when the tasks have ended."""
    results = {order: await shop.result(order) for order in shop.claims}
    for _ in range(2 * PATIENCE):
        if not (flaws := await flaws_in_books(shop, results)):
            return shop.kill_workers()
        await asyncio.sleep(0.5)
    raise AssertionError("\n".join(["the books are wrong", *flaws]))


async def run(mesh, rounds, seed, worker=PYTHON_WORKER):
    async with AsyncExitStack() as stack:
        client, *experts = [await stack.enter_async_context(mesh.connect(name, timeout=PATIENCE))
                            for name in ("service", "risk", "support")]
        shop = Shop(mesh, client, seed, worker)
        stack.callback(shop.kill_workers)
        await client.apply_policy({"records": {"ledger/": {"strict": True}}})
        await client.set_limit("refunds", BUDGET)
        for expert in experts:
            expert.skill("assess", slots=32)(shop.assess)
            expert.vote(shop.vote)
        for duty in (shop.review, shop.read_events, shop.read_mail):
            stack.callback(asyncio.create_task(duty()).cancel)
        try:
            for play, what in rounds:
                title = await play(shop, what)
                await audit(shop)
                print(f"the books are exact after {title}", flush=True)
        except Exception:
            print((mesh.directory / "workers.log").read_text()[-6000:])
            for task in await client.tasks(skill="refund"):
                if task.state != "done":
                    print(shop.claims[task.key], mesh.run("task", "show", task.id).stdout)
            raise


def main():
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--kill", nargs="+", choices=["worker", "node", "mesh"], default=[])
    parser.add_argument("--random", type=int, default=0, metavar="REFUNDS")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--typescript", action="store_true")
    options = parser.parse_args()
    if not options.kill and options.random <= 0:
        parser.error("pass --kill or --random")
    logging.getLogger("starling").setLevel(logging.ERROR)
    rounds = [(kill_at_each_point, victim) for victim in options.kill]
    rounds += [(kill_at_random, options.random)] * (options.random > 0)
    worker = TYPESCRIPT_WORKER if options.typescript else PYTHON_WORKER
    with PrivateMesh() as mesh:
        asyncio.run(run(mesh, rounds, options.seed, worker))


if __name__ == "__main__":
    main()
