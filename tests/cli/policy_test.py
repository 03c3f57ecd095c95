#!/usr/bin/env python3
"""Who may change the policy, and what commands say of it, on a real mesh of one."""

import json
import os
import sys

sys.path.insert(0, os.path.dirname(__file__))
from place import Place  # noqa: E402

STRICT = {"records": {"plan/": {"strict": True}}}


def version_of(place, key):
    return place.json("get", key)["items"][0]["version"]


def rules_line(place):
    lines = place.run("status").stdout.splitlines()
    return next(line for line in lines if line.startswith("rules"))


def everybody(place):
    assert "none yet; any agent may" in rules_line(place)
    place.json("apply", given=json.dumps(STRICT))
    assert "any agent may change it" in rules_line(place)
    said = place.run("set", "plan/a", "1").stdout
    assert said == f"plan/a  agreed, version {version_of(place, 'plan/a')}\n", said
    assert place.run("set", "note", "1").stdout == "note  durable on 1 node\n"


def record(prefix, **rules):
    return {"records": {prefix: rules}}


def deferral(**rule):
    return record("c/", strict=True, defer=[{"to": "support", "while": ".ticket", **rule}])


# The field that the error names, and a policy that is rejected for it.
INEFFECTIVE = [
    ("records.forecast/*", record("forecast/*", owners="planner")),
    ("records.*", record("*", strict=True)),
    ("records.a/*/b", record("a/*/b", strict=True)),
    ("records.a/ ", record("a/ ", strict=True)),
    ("records.c/.owners", record("c/", owners="*")),
    ("records.c/.owners.*", record("c/", strict=True, owners={"*": "ann"})),
    ("records.c/.owners..a", record("c/", strict=True, owners={".a": "ann"})),
    ("records.c/.owners.a", record("c/", strict=True, owners={"a": "sales-*"})),
    ("records.c/.conflicts.merge", record("c/", strict=True, conflicts={"merge": "max"})),
    ("records.c/.conflicts.owner", record("c/", conflicts={"merge": "owner", "owner": "*"})),
    ("records.c/.defer.agents", deferral(agents=["*"])),
    ("records.c/.defer.agents", deferral(agents="sales-*")),
    ("records.c/.defer.agents", deferral(agents=[])),
    ("records.c/.defer.agents", deferral(agents=["support"])),
    ("records.c/.defer.to", deferral(to="*")),
    ("events.*.paid", {"events": {"*.paid": {"keep": "1h"}}}),
    ("events.log.", {"events": {"log.": {"keep": "1h"}}}),
    ("events.a//b", {"events": {"a//b": {"keep": "1h"}}}),
    ("events.starling/mail/*", {"events": {"starling/mail/*": {"keep": "1h"}}}),
    ("events.a.notify", {"events": {"a": {"notify": "*"}}}),
    ("events.a.within", {"events": {"a": {"notify": [], "within": "1s"}}}),
    ("skills.render*", {"skills": {"render*": {}}}),
    ("results.*", {"results": {"*": {}}}),
    ("agents.bot-*", {"agents": {"bot-*": {"nodes": ["a"]}}}),
    ("agents.bot.nodes", {"agents": {"bot": {"nodes": ["dev-*"]}}}),
    ("may_apply", {"may_apply": "*"}),
]


def same_verdict(place, code, name, text, *options):
    """Returns the error with which both apply and diff reject the policy."""
    error = place.refused(code, name, "apply", *options, given=text)
    assert place.refused(code, name, "policy", "diff", *options, given=text) == error
    return error


def ineffective_rules_are_rejected(place):
    before = version_of(place, "starling/policy")
    for field, policy in INEFFECTIVE:
        error = same_verdict(place, 2, "policy_malformed", json.dumps(policy))
        assert error["message"].startswith(field + ": "), error
    status, error = place.http("PUT", "/v1/state/starling/policy", {"value": INEFFECTIVE[0][1]})
    assert status == 400 and '"forecast/"' in error["message"], error
    assert version_of(place, "starling/policy") == before


def diff_rejects_what_apply_rejects(place):
    same_verdict(place, 2, "policy_malformed", '{"record": {}}')
    same_verdict(place, 2, "policy_malformed", "[]")
    same_verdict(place, 2, "json_malformed", '{"records": {"a/": {}, "a/": {"strict": true}}}')
    same_verdict(place, 1, "contract_missing", '{"events": {"a": {"contract": "none/1"}}}')
    same_verdict(place, 5, "prefix_in_use", "{}")


