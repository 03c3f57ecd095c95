"""Chooses the rows of each run, and prints the counts of all runs."""

from __future__ import annotations

import os
import tempfile

import pytest
from results import FOLDER, summary
from table import OPERATIONS


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--alone", action="store_true", help="give each cell its own mesh of 3 nodes")


def pytest_configure(config: pytest.Config) -> None:
    """The second pytest process of each simulated test inherits the variable."""
    if FOLDER not in os.environ:
        folder = tempfile.TemporaryDirectory(prefix="combinations-")
        os.environ[FOLDER] = folder.name
        config.add_cleanup(folder.cleanup)


def pytest_generate_tests(metafunc: pytest.Metafunc) -> None:
    groups = {"all": OPERATIONS}
    if metafunc.config.getoption("alone") and metafunc.definition.name.endswith("_on_3_nodes"):
        groups = {each.name: [each] for each in OPERATIONS}
    metafunc.parametrize("rows", groups.values(), ids=groups)


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter) -> None:
    for line in summary():
        terminalreporter.write_line(line)
