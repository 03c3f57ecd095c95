#!/usr/bin/env python3
"""Who may change the policy, and what commands say of it, on a real mesh of one."""

import json
import os
import sys

sys.path.insert(0, os.path.dirname(__file__))
from everyday_test import Place  # noqa: E402

STRICT = {"records": {"plan/": {"strict": True}}}


def version_of(place, key):
    return place.json("get", key)["items"][0]["version"]


def rules_line(place):
    lines = place.run("status").stdout.splitlines()
    return next(line for line in lines if line.startswith("rules"))


def everybody(place):
    assert "none yet; everybody may" in rules_line(place)
    place.json("apply", given=json.dumps(STRICT))
    assert "everybody may change it" in rules_line(place)
    said = place.run("set", "plan/a", "1").stdout
    assert said == f"plan/a  agreed, version {version_of(place, 'plan/a')}\n", said
    assert place.run("set", "note", "1").stdout == "note  durable on 1 node\n"


def locked_out(place):
    """The only agent that may apply speaks from a node that is gone."""
    locked = {**STRICT, "may_apply": ["eva"], "agents": {"eva": {"nodes": ["gone"]}}}
    place.json("apply", given=json.dumps(locked))
    assert rules_line(place).endswith("changed only by eva, the root key")
    text = json.dumps(STRICT)
    assert "--root-key" in place.refused(5, "not_owner", "apply", given=text)["hint"]
    place.refused(5, "agent_elsewhere", "apply", "--as", "eva", given=text)
    place.refused(2, "strict_key", "register", "cas", "starling/policy", "{}", "--if-version",
                  version_of(place, "starling/policy"))
    with Place() as other:
        place.refused(8, "root_key_foreign", "apply", "--root-key", other.path + "/node/root.key",
                      given=text)
    assert json.loads(place.run("policy", "show").stdout) == locked
    place.json("apply", "--root-key", place.path + "/node/root.key", given=text)
    assert json.loads(place.run("policy", "show").stdout) == STRICT


if __name__ == "__main__":
    with Place() as one:
        for part in (everybody, locked_out):
            part(one)
    print("policy: all parts passed")
