"""starling export and starling import, between two real meshes."""

from __future__ import annotations

import gzip
import json
import re
import subprocess
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from starling.testing import PrivateMesh

STRICT = {"plan/": {"strict": True}}
VALUES = [None, True, 2, 2.0, -0.0, 2**63 - 1, -(2**63), float("inf"), "", "é\n\u2028😀", b"\0\xff"]
VALUES += ["\udcff", "x" * 65536, {"$base64": "mine"}, {"a": [1, {"b": b"c"}], "n": None}]


def run(mesh: PrivateMesh, *words: str, given: bytes = b"") -> subprocess.CompletedProcess[bytes]:
    command = [mesh.program, *words, "--node", mesh.address()]
    return subprocess.run(command, input=given, capture_output=True, timeout=60)


def exported(mesh: PrivateMesh, prefix: str = "") -> list[dict[str, Any]]:
    done = run(mesh, "export", prefix)
    assert done.returncode == 0, done.stderr
    return [json.loads(line) for line in done.stdout.splitlines()]


def lines(*records: dict[str, Any]) -> bytes:
    return "".join(json.dumps(each) + "\n" for each in records).encode()


def imported(mesh: PrivateMesh, given: bytes, *options: str) -> dict[str, int]:
    done = run(mesh, "import", "--json", *options, given=given)
    assert done.returncode == 0, done.stderr
    return {name: n for name, n in json.loads(done.stdout).items() if n and name != "apiVersion"}


def refusal(mesh: PrivateMesh, *words: str, given: bytes = b"") -> dict[str, str]:
    done = run(mesh, *words, "--json", given=given)
    assert done.returncode != 0
    error: dict[str, str] = json.loads(done.stderr)
    return error


def values(mesh: PrivateMesh, prefix: str) -> list[Any]:
    return [each.get("value", each.get("element")) for each in exported(mesh, prefix)]


@pytest.fixture(scope="module")
def source() -> Iterator[PrivateMesh]:
    with PrivateMesh(2) as mesh, mesh.connect_sync() as client:
        client.apply_policy({"records": STRICT})
        yield mesh


@pytest.fixture(scope="module")
def target() -> Iterator[PrivateMesh]:
    with PrivateMesh(1) as mesh, mesh.connect_sync() as client:
        client.push_contract("count", {"type": "integer"})
        rules = {"owned/": {"owners": "ann"}, "typed/": {"contract": "count/1"}}
        client.apply_policy({"records": STRICT | rules})
        yield mesh


def test_every_kind_of_value_keeps_its_author_time_and_reason(
    source: PrivateMesh, target: PrivateMesh
) -> None:
    with source.connect_sync("ann") as ann, source.connect_sync("bob") as bob:
        for number, value in enumerate(VALUES):
            ann.set(f"p/{number:02}", value, reason=f"value {number}")
        ann.set("plan/a", {"left": b"\1"}, reason="agreed")
        ann.set("plan/gone", 1)
        ann.delete("plan/gone")
        ann.add("p/sum", -(2**63))
        ann.add("p/zero", 0)
        ann.insert("p/set", [1], reason="first")
        bob.insert("p/set", b"b", reason="second")
    run(source, "set", "p/traced", "1", "--trace", "0af7651916cd43dd8448eb211c80319c")
    file = run(source, "export", "p").stdout
    count = len(VALUES) + 6
    assert imported(target, file) == {"written": count}
    assert run(target, "export", "p").stdout == file
    assert imported(target, file) == {"unchanged": count}
    with source.connect_sync() as old, target.connect_sync() as new:
        assert [repr(new.get(f"p/{n:02}").value) for n in range(len(VALUES))] == [
            repr(old.get(f"p/{n:02}").value) for n in range(len(VALUES))
        ]
        assert new.get("plan/a", latest=True).reason == "agreed"
        for key in ("plan/a", "p/traced"):
            before, after = (m.request("GET", f"/v1/state/{key}")["items"][0] for m in (old, new))
            for field in ("agent", "written_at", "trace", "type"):
                assert before[field] == after[field]
        assert new.request("GET", "/v1/history/p/traced")["items"][0]["trace"] == after["trace"]
    assert [each["agent"] for each in exported(target, "p/set")] in (["ann", "bob"], ["bob", "ann"])
    assert not [each for each in exported(target) if each["key"].startswith("starling/")]


