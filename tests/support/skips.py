"""Finds the skips in a test's output, and lists those that may occur with CI=true."""

import re
from pathlib import Path

EXIT_CODE = 77  # the whole test was skipped

# Each row has the name of a test in ctest, a part of the skip's message, and why CI accepts it.
ALLOWED = [
    ("api", "pointer checks need descriptors", "Every preset but asan-all runs it."),
    ("http_clients", "Go is not installed", "Four other clients send the same requests."),
    ("interface", "package prometheus",
     "It installs a server; scripts/ci/test_hosts runs promtool."),
    ("machine", "pointer checks need descriptors", "Every preset but asan-all runs it."),
    ("python_decoding", "needs the type statement", "scripts/ci/newest_python runs it."),
    ("python_langgraph_saver", "STARLING_NIGHTLY=1", "scripts/ci/newest_frameworks runs it."),
    ("python_langgraph_serve", "STARLING_NIGHTLY=1", "scripts/ci/newest_frameworks runs it."),
    ("python_openai_agents_outages", "STARLING_NIGHTLY=1", "scripts/ci/newest_frameworks runs it."),
    ("python_pydantic_ai_conformance", "needs `fastmcp`", "It tests an optional dependency."),
    ("python_pydantic_ai_conformance", "by_start_order", "It is for another kind of engine."),
    ("python_search", "STARLING_NIGHTLY=1", "It downloads an embedding model."),
    ("python_simulation", "STARLING_NIGHTLY=1", "scripts/ci/newest_frameworks runs it."),
]
if not (Path(__file__).resolve().parents[3] / "shared/data").exists():
    ALLOWED += [
        ("schema_suite", "there is no ", "The public suite is not in the repository."),
    ]

SKIP = re.compile(
    r"""^[\s\#]*skip(ped|ping)\b            # scripts and pytest -rs
      | :\ skipped\b                        # scripts and Catch2
      | \.\.\.\ skipped\ ['"]               # unittest -v
      | \#\ skip\b                          # the test runner of Node.js
      | ^(No\ tests\ ran|Ran\ 0\ tests)     # Catch2 and unittest
    """,
    re.IGNORECASE | re.VERBOSE,
)
# Unless they are verbose, unittest and pytest only count their skips.
TOTAL = re.compile(r"^OK \(.*skipped=\d|\b[1-9]\d* skipped\b.* in [\d.]+s")
NONE_SKIPPED = re.compile(r"\W*skipped 0")


def unlisted(name: str, code: int, output: str) -> list[str]:
    """Returns the lines that report a skip which ALLOWED does not have for this test."""
    lines = [line for line in output.splitlines() if not NONE_SKIPPED.fullmatch(line)]
    found = [*filter(SKIP.search, lines)] or [*filter(TOTAL.search, lines)]
    if code == EXIT_CODE and not found:
        return [f"exit code {code}"]
    allowed = [message for test, message, _ in ALLOWED if test == name]
    return [line for line in found if not any(message in line for message in allowed)]
