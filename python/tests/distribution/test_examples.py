"""The programs of examples/python run against the mesh of the tests."""

from __future__ import annotations

import subprocess
import sys
import threading
import time
from contextlib import closing
from pathlib import Path

from conftest import PATIENCE

from starling.testing import PrivateMesh

EXAMPLES = Path(__file__).parents[3] / "examples" / "python"


def test_three_agents_never_contradict_each_other(dev: PrivateMesh) -> None:
    command = [sys.executable, str(EXAMPLES / "low_stock.py")]
    done = subprocess.run(command, capture_output=True, text=True, timeout=PATIENCE, check=False)
    assert done.stdout == "20 plans, 0 contradict themselves\n", done.stderr


def test_a_customer_hears_one_voice(dev: PrivateMesh) -> None:
    command = [sys.executable, str(EXAMPLES / "acme.py")]
    done = subprocess.run(command, capture_output=True, text=True, timeout=PATIENCE, check=False)
    lines = done.stdout.splitlines()
    assert sorted(lines[:2]) == ["marketing waits for support", "sales waits for support"]
    assert lines[2] == "support to Acme: we are sorry, it is repaired", done.stderr
    assert lines[-1] == "['marketing', 'sales']"
    assert len(lines) == 6


def test_the_report_of_the_researchers_names_the_one_that_failed(dev: PrivateMesh) -> None:
    command = [sys.executable, str(EXAMPLES / "researchers.py")]
    done = subprocess.run(command, capture_output=True, text=True, timeout=PATIENCE, check=False)
    assert done.stdout.splitlines() == [
        "lifetime value: 1400 EUR",
        "partial: 2 of 3 researchers answered",
        "missing: tickets, the handler failed: the ticket system is down",
    ], done.stderr


def test_the_guide_shows_the_refund_pipeline_that_the_kill_test_runs() -> None:
    _, code = (EXAMPLES / "refund_pipeline.py").read_text().split("\n\n", 1)
    assert code in (EXAMPLES.parents[1] / "docs/guides/refund-pipeline.md").read_text()


class Programs:
    """The programs of an example, each in a process that may be killed."""

    def __init__(self, file: str) -> None:
        self._file = file
        self._running: dict[str, subprocess.Popen[str]] = {}

    def start(self, *words: str) -> subprocess.Popen[str]:
        """Kills the one that is there."""
        self.kill(words[0])
        command = [sys.executable, str(EXAMPLES / self._file), *words]
        self._running[words[0]] = subprocess.Popen(command, stdout=subprocess.PIPE, text=True)
        return self._running[words[0]]

    def kill(self, stage: str) -> None:
        if stage in self._running:
            with self._running.pop(stage) as process:
                process.kill()

    def feed(self, file: Path) -> None:
        assert self.start("feed", str(file)).wait(PATIENCE) == 0

    def close(self) -> None:
        for stage in list(self._running):
            self.kill(stage)


def alarms_in(lines: list[str]) -> list[str]:
    """The hosts that had too many errors."""
    return [host for line in lines if "errors" in line for host in line.split(":")[1].split()]


def test_a_pipeline_counts_each_line_once_whoever_is_killed(
    dev: PrivateMesh, tmp_path: Path
) -> None:
    log, more = tmp_path / "log", tmp_path / "more"
    levels = ("ERROR", "ERROR", "INFO", "INFO")
    log.write_text("".join(f"web-{n % 4} {levels[n % 4]} number {n}\n" for n in range(80)))
    more.write_text("web-3 INFO the last one\n")
    pipeline, seen = Programs("log_pipeline.py"), [""]
    report = pipeline.start("report")
    in_time = threading.Timer(PATIENCE, report.kill)
    in_time.start()
    try:
        assert report.stdout is not None
        for words in (["parse"], ["summarize"], ["detect"], ["feed", str(log)]):
            pipeline.start(*words)
        for words in (["parse"], ["summarize"], ["detect"], ["feed", str(log)]):
            seen.append(next(report.stdout))
            pipeline.start(*words)
        pipeline.feed(log)
        pipeline.feed(more)
        while "81 lines\n" not in seen or len(alarms_in(seen)) < 2:
            seen.append(next(report.stdout))
    finally:
        in_time.cancel()
        pipeline.close()
    assert sorted(alarms_in(seen)) == ["web-0", "web-1"]


DIES_IN_ITS_HANDLER = """
import os, runpy, sys, starling
async def die(event):
    os._exit(9)
on = starling.Mesh.on
starling.Mesh.on = lambda *args, **options: lambda handler: on(*args, **options)(die)
del sys.argv[0]
runpy.run_path(sys.argv[0])
"""


def test_a_pipeline_counts_a_line_whose_stages_die_repeatedly(tmp_path, monkeypatch):
    log = tmp_path / "log"
    log.write_text("web-1 malformed\nweb-1 ERROR disk full\n")
    dying = [sys.executable, "-c", DIES_IN_ITS_HANDLER, str(EXAMPLES / "log_pipeline.py")]
    with closing(PrivateMesh(1)) as mesh, closing(Programs("log_pipeline.py")) as pipeline:
        for name, value in mesh.environment.items():
            monkeypatch.setenv(name, value)
        pipeline.feed(log)
        for stage in ("parse", "summarize", "detect"):
            for _ in range(3):
                assert subprocess.run([*dying, stage], timeout=PATIENCE).returncode == 9
            pipeline.start(stage)
        with mesh.connect_sync("reader") as reader:
            end = time.monotonic() + PATIENCE
            while not (counted := reader.get("syslog/errors")):
                assert time.monotonic() < end
                time.sleep(0.05)
        assert counted.value["errors"] == {"web-1": 1}
        assert "expected HOST LEVEL TEXT" in mesh.run("dead", "ls").stdout


def test_the_research_agent_survives_a_kill_and_flags_its_report_as_partial(
    dev: PrivateMesh,
) -> None:
    with closing(Programs("research_agent.py")) as programs, dev.connect_sync("eva") as eva:
        sources, first = programs.start("sources"), programs.start("lead")
        client = programs.start("ask", "Should we open a shop in Lyon?")
        end = time.monotonic() + PATIENCE
        while not (asked := [each for each in eva.questions("task-") if "Lyon" in each.question]):
            assert time.monotonic() < end
            time.sleep(0.05)
        first.kill()
        assert first.communicate()[0].splitlines() == ["model: planning", "model: writing"]
        second = programs.start("lead")
        eva.answer_question(asked[0].id, "publish")
        assert client.communicate(timeout=PATIENCE)[0].splitlines() == [
            "Rents are falling. Two competitors have closed.",
            "partial: no answer from patents",
            "approved by human:eva",
        ]
        second.kill()
        sources.kill()
        assert second.communicate()[0] == ""
        assert len(sources.communicate()[0].splitlines()) == 3
