"""Workers in Python and in TypeScript finish each other's tasks.

scripts/python compiles the TypeScript package. Without it these tests are skipped, or fail when
CI=true.
"""

from __future__ import annotations

import os
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest
from conftest import PATIENCE

from starling.testing import PrivateMesh

ROOT = Path(__file__).parents[3]
PACKAGE = ROOT / "typescript/dist/index.js"

# Each step adds to a counter of its name, and its result names the language.
PYTHON = """
import starling

agent = starling.Agent("desk")

@agent.skill("price")
async def price(order):
    await agent.mesh.add("done/price")
    return 40

@agent.skill("refund", suspend_after=0, revision="1")
async def refund(order, task):
    async def work(name):
        await agent.mesh.add(f"done/{name}")
        if name == "card":
            raise ValueError("declined")
        return {"by": "python", "id": 2**62 + 1, "scan": b"\\xff"}

    try:
        paid = await task.step("card", lambda: work("card"))
    except Exception as error:
        paid = await task.step("invoice", lambda: work("invoice")) | {"why": str(error)}
    euros = await task.offer("price", order)
    async with task.lock("customer", "c-1"), task.reserve("budget", "refunds", euros):
        review = await task.ask_human("review", f"Refund {euros} EUR?", ["yes", "no"])
        sent = await task.step("send", lambda: work("send"))
    return [paid, review.answer, sent["by"]]

agent.run()
"""
TYPESCRIPT = """
const { Agent } = await import(process.argv[2]);
const agent = new Agent("desk");

agent.skill("price", () => agent.mesh.add("done/price").then(() => 40));

agent.skill("refund", { suspendAfter: 0, revision: "1" }, async (order, task) => {
  async function work(name) {
    await agent.mesh.add(`done/${name}`);
    if (name === "card") throw new Error("declined");
    return { by: "typescript", id: 2n ** 62n + 1n, scan: new Uint8Array([255]) };
  }

  const paid = await task.step("card", () => work("card")).catch(async (error) =>
    ({ ...(await task.step("invoice", () => work("invoice"))), why: error.message }));
  const euros = await task.offer("price", order);
  return task.lock("customer", "c-1", () => task.reserve("budget", "refunds", euros, async () => {
    const review = await task.askHuman("review", `Refund ${euros} EUR?`, ["yes", "no"]);
    const sent = await task.step("send", () => work("send"));
    return [paid, review.answer, sent.by];
  }));
});

await agent.run();
"""


@contextmanager
def worker(language: str, mesh: PrivateMesh, folder: Path) -> Iterator[None]:
    script = folder / ("desk.py" if language == "python" else "desk.mjs")
    script.write_text(PYTHON if language == "python" else TYPESCRIPT)
    command = [sys.executable if language == "python" else "node", str(script), PACKAGE.as_uri()]
    variables = mesh.environment | {"PYTHONPATH": str(ROOT / "python")}
    with subprocess.Popen(command, env=variables) as process:
        try:
            yield
        finally:
            process.kill()


def wait_until(condition: Callable[[], object]) -> None:
    until = time.monotonic() + PATIENCE
    while not condition():
        assert time.monotonic() < until
        time.sleep(0.05)


@pytest.mark.parametrize(("first", "second"), [("python", "typescript"), ("typescript", "python")])
def test_a_task_that_one_language_began_is_finished_by_the_other(
    first: str, second: str, tmp_path: Path
) -> None:
    if not PACKAGE.exists() and os.environ.get("CI") != "true":
        pytest.skip("scripts/typescript install compiles the package")
    with PrivateMesh(1) as mesh, mesh.connect_sync("ann", timeout=PATIENCE) as client:
        assert mesh.run("limit", "set", "refunds", "100").returncode == 0
        with worker(first, mesh, tmp_path):
            task = client.offer("refund", {"order": "o-17", "items": [1, "é"]}, wait=False)
            wait_until(lambda: client.questions() and client.task(task.id).state == "waiting")
        [question] = client.questions()
        client.answer_question(question.id, "yes")
        with worker(second, mesh, tmp_path):
            result = client.result(task.id, timeout=PATIENCE)
        paid = {"by": first, "id": 2**62 + 1, "scan": b"\xff", "why": "declined"}
        assert result == [paid, "yes", second]
        counts = {record.key: record.value for record in client.ls("done/")}
        assert counts == {f"done/{name}": 1 for name in ("card", "invoice", "price", "send")}
