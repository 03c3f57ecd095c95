"""The guide and the examples of the TypeScript package, which scripts/typescript packs.

Without the packed file these tests are skipped, or fail when CI=true.
"""

from __future__ import annotations

import asyncio
import json
import os
import re
import shutil
import subprocess
from collections.abc import Iterator
from contextlib import aclosing, closing, contextmanager
from pathlib import Path

import pytest
from conftest import PATIENCE
from test_docs import Shell

import starling
from starling.testing import PrivateMesh

ROOT = Path(__file__).parents[3]
PACKAGE = ROOT / "typescript"
GUIDES = {page.stem: page.read_text() for page in ROOT.glob("docs/guides/typescript*.md")}

# The compiler fails unless it rejects each line below a @ts-expect-error.
MISTAKES = """
import { Agent } from "starling-mesh";
const agent = new Agent("mistaken");
const mesh = agent.mesh;
const double = agent.skill("double", (number: number) => 2 * number);
// @ts-expect-error
await mesh.offer(double, "two");
// @ts-expect-error
await mesh.call("GET /v1/task");
// @ts-expect-error
await mesh.call("POST /v1/tasks", { body: { skill: 7 } });
// @ts-expect-error
(await mesh.call("GET /v1/status")).redy;
// @ts-expect-error
await mesh.call("POST /v1/output", { body: { runs: [{ task: "t", epoch: 1, chunks: [] }] } });
const [path, epoch] = [{ task: "t" }, "e"];
const route = "POST /v1/tasks/{task}/suspend";
await mesh.call(route, { path, body: { epoch, wait: { name: "nap", kind: "sleep" } } });
// @ts-expect-error
await mesh.call(route, { path, body: { epoch, wait: { name: "nap", kind: "nap" } } });
"""


@pytest.fixture(autouse=True)
def packed() -> Path:
    files = list(ROOT.glob("build/typescript/starling-mesh-*.tgz"))
    if not (files and shutil.which("npm")):
        give_up = pytest.fail if os.environ.get("CI") == "true" else pytest.skip
        give_up("npm or the packed file is missing; scripts/typescript installs them")
    return files[0]


@pytest.fixture
def project(tmp_path: Path, packed: Path) -> Path:
    """An empty folder with the packed file installed, and the guide's programs."""
    (tmp_path / "package.json").write_text('{"type": "module"}')
    install = ["npm", "install", "--offline", "--no-audit", "--no-update-notifier", packed]
    subprocess.run([*install, "--cache", tmp_path / "cache"], cwd=tmp_path, check=True)
    installed = tmp_path / "node_modules"
    assert [each.name for each in installed.glob("[!.]*")] == ["starling-mesh"]
    for name in ("tsx", "zod", "ai", "@types"):
        (installed / name).symlink_to(PACKAGE / "node_modules" / name)
    pages = "".join(GUIDES.values())
    for text, name in re.findall(r"^```typescript\n(// \./(\S+)\n.*?)^```$", pages, re.M | re.S):
        (tmp_path / name).write_text(text)
    return tmp_path


def test_the_package_has_the_version_of_the_release() -> None:
    assert json.loads((PACKAGE / "package.json").read_text())["version"] == starling.__version__


@pytest.mark.parametrize("page", ["typescript", "typescript-ai", "typescript-testing"])
def test_the_guide_runs_and_prints_the_documented_output(project: Path, page: str) -> None:
    """Each block of commands runs the programs since the block before."""
    *parts, rest = re.split(r"^```sh\n(.*?)^```$", GUIDES[page], flags=re.M | re.S)
    assert parts
    assert "```typescript" not in rest
    with closing(PrivateMesh()) as mesh, closing(Shell(project, mesh)) as shell:
        for text, commands in zip(parts[::2], parts[1::2], strict=True):
            programs = "".join(re.findall(r"^```typescript\n(.*?)^```$", text, re.M | re.S))
            output = shell.run("block", commands)
            for expected in re.findall(r"(?:#|//) -> (.+)", programs + commands):
                assert expected in output, commands


def test_the_recipe_for_web_servers_shows_the_files_of_its_example() -> None:
    blocks = re.findall(r"^```ts\n// (\S+)\n(.*?)^```$", GUIDES["typescript-web"], re.M | re.S)
    assert blocks
    for name, text in blocks:
        assert text == (ROOT / "examples/team_next" / name).read_text()


def test_the_compiler_accepts_the_guide_and_rejects_mistakes(project: Path) -> None:
    (project / "mistakes.ts").write_text(MISTAKES)
    options = {"strict": True, "noEmit": True, "skipLibCheck": True, "module": "NodeNext"}
    (project / "tsconfig.json").write_text(json.dumps({"compilerOptions": options}))
    compiler = [PACKAGE / "node_modules/.bin/tsc"]
    done = subprocess.run(compiler, cwd=project, capture_output=True, text=True)
    assert done.returncode == 0, done.stdout + done.stderr


@contextmanager
def support_agent(dev: PrivateMesh, log: Path, word_ms: int = 0) -> Iterator[None]:
    """Runs the example, appends its output to `log`, and kills it."""
    command = ["node", PACKAGE / "build/examples/support_agent.js"]
    environment = {**dev.environment, "SCRIPTED_WORD_MS": str(word_ms)}
    with log.open("a") as out, subprocess.Popen(command, env=environment, stdout=out) as worker:
        try:
            yield
        finally:
            worker.kill()


async def test_the_ai_agent_repeats_only_the_model_call_that_a_kill_interrupts(
    dev: PrivateMesh, tmp_path: Path
) -> None:
    log = tmp_path / "log"
    async with dev.connect("eva", timeout=PATIENCE) as mesh:
        with support_agent(dev, log):
            await mesh.offer("chat", "My parcel is lost.", id="chat-1", attempts=5, wait=False)
            while not (questions := await mesh.questions()):
                await asyncio.sleep(0.05)
        assert questions[0].question == "Refund 40 EUR for o-17?"
        await mesh.answer_question(questions[0].id, "yes")
        with support_agent(dev, log, word_ms=3_600_000):  # it hangs after the first word
            async with aclosing(aiter(mesh.output("chat-1"))) as chunks:
                while (await anext(chunks)).data != "Your ":
                    pass
        with support_agent(dev, log):
            assert await mesh.result("chat-1") == "Your refund is on its way."
    output = dev.run("task", "watch", "chat-1", "--chunks").stdout
    assert output.strip() == "I will ask for a refund. Your refund is on its way."
    assert [line.partition(",")[0] for line in log.read_text().splitlines()] == [
        "the model answers the user",
        "the bank pays 40 EUR for o-17",
        "the model answers the tool",
        "the model answers the tool",
    ]
