"""Deploys each kind of change of deploys.py in the simulator, and checks what the new code does.

    scripts/python --file tests/replay/test_deploys.py

A rollback must finish each stopped task without a repetition.
"""

import re

import pytest
import shop
from deploys import read_kinds, verdicts_of
from starling.testing import simulate

KINDS = list(read_kinds())
GROUPS = 6
# These have effects outside steps, which no record shows.
MAY_BE_SILENT = {"saved-format-changed"}
# These only add, drop or reorder steps with literal names.
MUST_GO_ON = re.compile(
    r"(handed-|blocking-)?(add-(?!unnamed)|drop-(?!unnamed)|reorder|move-future|sequence-to).*")

shop.bot()  # each run would otherwise import the framework


def named(harms, verdict):
    return {each.name for each in KINDS if each.harm in harms and each.verdict == verdict}


def test_most_harmful_changes_stop_and_the_others_are_reported():
    assert len(KINDS) >= 107
    assert len(named(("repeats", "skips"), "stops")) >= 30
    assert named(("repeats", "skips"), "silent") <= MAY_BE_SILENT


def test_few_harmless_changes_stop():
    alarms = named(("harmless",), "stops")
    assert len(alarms) <= 7
    assert not list(filter(MUST_GO_ON.fullmatch, alarms))


@pytest.mark.parametrize("group", range(GROUPS))
@simulate(seeds=0, faults=())
async def test_each_change_has_the_verdict_of_the_table(sim, tmp_path, group):
    kinds = KINDS[group::GROUPS]
    found = await verdicts_of(kinds, tmp_path)
    others = [f"{x.name}: {found[x.name]}, not {x.verdict}" for x in kinds
              if found[x.name] != x.verdict]
    assert not others, "\n".join(others)
