"""Below level 15 a stop is a decline. It is published, uses no attempt, and repeats nothing."""
import asyncio
import logging

from mesh_test import opened
from work_test import expect, starling

PATIENCE = 120  # seconds
PAYMENTS = []


def release(number):
    async def order(_, task):
        await task.step(f"pay-{number}", lambda: PAYMENTS.append(task.key))
        await task.wait_event("gate", "stop-test", subject=task.key)
    return order


async def until(mesh, id, condition):
    while not condition(task := await mesh.task(id)):
        assert task.state not in ("done", "dead"), task
        await asyncio.sleep(0.1)
    return task


def declines(task):
    return [each["reason"] for each in task.document["attempts"] if each["outcome"] == "declined"]


async def deploy(mesh, socket, id, last, **remedy):
    def worker(number):
        return starling.connect(node=f"unix:{socket}", version=str(number), timeout=PATIENCE)

    async with worker(1) as old:
        old.skill(id, suspend_after=0)(release(1))
        await mesh.offer(id, id=id, attempts=1, wait=False)
        await until(mesh, id, lambda task: task.why == "event")
    await mesh.publish("stop-test", subject=id)
    async with worker(2) as new:
        new.skill(id)(release(2))
        task = await until(mesh, id, declines)
    expect("reasons", set(declines(task)), {"'pay-2' would repeat the recorded 'pay-1'"})
    async with worker(last) as repaired:
        repaired.skill(id, **remedy)(release(last))
        await mesh.result(id)
    expect("payments", PAYMENTS.count(id), 1)
    events = mesh.events(f"starling/diverged/{id}", since="start")
    expect("stopped", (await anext(events)).data["stopped"], True)
    await events.aclose()


async def check(node):
    async with (asyncio.timeout(PATIENCE),
                starling.connect("boss", node=f"unix:{node.socket}", timeout=PATIENCE) as mesh):
        expect("level", node.told("upgrade")["level"], 14)
        await asyncio.gather(deploy(mesh, node.socket, "rollback", 1),
                             deploy(mesh, node.socket, "forward", 2, changed={"pay-1": "reuse"}))
        expect("listing", await mesh.tasks(diverged=True), [])


if __name__ == "__main__":
    logging.getLogger("starling").setLevel(logging.ERROR)
    with opened("9372c7f2") as nodes:
        asyncio.run(check(nodes[0]))
