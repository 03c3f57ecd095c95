"""A script learns from `starling backup` that the file lacks data."""

from __future__ import annotations

import json
from concurrent.futures import ThreadPoolExecutor

from starling.testing import PrivateMesh


def test_a_backup_without_a_quorum_exits_with_1_except_with_json() -> None:
    with PrivateMesh(3) as nodes, ThreadPoolExecutor() as pool:

        def back_up(name: str, *options: str) -> tuple[int, str]:
            file = nodes.directory / name
            done = nodes.run("backup", str(file), "--node", nodes.address(1), *options)
            assert file.exists(), done.stderr
            return done.returncode, done.stdout

        assert back_up("whole.db")[0] == 0
        list(pool.map(nodes.kill, (2, 3)))
        assert back_up("text.db")[0] == 1
        code, output = back_up("json.db", "--json")
        assert (code, json.loads(output)["complete"]) == (0, False)
