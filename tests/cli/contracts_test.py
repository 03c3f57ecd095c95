#!/usr/bin/env python3
"""Contracts from the command line and over HTTP, on a real mesh of one."""

import json
import os
import sys

sys.path.insert(0, os.path.dirname(__file__))
from place import Place  # noqa: E402

DISCOUNT = {"type": "object", "properties": {"percent": {"type": "integer"}},
            "required": ["percent"]}


def file_of(place, name, text, encoding="utf-8"):
    path = os.path.join(place.path, name)
    with open(path, "w", encoding=encoding, newline="") as file:
        file.write(text)
    return path


def files(place):
    """A schema is taken as editors write it, and refused with the cause."""
    text = json.dumps(DISCOUNT, indent=2)
    first = place.json("contract", "push", file_of(place, "discount.json", text), "--as", "ann")
    assert (first["contract"], first["new"]) == ("discount/1", True), first
    for name, encoding, form in (("bom.json", "utf-8-sig", text),
                                 ("crlf.json", "utf-8", text.replace("\n", "\r\n"))):
        path = file_of(place, name, form, encoding)
        again = place.json("contract", "push", path, "--name", "discount")
        assert (again["contract"], again["new"]) == ("discount/1", False), again
    broken = file_of(place, "broken.json", '{"type": "object",\n "required": [}')
    error = place.refused(2, "json_malformed", "contract", "push", broken)
    assert "broken.json: " in error["message"] and "line 2" in error["message"], error
    place.refused(2, "file_unreadable", "contract", "push", place.path + "/none.json")
    wide = file_of(place, "wide.json", text, "utf-16")
    error = place.refused(2, "text_not_utf8", "contract", "push", wide)
    assert "wide.json: line 1, column 1: the byte 0xff" in error["message"], error
    assert "iconv" in error["hint"], error
    place.refused(2, "contract_malformed", "contract", "push", file_of(place, "a b.json", "[]"))
    place.refused(2, "missing_argument", "contract", "push", "-", given=text)
    piped = place.json("contract", "push", "-", "--name", "piped", given=text)
    assert piped["contract"] == "piped/1", piped


def versions(place):
    grown = {**DISCOUNT, "properties": {**DISCOUNT["properties"], "why": {"type": "string"}}}
    path = file_of(place, "discount.json", json.dumps(grown))
    assert place.json("contract", "push", path, "--level", "FULL")["contract"] == "discount/2"
    path = file_of(place, "discount.json", json.dumps({**grown, "required": ["percent", "why"]}))
    error = place.refused(5, "breaking_change", "contract", "push", path)
    assert error["rule"] == "/required" and "/required" in error["message"], error
    place.refused(2, "contract_malformed", "contract", "push", path, "--level", "SOME")
    listed = place.json("contract", "ls")["items"]
    assert [each["contract"] for each in listed] == ["discount/1", "discount/2", "piped/1"], listed
    assert listed[0]["agent"] == "ann" and listed[0]["level"] == "FULL", listed
    assert json.loads(place.run("contract", "show", "discount").stdout) == grown
    assert place.json("contract", "show", "discount/1")["schema"] == DISCOUNT
    place.refused(1, "contract_missing", "contract", "show", "discount/3")
    assert "starling/contract/" not in place.run("ls").stdout


def level_changes_without_the_schema(place):
    def push(schema, *options):
        path = file_of(place, "leveled.json", json.dumps({"type": schema}))
        return ["contract", "push", path, *options]

    assert place.json(*push("object", "--level", "NONE"))["contract"] == "leveled/1"
    assert place.json(*push("object", "--level", "FULL"))["contract"] == "leveled/2"
    assert not place.json(*push("object", "--level", "FULL"))["new"]
    assert not place.json(*push("object"))["new"]
    place.refused(2, "contract_malformed", *push("object", "--level", "SOME"))
    place.refused(5, "breaking_change", *push("string"))
    laxer = {"schema": {"type": "object"}, "level": "NONE"}
    assert place.http("POST", "/v1/contracts/leveled", laxer)[1]["contract"] == "leveled/3"
    assert place.json(*push("string"))["contract"] == "leveled/4"


