"""Every name that a node can answer with has its exception."""

from __future__ import annotations

import pickle
import runpy
from pathlib import Path

import pytest

import starling

ROOT = Path(__file__).parents[3]
GENERATOR = runpy.run_path(str(ROOT / "scripts/named_errors"))
ENTRIES = GENERATOR["entries_in"](GENERATOR["CATALOGUE"].read_text())


def test_each_error_of_the_catalogue_has_a_class_below_that_of_its_code() -> None:
    """This also checks the classes that are written by hand."""
    classes = starling.Error._classes
    for entry in filter(GENERATOR["has_class"], ENTRIES):
        assert getattr(starling, classes[entry.name].__name__) is classes[entry.name]
        assert issubclass(classes[entry.name], classes[entry.kind])


def test_a_new_row_of_the_catalogue_gets_a_class() -> None:
    row = r"""{"E399", "key_sour", Kind::not_found, Exit::failed, "It is "
        "\"sour\" at --node.", "wait"},"""
    module = GENERATOR["module_text"](ENTRIES + GENERATOR["entries_in"](row))
    assert module.endswith('class KeySour(NotFound):\n    """It is "sour" at node=."""\n')


def test_the_generator_refuses_a_row_that_it_cannot_read() -> None:
    with pytest.raises(SystemExit, match="cannot read E399"):
        GENERATOR["entries_in"]('{"E399", "key_sour", Exit::failed, "It is sour.", "wait"},')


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
