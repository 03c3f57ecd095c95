"""`starling dev`: a whole mesh by one command, which takes all its processes with it."""
import json
import os
import signal
import subprocess
import sys
import time
import unittest

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "../support"))
from dev import Dev
from mesh import PATIENCE, Mesh, ask, await_true, end, must, program, say, start, starling


class DevTest(unittest.TestCase):
    def test_five_nodes_are_ready_when_dev_says_so(self):
        with Dev() as dev:
            ready = [ask(node["socket"], "/readyz")[0] for node in dev.up["items"]]
            dev.wait_alive()
            say(check="dev_ready", nodes=5, goal_ms=1000, ready_ms=dev.up["ready_ms"],
                took_ms=dev.took_ms)
        self.assertEqual(ready, [200] * 5)

    def test_ctrl_c_leaves_no_process_and_no_socket(self):
        with Dev() as dev:
            children = dev.children()
            self.assertEqual(len(children), 5)
            began = time.monotonic()
            dev.process.send_signal(signal.SIGINT)
            code = dev.process.wait(PATIENCE)
            dev.await_nobody(children)
            say(check="dev_interrupted", took_ms=round((time.monotonic() - began) * 1000))
            left = os.listdir(dev.root + "/run")
        self.assertEqual(code, 0)
        self.assertEqual(left, [])

    def test_a_mesh_is_found_again_after_its_sockets_were_removed(self):
        with Dev(2) as dev:
            # In one step: a node may make its socket anew at any moment.
            os.rename(dev.root + "/run", dev.root + "/gone")

            # The mesh and each of its nodes notice it at a time of their own.
            for words in (["dev", "nodes"], ["status", "--node", "dev-1"],
                          ["status", "--node", "dev-2"]):
                await_true(lambda words=words: starling(*words, env=dev.environment)[0] == 0,
                           f"an answer to {' '.join(words)}")
            self.assertEqual(len(dev.nodes()), 2)
            dev.wait_alive()

    def test_kill_9_of_dev_leaves_no_process(self):
        with Dev() as dev:
            children = dev.children()
            dev.process.kill()
            dev.process.wait(PATIENCE)
            dev.await_nobody(children)

    def test_dev_starts_again_after_kill_9_with_the_same_nodes(self):
        with Dev() as dev:
            ids = sorted(node["id"] for node in dev.nodes())
            dev.process.kill()
            dev.process.wait(PATIENCE)
            end(dev.process)
            dev.process.stdout.close()
            dev.start()
            self.assertEqual(sorted(node["id"] for node in dev.nodes()), ids)
            dev.wait_alive()

    def test_a_node_restarts_on_request_with_a_higher_boot(self):
        with Dev() as dev:
            victim = dev.nodes()[1]
            boot = self.boot_of(dev, victim)
            dev.must("dev", "restart", "dev-2")
            await_true(lambda: self.boot_of(dev, victim) > boot, "dev-2 with a higher boot")
            dev.wait_alive()
            again = dev.nodes()[1]
        self.assertNotEqual(again["pid"], victim["pid"])
        self.assertEqual((again["id"], again["restarts"]), (victim["id"], 1))

    @staticmethod
    def boot_of(dev, victim):
        return next(each["boot"] for each in dev.members() if each["id"] == victim["id"])

    def test_a_killed_node_stays_away_until_it_is_asked_back(self):
        with Dev() as dev:
            victim = dev.nodes()[2]
            os.kill(victim["pid"], signal.SIGKILL)
            await_true(lambda: "dead" in [each["state"] for each in dev.members()], "dev-3 dead")
            self.assertFalse(dev.nodes()[2]["running"])
            dev.must("dev", "restart", "3")
            dev.wait_alive()

    def test_a_node_that_is_cut_off_finds_the_others_again(self):
        with Dev(3) as dev:
            ids = {node["name"]: node["id"] for node in dev.nodes()}
            for words in (("cut", "dev-1", "dev-1"), ("slow", "1", "dev-1", "30ms")):
                code, _, err = starling("dev", *words, env=dev.environment)
                self.assertNotEqual(code, 0)
                self.assertIn("dev-1 has no link to itself", err)
            dev.must("dev", "cut", "dev-3", "--for", "1m")
            for node, missing in (("dev-1", ["dev-3"]), ("dev-3", ["dev-1", "dev-2"])):
                await_true(lambda node=node, missing=missing: self.dead(dev, node)
                           == sorted(ids[name] for name in missing), f"{missing} dead to {node}")
            code, _, err = starling("register", "cas", "leader", "1", "--if-version", "0",
                                    "--node", "3", "--timeout", "1s", env=dev.environment)
            self.assertNotEqual(code, 0, err)
            dev.must("register", "cas", "leader", "2", "--if-version", "0", "--node", "1")
            dev.must("dev", "heal")
            dev.wait_alive()
            value = json.loads(dev.must("register", "get", "leader", "--node", "3", "--json"))
        self.assertEqual(value["value"], 2)

    def test_a_cut_ends_by_itself(self):
        with Dev(3) as dev:
            dev.must("dev", "cut", "dev-3", "--for", "5s")
            await_true(lambda: self.dead(dev, "dev-1"), "dev-3 dead to dev-1")
            dev.wait_alive()

    @staticmethod
    def dead(dev, node):
        return sorted(each["id"] for each in dev.members(node) if each["state"] == "dead")

    def test_what_goes_over_a_slow_link_comes_late(self):
        with Dev(2) as dev:
            dev.must("dev", "slow", "dev-1", "dev-2", "300ms")
            watch = start([program(), "watch", "--json", "--node", "2"], stdout=subprocess.PIPE,
                          text=True, env=dev.environment)
            self.assertIn("caught_up", watch.stdout.readline())
            dev.must("set", "k", "1", "--node", "1")
            change = json.loads(watch.stdout.readline())
            end(watch)
            watch.stdout.close()
        self.assertGreaterEqual(change["staleness_ms"], 300)

    def test_only_a_node_for_trials_takes_orders_about_its_links(self):
        with Mesh(2) as mesh:
            one, other = mesh.nodes
            body = json.dumps({"peer": other.id, "cut": True})
            status, text = ask(one.socket, "/v1/disturb", "POST", body)
        self.assertEqual((status, "--trials" in text), (400, True), text)

    def test_the_environment_names_a_node_for_all_commands(self):
        with Dev(2) as dev:
            status = json.loads(must("status", "--json",
                                     env={**dev.environment, "STARLING_NODE": "dev-2"}))
        self.assertEqual(status["name"], "dev-2")

    def test_a_second_dev_is_refused_and_told_of_the_first(self):
        with Dev(2) as dev:
            code, _, err = starling("dev", "-n", "2", env=dev.environment)
            self.assertNotEqual(code, 0)
            self.assertIn(str(dev.process.pid), err)
            dev.wait_alive()


if __name__ == "__main__":
    unittest.main(verbosity=2)
