"""The fingerprint of a feature's function."""

from __future__ import annotations

import functools
import os
import runpy
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest

from starling.deploys.fingerprints import fingerprint_of

PLAIN = """
async def clv(customer, rate=0.5):
    if customer in {"a", "b", "c"}:
        return f"{customer!r:>{rate}} é", None
    return sum([order.total * rate for order in await orders(customer)]) - 1
"""
REFORMATTED = '''
# The lifetime value.
@(lambda function: function)
async def clv(customer: str, rate: float = .5) -> object:
    """Sums the orders."""
    if customer in {'a', 'b',
                    'c'}:  # special
        return (f'{customer!r:>{rate}}' ' é', None)

    return sum([
        order.total*rate
        for order in (await orders(customer))
    ]) - 1
'''
PRINT = "\nfrom starling.deploys.fingerprints import fingerprint_of\nprint(fingerprint_of(clv))"
# The tests run on the oldest and the newest Python. Another value here would also mean that
# deployed agents get feature_taken after an upgrade of this package.
PINNED = "py-cebcef724d05114f"


def from_file(folder: Path, source: str, name: str = "clv") -> Any:
    path = folder / f"module{len(list(folder.iterdir()))}.py"
    path.write_text(source, encoding="utf-8")
    return runpy.run_path(str(path))[name]


def from_exec(source: str) -> Any:
    scope: dict[str, Any] = {}
    exec(compile(source, "<generated>", "exec"), scope)
    return scope["clv"]


def test_formatting_and_the_python_version_do_not_matter(tmp_path: Path) -> None:
    assert fingerprint_of(from_file(tmp_path, PLAIN)) == PINNED
    assert fingerprint_of(from_file(tmp_path, REFORMATTED)) == PINNED
    # From 3.13, Python fuses instructions within a line. Released fingerprints include that.
    joined = REFORMATTED.replace("rate\n        for", "rate for")
    source = joined if sys.version_info >= (3, 13) else REFORMATTED
    assert fingerprint_of(from_exec(PLAIN)) == fingerprint_of(from_exec(source))


def test_other_processes_agree_also_without_a_source_file() -> None:
    def printed(program: str, seed: str) -> str:
        words = [sys.executable, "-c", program + PRINT, "an argument"]
        environment = {**os.environ, "PYTHONHASHSEED": seed}
        return subprocess.check_output(words, text=True, env=environment).strip()

    assert printed(PLAIN, "1") == PINNED
    generated = f"exec(compile({PLAIN!r}, '<generated>', 'exec'))"
    assert printed(generated, "2") == fingerprint_of(from_exec(PLAIN))


@pytest.mark.parametrize(
    ("old", "new"),
    [("- 1", "+ 1"), ("- 1", "- 1.0"), (" in {", " not in {"), ("total", "net"), ("None", "0")],
)
def test_a_change_of_the_code_changes_it(tmp_path: Path, old: str, new: str) -> None:
    changed = PLAIN.replace(old, new)
    assert fingerprint_of(from_file(tmp_path, changed)) != PINNED
    assert fingerprint_of(from_exec(changed)) != fingerprint_of(from_exec(PLAIN))


def test_a_file_that_was_edited_after_the_import_is_not_used(tmp_path: Path) -> None:
    function = from_file(tmp_path, PLAIN)
    (tmp_path / "module0.py").write_text(PLAIN.replace("- 1", "- 20"), encoding="utf-8")
    assert fingerprint_of(function) == fingerprint_of(from_exec(PLAIN))


def test_lambdas_on_one_line_are_told_apart(tmp_path: Path) -> None:
    first, second = from_file(tmp_path, "both = lambda c: c + 1, lambda c: c + 2", "both")
    alone = from_file(tmp_path, "clv = lambda c: (c\n + 2)")
    assert fingerprint_of(first) != fingerprint_of(second) == fingerprint_of(alone)
    assert fingerprint_of(alone).startswith("py-")


def test_wrappers_have_the_fingerprint_of_their_function(tmp_path: Path) -> None:
    function = from_file(tmp_path, PLAIN)
    assert fingerprint_of(functools.partial(functools.cache(function))) == PINNED
    assert fingerprint_of(len) != fingerprint_of(str.upper)


def test_the_arguments_of_a_partial_count(tmp_path: Path) -> None:
    function = from_file(tmp_path, PLAIN)

    def bound(*arguments: Any, **keywords: Any) -> str:
        return fingerprint_of(functools.partial(function, *arguments, **keywords))

    different = [PINNED, bound(1), bound(2), bound(rate=1), bound({"a": [1]}), bound({"a": [2]})]
    assert len(set(different)) == len(different)
    assert bound(object(), a=1, b=2) == bound(object(), b=2, a=1)