def test_a_set_that_spans_several_pages_is_complete(target: PrivateMesh) -> None:
    elements = [*range(800), *("x" * 60_000 + end for end in "abc")]
    records = [{"key": "large", "type": "set", "element": each} for each in elements]
    assert imported(target, lines(*records)) == {"written": len(elements)}
    assert sorted(values(target, "large"), key=str) == sorted(elements, key=str)


def test_concurrent_values_are_exported_and_their_import_is_reported(
    source: PrivateMesh, target: PrivateMesh
) -> None:
    source.cut(2)
    with source.connect_sync("ann") as ann, source.connect_sync("bob", node=2) as bob:
        ann.set("rival/a", 1)
        bob.set("rival/a", 2)
        ann.set("rival/types", "none")
        bob.write([("insert", "rival/types", "red"), ("insert", "rival/types", "tan")])
        source.heal()
        deadline = time.monotonic() + 60
        while len(ann.conflicts("rival/")) < 2:
            assert time.monotonic() < deadline
            time.sleep(0.02)
        winner = ann.get("rival/a").value
    done = run(source, "export", "rival/")
    assert b"concurrent values (1)" in done.stderr
    assert imported(target, done.stdout) == {"written": 4, "concurrent": 1}
    assert values(target, "rival/") == [winner, "none", "red", "tan"]


@pytest.mark.parametrize(("key", "kind"), [("e/a", "lww"), ("e/c", "counter"), ("plan/e", "lww")])
def test_a_different_value_is_refused_kept_or_overwritten(
    target: PrivateMesh, key: str, kind: str
) -> None:
    imported(target, lines({"key": key, "type": kind, "value": -(2**63)}))
    other = lines({"key": key, "type": kind, "value": 2**63 - 1})
    error = refusal(target, "import", given=other)
    assert (error["name"], error["changed"]) == ("conflict", "no")
    assert imported(target, other, "--existing", "keep") == {"kept": 1}
    assert values(target, key) == [-(2**63)]
    assert imported(target, other, "--existing", "overwrite") == {"written": 1}
    assert values(target, key) == [2**63 - 1]


def test_overwrite_replaces_a_value_of_another_type(target: PrivateMesh) -> None:
    as_set = {"key": "kind", "type": "set", "element": 1}
    as_mv = {"key": "kind", "type": "mv", "value": 2}
    as_counter = {"key": "kind", "type": "counter", "value": 3}
    assert imported(target, lines(as_set, as_mv, as_counter), "--existing=overwrite")
    assert values(target, "kind") == [3]


@pytest.mark.parametrize(
    ("record", "name"),
    [
        ({"key": "owned/a", "agent": "bob"}, "not_owner"),
        ({"key": "typed/a", "value": "text"}, "broken_contract"),
        ({"key": "shared/a", "type": "strict"}, "key_not_strict"),
    ],
)
def test_a_refused_line_is_named_and_only_the_lines_before_it_are_written(
    target: PrivateMesh, record: dict[str, Any], name: str
) -> None:
    first, last = ({"key": f"{name}/{n}", "value": n} for n in (1, 3))
    error = refusal(target, "import", given=lines(first, {"value": 2, **record}, last))
    assert (error["name"], error["changed"]) == (name, "yes")
    assert "line 2: " in error["message"]
    assert "(1 written)" in error["message"]
    assert values(target, f"{name}/") == [1]