def data(place):
    checked = place.run("contract", "check", "discount", '{"percent": 5}')
    assert "matches discount/2" in checked.stdout
    error = place.refused(5, "broken_contract", "contract", "check", "discount/1", "-",
                          given='{"percent": "five"}\n')
    assert "/percent: it is a string, not an integer" in error["message"], error
    assert error["rule"] == "discount/1#/properties/percent/type", error
    rules = {"events": {"discount.*": {"contract": "discount/3"}}}
    place.refused(1, "contract_missing", "apply", given=json.dumps(rules))
    rules = {"events": {"discount.*": {"contract": "discount/2"}},
             "records": {"voucher/": {"contract": "discount/1"}}}
    place.json("apply", given=json.dumps(rules))
    place.refused(5, "broken_contract", "event", "publish", "discount.given", "5")
    place.refused(5, "broken_contract", "set", "voucher/a", "5")
    place.json("event", "publish", "discount.given", '{"percent": 5}')
    place.json("set", "voucher/a", '{"percent": 5}')


def http(place):
    status, error = place.http("POST", "/v1/contracts/discount/check", {"value": 1})
    assert (status, error["name"]) == (400, "broken_contract"), error
    status, error = place.http("POST", "/v1/contracts/new", {"schema": {"items": {"not": 1}}})
    assert (status, error["rule"]) == (400, "/items/not"), error
    assert place.http("GET", "/v1/contracts/new")[0] == 404


def undecided_change(place):
    """The push says that it cannot decide, and the steps in its hint work."""
    def push(pattern, *options):
        path = file_of(place, "sku.json", json.dumps({"type": "string", "pattern": pattern}))
        return ["contract", "push", path, *options]

    place.json(*push("^[0-9]+$"))
    error = place.refused(5, "breaking_change", *push(r"^\d+$"))
    assert error["message"].startswith("cannot decide whether sku is compatible with sku/1"), error
    assert error["rule"] == "/pattern" and "NONE and then again with FULL" in error["hint"], error
    place.json(*push(r"^\d+$", "--level", "NONE"))
    assert place.json(*push(r"^\d+$", "--level", "FULL"))["contract"] == "sku/3"
    inner = {"$id": "inner", "$defs": {"a": True}, "items": {"$ref": "#/$defs/a"}}
    schema = {"$defs": {"a": False}, "items": inner}
    status, error = place.http("POST", "/v1/contracts/ambiguous", {"schema": schema})
    assert (status, error["rule"]) == (400, "/items/items/$ref"), error


def table(name):
    """The rows of a file of tests/contracts: schemas, then what becomes of the last one."""
    path = os.path.join(os.path.dirname(__file__), "..", "contracts", name)
    with open(path, encoding="utf-8") as file:
        rows = [line.rstrip("\n").split(" | ") for line in file if not line.startswith("#")]
    return [([json.loads(each) for each in row if each[0] == "{" or each in ("true", "false")],
             [each for each in row if each == "ok" or each[0] in "/("]) for row in rows]


def changes(place):
    """Each change of the tables is pushed at each level: what breaks is refused with its rule."""
    pairs = [(schemas, (old, old, new, new)) for schemas, (old, new) in table("changes.txt")]
    count = 0
    for number, (schemas, ends) in enumerate(pairs + table("histories.txt")):
        backward, backward_all, forward, forward_all = ({each} - {"ok"} for each in ends)
        for level, rules in {"NONE": set(), "BACKWARD": backward, "FORWARD": forward,
                             "BACKWARD_TRANSITIVE": backward_all, "FORWARD_TRANSITIVE": forward_all,
                             "FULL": backward or forward,
                             "FULL_TRANSITIVE": backward_all | forward_all}.items():
            path = f"/v1/contracts/change-{number}-{level}"
            for schema in schemas[:-1]:
                pushed = place.http("POST", path, {"schema": schema, "level": "NONE"})
                assert pushed[0] == 200, (schema, pushed)
            status, answer = place.http("POST", path, {"schema": schemas[-1], "level": level})
            rule = answer.get("rule", "")
            if rules:
                assert (status, answer.get("name")) == (412, "breaking_change"), (schemas, level)
                assert (rule or "(all)") in rules, (schemas, level, rules, answer)
                assert rule in answer["message"], answer
            assert rules or status == 200, (schemas, level, answer)
            count += 1
    print(f"contracts: {count} changes, each at one level")


if __name__ == "__main__":
    with Place() as one:
        for part in (files, versions, data, http, level_changes_without_the_schema,
                     undecided_change, changes):
            part(one)
    print("contracts: all parts passed")
