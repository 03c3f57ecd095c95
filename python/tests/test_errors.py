"""Every name that a node can answer with has its exception."""

from __future__ import annotations

import pickle
import re
from pathlib import Path

import pytest

import starling

CATALOGUE = Path(__file__).parents[2] / "server" / "common" / "catalogue.cpp"
# Of commands alone: no answer of a node has these names.
ONLY_COMMANDS = {
    "history_malformed",
    "output_void",
    "program_failed",
    "program_missing",
    "source_unknown",
    "trace_malformed",
}


def test_each_error_of_the_catalogue_has_a_class() -> None:
    names = dict(re.findall(r'\{"(E\d+)", "(\w+)"', CATALOGUE.read_text()))
    of_calls = {name for code, name in names.items() if code[1] in "345"} - ONLY_COMMANDS
    missing = [
        f"class {''.join(word.capitalize() for word in name.split('_'))}(..)"
        for name in sorted(of_calls - set(starling.Error._classes))
    ]
    assert not missing, f"add to python/starling/named_errors.py: {missing}"


def test_an_error_reads_well() -> None:
    error = starling.KeyMissing("there is no value under a", "starling ls", code="E303")
    text = "there is no value under a\n  try: starling ls\n  see: starling explain E303"
    assert (str(error), error.name, error.changed) == (text, "key_missing", "no")
    assert f"{type(error).__module__}.{type(error).__name__}" == "starling.KeyMissing"


def test_the_fields_of_an_error_are_attributes() -> None:
    error = starling.NotApplied("taken", "wait", current={"holder": "ann", "fence": 3}, rule="r-1")
    for each in (error, pickle.loads(pickle.dumps(error))):
        assert (each.holder, each.fence, each.rule, each.hint) == ("ann", 3, "r-1", "wait")
    with pytest.raises(AttributeError, match="NotApplied has no colour"):
        _ = error.colour