@pytest.mark.parametrize(("key", "name"), [("starling/policy", "invalid"), ("a//b", "key_invalid")])
def test_a_pipe_with_an_invalid_key_changes_nothing(
    target: PrivateMesh, key: str, name: str
) -> None:
    records = ({"key": each, "value": 1} for each in (f"{name}/1", key, f"{name}/3"))
    error = refusal(target, "import", given=lines(*records))
    assert (error["name"], error["changed"], values(target, f"{name}/")) == (name, "no", [])
    assert "line 2: " in error["message"]


@pytest.mark.parametrize(
    ("line", "cause"),
    [
        (b'{"key": "bad/b", "value": ', "column"),
        (b'{"key": "bad/b", "value": 1, "reasn": "x"}', "unknown field reasn"),
        (b'{"key": "bad/b", "value": 18446744073709551615}', "18446744073709551615"),
        (b'{"key": "bad/b", "value": 1.5, "type": "counter"}', "integer"),
        (b'{"key": "bad/b", "value": [1], "type": "set"}', "element"),
        (b'{"key": "bad/b", "value": 1, "written_at": "2025-01-15T10:00:00"}', "zone"),
        (b'{"key": "bad/b", "value": "\xe9"}', "UTF-8"),
        (b"[1]", "JSON object"),
    ],
)
def test_a_file_with_a_malformed_line_changes_nothing(
    target: PrivateMesh, tmp_path: Path, line: bytes, cause: str
) -> None:
    (tmp_path / "keys").write_bytes(lines({"key": "bad/a", "value": 1}) + b"\r\n" + line)
    error = refusal(target, "import", str(tmp_path / "keys"))
    assert re.findall(r"line (\d+)[:,] ", error["message"]) == ["3"]
    assert cause in error["message"]
    assert (error["changed"], values(target, "bad/")) == ("no", [])


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig"])
def test_files_of_other_editors_are_read(
    target: PrivateMesh, tmp_path: Path, encoding: str
) -> None:
    record = {"key": f"{encoding}.", "value": "é€😀", "written_at": "2025-01-15 12:00:00.5+02:00"}
    text = f"\r\n {json.dumps(record, ensure_ascii=False)}\r\n\t\r\n"
    (tmp_path / "keys").write_bytes(text.encode(encoding))
    assert imported(target, b"", str(tmp_path / "keys")) == {"written": 1}
    assert exported(target, record["key"]) == [
        {**record, "type": "lww", "written_at": "2025-01-15T10:00:00.500Z"}
    ]


@pytest.mark.parametrize("encoding", ["utf-16", "utf-16-le", "utf-16-be", "utf-32", "cp1252"])
def test_another_encoding_is_refused_with_iconv(target: PrivateMesh, encoding: str) -> None:
    error = refusal(target, "import", given='{"key": "wide/é", "value": 1}\n'.encode(encoding))
    assert (error["name"], error["changed"], values(target, "wide/")) == ("text_not_utf8", "no", [])
    assert "standard input: line 1, column " in error["message"]
    assert "iconv" in error["hint"]


def test_a_compressed_file_is_refused_with_zcat(target: PrivateMesh) -> None:
    given = gzip.compress(lines({"key": "zipped", "value": 1}))
    assert "zcat" in refusal(target, "import", given=given)["hint"]


@pytest.mark.parametrize("is_piped", [False, True])
@pytest.mark.parametrize(
    ("again", "cause"),
    [
        ({"value": 2}, "value"),
        ({"value": 1.0}, "value"),
        ({"value": 1, "type": "counter"}, "type"),
        ({"element": 1, "type": "set"}, "type"),
        ({"value": 1, "expires_at": "2200-01-01T00:00:00Z"}, "expiry time"),
    ],
)
def test_a_key_with_two_values_is_refused_before_any_write(
    target: PrivateMesh, tmp_path: Path, again: dict[str, Any], cause: str, is_piped: bool
) -> None:
    several_batches = ({"key": f"twice/{n}", "value": n} for n in range(1200))
    given = lines(*several_batches, {"key": "twice/1", **again})
    (tmp_path / "keys").write_bytes(given)
    error = refusal(target, "import", "-" if is_piped else str(tmp_path / "keys"), given=given)
    assert (error["name"], error["changed"], values(target, "twice/")) == ("conflict", "no", [])
    assert f"line 1201: 'twice/1' is also on line 2, with a different {cause}" in error["message"]


