"""Several dev meshes side by side, `starling dev stop` and `starling dev --reset`."""
import json
import os
import pathlib
import signal
import subprocess
import sys
import unittest

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "../support"))
from dev import Dev
from mesh import PATIENCE, await_true, end, lives, must, program, starling, start


def files_in(folder):
    return {path: path.read_bytes() for path in pathlib.Path(folder).rglob("*") if path.is_file()}


def stop(dev):
    dev.must("dev", "stop")
    dev.process.wait(PATIENCE)
    end(dev.process)
    dev.process.stdout.close()


def start_again(dev, *options):
    dev.options = options
    dev.start()


class SideBySideTest(unittest.TestCase):
    def test_named_meshes_have_their_own_sockets_ports_and_data(self):
        with Dev(1) as dev, Dev(2, dev.root, ["--name", "shop"]) as shop:
            selected = {**dev.environment, "STARLING_DEV": "shop"}
            dev.must("set", "k", "default")
            must("set", "k", "shop", "--copies", "2", env=selected)
            for node, value in (("1", "default"), ("2@shop", "shop"), ("@shop", "shop")):
                self.assertIn(value, dev.must("get", "k", "--raw", "--node", node))
            self.assertIn("default", must("get", "k", "--raw", "--node", "@dev", env=selected))
            nodes = dev.up["items"] + shop.up["items"]
            self.assertEqual(len({node["socket"] for node in nodes}), 3)
            self.assertEqual(len({node["address"] for node in nodes}), 3)
            self.assertEqual(dev.must("dev", "ls", "-o", "name").split(), ["dev", "shop"])
            dev.must("dev", "stop", "--name", "shop")
            self.assertEqual(dev.must("dev", "ls", "-o", "name").split(), ["dev"])
            code, _, err = starling("get", "k", env=selected)
            self.assertEqual((code, "no dev mesh called shop" in err), (3, True), err)

    def test_dev_commands_accept_the_node_of_a_named_mesh(self):
        with Dev(2, options=["--name", "shop"]) as shop:
            self.assertIn("from dev-2", shop.must("dev", "cut", "@shop", "2@shop"))
            self.assertIn("dev-2 killed", shop.must("dev", "restart", "2@shop"))
            code, _, err = starling("dev", "restart", "1@shop", "--name", "other",
                                    env=shop.environment)
            self.assertEqual((code, "two dev meshes" in err), (2, True), err)

    def test_a_named_mesh_is_never_selected_by_default(self):
        with Dev(1, options=["--name", "shop"]) as shop:
            for words in (["set", "k", "1"], ["dev", "stop"], ["dev", "heal"]):
                code, _, err = starling(*words, env=shop.environment)
                self.assertEqual((code, "running dev mesh: shop" in err), (3, True), err)

    def test_a_name_that_is_not_a_plain_word_is_refused(self):
        with Dev(1) as dev:
            for name in ("../x", "a b", "x" * 33):
                for words, variables in ((["dev", "--name", name], {}),
                                         (["members"], {"STARLING_DEV": name})):
                    code, _, err = starling(*words, env={**dev.environment, **variables})
                    self.assertEqual((code, "not a valid name" in err), (2, True), err)

    def test_two_meshes_cannot_share_a_data_directory(self):
        with Dev(1) as dev:
            dev.must("set", "k", "1")
            code, _, err = starling("dev", "-n", "1", "--name", "other", "--reset",
                                    "--dir", dev.up["directory"], env=dev.environment)
            self.assertEqual((code, "another dev mesh is using" in err), (1, True), err)
            dev.must("get", "k")

    def test_of_simultaneous_starts_one_runs_and_keeps_its_sockets(self):
        with Dev(1) as dev:
            words = [program(), "dev", "-n", "1", "--name", "race"]
            rivals = [start([*words, "--dir", f"{dev.root}/{n}"], env=dev.environment,
                            stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) for n in range(3)]
            for rival in rivals:
                self.addCleanup(end, rival)
            await_true(lambda: [each.poll() for each in rivals].count(1) == 2, "two refusals")
            await_true(lambda: starling("status", "--node", "@race", env=dev.environment)[0] == 0,
                       "the third to answer")

    def test_the_port_of_a_node_that_is_down_is_not_given_to_another_mesh(self):
        with Dev(1) as dev, Dev(1, dev.root, ["--name", "other"]) as other:
            node = dev.nodes()[0]
            other.environment["STARLING_DEV"] = "other"
            stop(other)
            file = pathlib.Path(other.up["directory"], "mesh.json")
            file.write_text(file.read_text().replace(other.up["items"][0]["address"],
                                                     node["address"]))
            os.kill(node["pid"], signal.SIGKILL)
            await_true(lambda: not dev.nodes()[0]["running"], "the node to exit")
            other.start()
            self.assertNotEqual(other.up["items"][0]["address"], node["address"])


class StopAndResetTest(unittest.TestCase):
    def test_stop_returns_when_the_nodes_have_exited_and_keeps_the_data(self):
        with Dev(2) as dev:
            dev.must("set", "k", "kept")
            children = dev.children()
            told = json.loads(dev.must("dev", "stop", "--json"))
            self.assertEqual([pid for pid in children if lives(pid)], [])
            self.assertEqual((told["name"], dev.process.wait(PATIENCE)), ("dev", 0))
            self.assertEqual(starling("dev", "stop", env=dev.environment)[0], 3)
            end(dev.process)
            dev.process.stdout.close()
            dev.environment["STARLING_RESET"] = "1"  # only the flag deletes data
            dev.start()
            self.assertIn("kept", dev.must("get", "k"))

    def test_reset_deletes_the_mesh_and_keeps_other_files(self):
        with Dev(2) as dev:
            dev.must("set", "k", "1", "--copies", "2")
            self.assertEqual(starling("dev", "-n", "2", "--reset", env=dev.environment)[0], 1)
            stop(dev)
            data = pathlib.Path(dev.up["directory"])
            (data / "dev-9").mkdir()
            mine = [data / name for name in ("notes", "dev-1/notes", "dev-9/journal.db")]
            for path in mine:
                path.write_text("mine")
            (data / "dev-2" / "journal.db").write_bytes(b"damaged" * 1000)
            (data / "dev-2" / "journal.db-values").mkdir()
            (data / "dev-2" / "journal.db-values" / ("0" * 32)).write_text("large")
            dev.count = 1
            start_again(dev, "--reset", "--dir", str(data))
            self.assertIn("E303", starling("get", "k", env=dev.environment)[2])
            self.assertEqual([path.read_text() for path in mine], ["mine"] * 3)
            self.assertFalse((data / "dev-2").exists())

    def test_reset_refuses_a_mesh_that_dev_did_not_create(self):
        with Dev(1) as dev:
            folder = dev.root + "/real"
            token = json.loads(dev.must("id", "new", "--dir", folder + "/ann", "--json"))["token"]
            dev.must("mesh", "init", "--members", token + "@127.0.0.1:1", "--name", "dev",
                     "--out", folder + "/mesh.json", "--root-key", folder + "/mesh.root")
            stop(dev)
            before = files_in(folder)
            code, _, err = starling("dev", "--reset", "--dir", folder, env=dev.environment)
            self.assertEqual((code != 0, "deleted nothing" in err), (True, True), err)
            self.assertEqual(files_in(folder), before)


if __name__ == "__main__":
    unittest.main(verbosity=2)
