"""The TypeScript example, with types generated from the OpenAPI document.

scripts/python installs its npm packages. Without them these tests are skipped, or fail when
CI=true.
"""

from __future__ import annotations

import json
import os
import re
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest
from conftest import PATIENCE

from starling.testing import PrivateMesh

ROOT = Path(__file__).parents[2]
EXAMPLE = ROOT / "examples/typescript"
PACKAGES = ROOT / "build/typescript/node_modules"

# The compiler fails unless it rejects each line below a @ts-expect-error.
MISTAKES = """
import { connect, ok, type Schemas } from "./starling.js";
const client = connect();
// @ts-expect-error
await client.GET("/v1/task");
// @ts-expect-error
await client.POST("/v1/tasks", { body: { skill: 7 } });
// @ts-expect-error
(await ok(client.GET("/v1/status"))).redy;
// @ts-expect-error
(await ok(client.GET("/v1/tasks"))).items[0]?.state === "finished";
// @ts-expect-error
(sent: Schemas["WorkerStream"]) => sent.event === "stop" && sent.data.payload;
await client.POST("/v1/state", { body: { steps: [{ key: "a", value: 1 }] } });
"""

# A worker with one slot. The payload selects an outcome that the node would refuse as it is.
AWKWARD = """
import { serve } from "./serve.js";
const half = "😀".slice(0, 1);
await serve("awkward", 1, ({ payload }) => {
  if (payload === "cut") throw new Error(half);
  if (payload === "long") throw new Error("x".repeat(5_000_000));
  if (payload === "unprintable") throw Object.create(null);
  return payload === "result" ? half : payload === "bigint" ? 1n : 1e20;
});
"""


@pytest.fixture(scope="module")
def project(tmp_path_factory: pytest.TempPathFactory) -> Path:
    if not (shutil.which("npm") and PACKAGES.exists()):
        give_up = pytest.fail if os.environ.get("CI") == "true" else pytest.skip
        give_up("npm or the example's packages are missing; scripts/python installs them")
    folder = shutil.copytree(EXAMPLE, tmp_path_factory.mktemp("typescript") / "greeter")
    (folder / "node_modules").symlink_to(PACKAGES)
    (folder / "mistakes.ts").write_text(MISTAKES)
    (folder / "awkward.ts").write_text(AWKWARD)
    (folder / "bin").mkdir()
    (folder / "bin/starling").symlink_to(os.environ["STARLING_PROGRAM"])
    environment = {**os.environ, "PATH": f"{folder / 'bin'}:{os.environ['PATH']}"}
    built = subprocess.run(
        ["npm", "run", "build"], cwd=folder, env=environment, capture_output=True, text=True
    )
    assert built.returncode == 0, built.stdout + built.stderr
    return folder


def start(project: Path, dev: PrivateMesh, script: str, *words: str) -> subprocess.Popen[str]:
    environment = {**dev.environment, "PATH": f"{project / 'bin'}:{os.environ['PATH']}"}
    command = ["node", f"dist/{script}.js", *words]
    return subprocess.Popen(
        command, cwd=project, env=environment, stdout=subprocess.PIPE, encoding="utf-8"
    )


@pytest.fixture
def worker(project: Path, dev: PrivateMesh) -> Iterator[subprocess.Popen[str]]:
    with start(project, dev, "worker") as process:
        yield process
        process.kill()


def greeting(project: Path, dev: PrivateMesh, name: str) -> str:
    with start(project, dev, "offer", name) as client:
        return client.communicate(timeout=PATIENCE)[0]


def test_the_worker_completes_and_fails_tasks_and_stops_cleanly(
    project: Path, dev: PrivateMesh, worker: subprocess.Popen[str]
) -> None:
    name = "Zoë\u2028😀" * 4000  # a line separator, and characters that span chunks
    assert greeting(project, dev, name) == f"Hello, {name}!\n"
    dev.run("task", "offer", "greet", "7", "--key", "seven", "--attempts", "1", "--wait")
    failed = json.loads(dev.run("task", "show", "seven", "--json").stdout)
    assert failed["attempts"][0]["reason"] == "TypeError: the payload must be a name"
    worker.terminate()
    assert worker.wait(PATIENCE) == 0


def test_the_worker_reconnects_after_its_node_restarts(
    project: Path, dev: PrivateMesh, worker: subprocess.Popen[str]
) -> None:
    assert greeting(project, dev, "Ann") == "Hello, Ann!\n"
    dev.run("dev", "restart", "dev-1").check_returncode()
    offer = dev.run("task", "offer", "greet", "Bob", "--node", "dev-2", "--wait", "--timeout", "1m")
    assert offer.stdout == "Hello, Bob!\n", offer.stderr


def test_every_way_out_of_a_handler_ends_the_attempt(project: Path, dev: PrivateMesh) -> None:
    offer = ("task", "offer", "awkward", "--attempts", "1", "--wait", "--timeout", "20s")
    with start(project, dev, "awkward") as process:
        try:
            for way in ("cut", "long", "unprintable", "result", "bigint"):
                dev.run(*offer, way, "--key", way)
                task = json.loads(dev.run("task", "show", way, "--json").stdout)
                assert task["state"] == "dead", task
            assert dev.run(*offer, "number").stdout == "1e+20\n"
        finally:
            process.kill()


def test_the_example_reads_the_output_of_a_task(project: Path, dev: PrivateMesh) -> None:
    with dev.connect_sync() as mesh:
        mesh.skill("spell")(lambda word, task: [task.emit(letter) for letter in word])
        mesh.offer("spell", "Zoë\n😀", id="spelled", wait=False)
        with start(project, dev, "output", "spelled") as reader:
            assert reader.communicate(timeout=PATIENCE)[0] == "Zoë\n😀"


def test_the_guide_shows_the_code_of_the_example() -> None:
    guide = (ROOT / "docs/guides/typescript.md").read_text()
    shown = re.findall(r"^```typescript\n(.*?)^```$", guide, re.M | re.S)
    assert shown == [(EXAMPLE / name).read_text() for name in ("worker.ts", "offer.ts")]