def test_a_key_may_be_repeated_if_no_line_contradicts_another(target: PrivateMesh) -> None:
    given = lines(
        {"key": "same/a", "value": 0, "expires_at": "2001-01-01T00:00:00Z"},
        {"key": "same/a", "value": {"x": 1, "y": 2}},
        {"key": "same/a", "value": {"y": 2, "x": 1}, "agent": "bob"},
        {"key": "same/a", "value": 3, "concurrent": True},
    )
    assert imported(target, given) == {"expired": 1, "written": 1, "unchanged": 1, "concurrent": 1}


@pytest.mark.parametrize(("rule", "value"), [("keep", 1), ("overwrite", 2)])
def test_existing_chooses_among_the_lines_of_a_key(
    target: PrivateMesh, rule: str, value: int
) -> None:
    imported(target, lines(*({"key": rule, "value": n} for n in (1, 2))), "--existing", rule)
    assert values(target, rule) == [value]


def test_a_pipe_with_a_malformed_line_changes_nothing(target: PrivateMesh) -> None:
    error = refusal(target, "import", given=lines({"key": "piped/a", "value": 1}) + b"{")
    assert "line 2, column 2: " in error["message"]
    assert (error["changed"], values(target, "piped/")) == ("no", [])


@pytest.mark.parametrize("indent", [None, 2])
def test_a_plain_object_holds_keys_and_values(
    target: PrivateMesh, tmp_path: Path, indent: int | None
) -> None:
    plain = [{"key": "inner", "value": 2.0}, None, "é", {"$base64": "AP8="}]
    text = json.dumps({f"plain{indent}/{n}": each for n, each in enumerate(plain)}, indent=indent)
    (tmp_path / "keys").write_text(f"\n{text}\n\n", encoding="utf-8-sig", newline="\r\n")
    assert imported(target, b"", str(tmp_path / "keys")) == {"written": 4}
    assert values(target, f"plain{indent}/") == plain
    assert imported(target, text.encode()) == {"unchanged": 4}


@pytest.mark.parametrize("indent", [None, 2])
def test_an_object_with_a_key_member_is_a_record(target: PrivateMesh, indent: int | None) -> None:
    text = json.dumps({"key": f"single{indent}", "value": 1}, indent=indent)
    assert imported(target, text.encode()) == {"written": 1}
    assert (values(target, f"single{indent}"), values(target, "value")) == ([1], [])


@pytest.mark.parametrize(
    ("given", "cause"),
    [
        (b'{"odd/a": 1, "key": "odd/b"}', "line 1: "),
        (b'{"odd/a": "odd/b", "value": 1}', "line 1: "),
        (b'{"odd/a": 1}\n{"odd/b": 2}\n', "line 1: "),
        (b'{\n"odd/a": 1\n}\n{"odd/b": 2}\n', "line 4, column 1"),
        (b'\n{\n"odd/a": 1,\n\n"odd/b": 2,\n}', "line 6, column 1"),
        (b'{"odd/a": 1, "odd/a": 2}', 'duplicate key "odd/a"'),
    ],
)
def test_an_input_that_is_neither_records_nor_one_plain_object_changes_nothing(
    target: PrivateMesh, given: bytes, cause: str
) -> None:
    error = refusal(target, "import", given=given)
    assert cause in error["message"]
    assert (error["changed"], values(target, "odd/")) == ("no", [])


def test_a_refused_member_of_a_plain_object_is_named(target: PrivateMesh) -> None:
    error = refusal(target, "import", given=b'{"typed/b": "text", "early/a": 1, "upper/a": 2}')
    assert (error["name"], error["changed"]) == ("broken_contract", "yes")
    assert "key 'typed/b': " in error["message"]
    assert (values(target, "early/"), values(target, "upper/")) == ([1], [])