def escalate_is_accepted_with_a_warning(place):
    conflicts = {"merge": "latest", "escalate": "eva"}
    text = json.dumps(record("plan/", strict=True, conflicts=conflicts))
    fields = ["records.plan/.conflicts.escalate", "records.plan/.conflicts.merge"]
    for words in (["policy", "diff"], ["apply"], ["apply"]):
        warnings = place.json(*words, given=text)["warnings"]
        assert [each["field"] for each in warnings] == fields, (words, warnings)
    for words in (["policy", "diff"], ["apply"], ["policy", "show"]):
        assert "escalate: has no effect: strict keys" in place.run(*words, given=text).stderr, words
    assert "2 warnings" in rules_line(place)
    place.json("apply", "--force", given=json.dumps(STRICT))


def apply_lists_the_rules_it_removes(place):
    full = {"records": {**STRICT["records"], "a/": {"owners": "ann"}, "a/open/": {}},
            "events": {"e": {"notify": ["g", "h"], "keep": "1h"}}}
    less = json.dumps({**STRICT, "events": {"e": {"notify": ["g"], "keep": "2h"}}})
    removed = [{"field": "events.e.notify", "before": ["h"]},
               {"field": "records.a/.owners", "before": "ann"},
               {"field": "records.a/open/", "before": {}}]
    assert place.json("apply", given=json.dumps(full))["removed"] == []
    shown = place.json("policy", "diff", given=less)
    assert shown["removed"] == removed
    assert place.refused(5, "rule_dropped", "apply", given=less)["field"] == "events.e.notify"
    place.refused(5, "conflict", "apply", "--if-version", "", given=less)
    assert place.json("apply", "--if-version", shown["version"], given=less)["removed"] == removed
    place.json("apply", given=json.dumps(full))
    assert place.run("apply", "--force", given=less).stdout.splitlines()[1:] == [
        'removed events.e.notify: ["h"]', 'removed records.a/.owners: "ann"',
        "removed records.a/open/: {}", 'changed events.e.keep: "1h" -> "2h"',
        'changed events.e.notify: ["g","h"] -> ["g"]']
    shown = place.run("policy", "show", "--json").stdout
    assert place.json("apply", given=shown)["changes"] == []


def merge_keeps_other_rules_and_lifts_no_owner(place):
    place.json("apply", "--merge", given=json.dumps(record("pay/", owners="clerk")))
    assert place.json("policy", "show")["records"].keys() == {*STRICT["records"], "pay/"}
    drafts = json.dumps(record("pay/drafts/", ttl="7d"))
    assert "pay/drafts/.owners" in place.run("policy", "diff", "--merge", given=drafts).stderr
    place.refused(5, "rule_dropped", "apply", "--merge", given=drafts)
    signed = ("--root-key", place.path + "/node/root.key")
    assert place.json("apply", "--merge", "--force", *signed, given=drafts)["removed"]
    assert place.http("PUT", "/v1/state/starling/policy", {"value": STRICT})[0] == 412
    assert place.http("PUT", "/v1/state/other", {"value": 1, "force": True})[0] == 400
    forced = {"value": STRICT, "force": True}
    assert place.http("PUT", "/v1/state/starling/policy", forced)[0] == 200


def locked_out(place):
    """The only agent that may apply speaks from a node that is gone."""
    locked = {**STRICT, "may_apply": ["eva"], "agents": {"eva": {"nodes": ["gone"]}}}
    place.json("apply", given=json.dumps(locked))
    assert rules_line(place).endswith("changed only by eva, the root key")
    text = json.dumps(STRICT)
    assert "--root-key" in same_verdict(place, 5, "not_owner", text)["hint"]
    same_verdict(place, 5, "agent_elsewhere", text, "--as", "eva")
    place.refused(2, "strict_key", "register", "cas", "starling/policy", "{}", "--if-version",
                  version_of(place, "starling/policy"))
    with Place() as other:
        same_verdict(place, 8, "root_key_foreign", text, "--root-key",
                     other.path + "/node/root.key")
    assert place.json("policy", "diff", "--root-key", place.path + "/node/root.key", given=text)
    assert json.loads(place.run("policy", "show").stdout) == locked
    place.json("apply", "--force", "--root-key", place.path + "/node/root.key", given=text)
    assert json.loads(place.run("policy", "show").stdout) == STRICT


if __name__ == "__main__":
    with Place() as one:
        for part in (everybody, ineffective_rules_are_rejected, diff_rejects_what_apply_rejects,
                     escalate_is_accepted_with_a_warning, apply_lists_the_rules_it_removes,
                     merge_keeps_other_rules_and_lifts_no_owner, locked_out):
            part(one)
    print("policy: all parts passed")
