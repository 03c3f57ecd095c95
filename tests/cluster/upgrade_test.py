"""Commands, mesh files and `starling dev` across two releases.

The argument is starling_next, the program with one more level (tests/nemesis/next_levels.cpp).
"""

import json
import os
import signal
import sys
import time
import unittest
from contextlib import AbstractContextManager, closing
from pathlib import Path
from typing import Any
from unittest import mock

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "../support"))
from dev import Dev
from mesh import PATIENCE, Mesh, Node, UnixConnection, await_true, must, starling

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "python"))

from starling import UpgradeBlocked, UpgradeNeeded, connect_sync

NEXT = sys.argv.pop(1)
NOT_PERMITTED = 8
LOWEST_LEVEL = 16


def next_release() -> AbstractContextManager[Any]:
    return mock.patch.dict(os.environ, STARLING_PROGRAM=NEXT)


def level_of_program() -> int:
    return int(json.loads(must("version", "--json"))["wire_version"])


def upgrade(node: Node) -> None:
    node.kill()
    with next_release():
        node.start().wait_ready()


class Upgrade(unittest.TestCase):
    def assert_refused(self, node: Node) -> None:
        before = len(node.output()) if node.process else 0
        self.assertEqual(node.start().process.wait(PATIENCE), NOT_PERMITTED)
        self.assertIn("but this release supports at most level", node.output()[before:])

    def test_a_member_that_was_left_out_returns_only_with_the_new_release(self) -> None:
        level = level_of_program()
        with Mesh(4) as mesh:
            *voters, spare = mesh.nodes
            for node in voters:
                upgrade(node)
            mesh.wait_alive()
            where = f"unix:{voters[0].socket}"
            shown = must("upgrade", "--node", where)
            self.assertRegex(shown, rf"dan +online +no +{LOWEST_LEVEL}-{level}")
            with connect_sync(node=where) as client:
                levels = client.upgrade_status().members[0].levels
                self.assertEqual(levels, range(LOWEST_LEVEL, level + 1))
                self.assertRaisesRegex(UpgradeNeeded, "dan", client.mark, "trail")
                self.assertRaisesRegex(UpgradeBlocked, "dan", client.finish_upgrade)
                self.assertIsNone(client.cancel_upgrade().next)
                self.assertEqual(spare.leave(), 0)
                said = must("upgrade", "finish", "--without", "dan", "--node", where)
                self.assertEqual(said, f"the mesh is at level {level + 1}\n")
                self.assertEqual(client.finish_upgrade(without=["dan"]).level, level + 1)
                client.mark("trail")
            self.assertEqual(must("upgrade", "finish", "--cancel", "--node", where), said)
            self.assertEqual(starling("upgrade", "finish", "--cancel", "--without", "dan")[0], 2)
            self.assert_refused(spare)
            upgrade(spare)
            await_true(lambda: spare.get("/v1/upgrade")["level"] == level + 1, "the new level")
            # An invitation and `mesh admit` pass on this file.
            self.assertEqual(json.loads(spare.get("/v1/mesh")["mesh_file"])["level"], level + 1)

    def test_a_finish_ends_when_its_client_disconnects(self) -> None:
        level = level_of_program()
        with Mesh(4) as mesh:
            for node in mesh.nodes:
                upgrade(node)
            first, spare = mesh.nodes[0], mesh.nodes[-1]
            with connect_sync(node=f"unix:{first.socket}") as client:
                # The finish is refused if the paused node is declared dead before it begins.
                for _ in range(5):
                    mesh.wait_alive()
                    os.kill(spare.pid, signal.SIGSTOP)
                    with closing(UnixConnection(first.socket)) as caller:
                        caller.request("POST", "/v1/upgrade/finish", '{"timeout_ms": 60000}')
                        time.sleep(1)
                    has_begun = client.upgrade_status().next is not None
                    time.sleep(1)
                    os.kill(spare.pid, signal.SIGCONT)
                    if has_begun:
                        break
                self.assertTrue(has_begun)
                mesh.wait_alive()
                time.sleep(1)
                self.assertEqual(client.cancel_upgrade().level, level)

    def test_a_new_mesh_starts_at_the_highest_level(self) -> None:
        with next_release():
            mesh, level = Mesh(1, started=False), level_of_program()
        with mesh:
            self.assert_refused(node := mesh.nodes[0])
            upgrade(node)
            self.assertEqual(node.get("/v1/upgrade")["level"], level)

    def test_a_mesh_file_with_an_invalid_level_is_refused(self) -> None:
        with Mesh(1, started=False) as mesh:
            file = Path(mesh.nodes[0].mesh_file)
            document = json.loads(file.read_text())
            for level in ("14", 0, 256, 13.5, None):
                file.write_text(json.dumps(document | {"level": level}))
                code, _, err = starling("node", f"--mesh={file}", "--dir", mesh.nodes[0].directory)
                self.assertNotEqual(code, 0)
                self.assertIn("level: expected a number", err)

    def test_dev_finishes_the_upgrade_by_itself(self) -> None:
        with Dev(3) as dev:
            level = json.loads(dev.must("upgrade", "--json"))["level"]
            dev.must("dev", "stop")
            dev.process.communicate(timeout=PATIENCE)
            with next_release():
                dev.start()
            self.assertEqual(json.loads(dev.must("upgrade", "--json"))["level"], level + 1)
            dev.must("dev", "stop")
            dev.process.communicate(timeout=PATIENCE)
            code, _, err = starling("dev", "-n", "3", env=dev.environment)
            self.assertNotEqual(code, 0)
            self.assertIn(f"but this release supports at most level {level}", err)

    def test_a_backup_of_a_higher_level_does_not_replace_the_journal(self) -> None:
        with Mesh(1) as mesh:
            upgrade(node := mesh.nodes[0])
            where, backups = f"--node=unix:{node.socket}", Path(node.directory).parent
            must("backup", str(backups / "before.db"), where)
            must("upgrade", "finish", where)
            must("backup", str(backups / "after.db"), where)
            node.kill()
            code, _, err = starling("restore", str(backups / "after.db"), "--dir", node.directory)
            self.assertEqual(code, NOT_PERMITTED)
            self.assertIn("the backup requires level", err)
            self.assertEqual(list(Path(node.directory).glob("journal.db.re*")), [])
            must("restore", str(backups / "before.db"), "--dir", node.directory)
            node.start().wait_ready()


if __name__ == "__main__":
    unittest.main(verbosity=2)
