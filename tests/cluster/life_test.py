"""A mesh's days: leaving, restarting, all at once; and what `starling members` shows of it."""
import json
import os
import signal
import sys
import unittest

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "../support"))
from mesh import PATIENCE, Mesh, UnixConnection, ask, await_true, free_ports, must, say, starling
from rounds import alarms, wait_member

BATCHES = 100                        # of 120 kB: a newcomer does not have them at once


def begin_watch(node, prefix):
    """The stream of a watch; nothing while nobody answers."""
    connection = UnixConnection(node.socket, timeout=PATIENCE)
    try:
        connection.request("GET", f"/v1/watch?prefix={prefix}")
        return connection.getresponse()
    except OSError:
        connection.close()
        return None


def shown(watch):
    """The keys that it shows until it has caught up."""
    keys = set()
    for line in watch:
        if line.startswith(b"data: "):
            item = json.loads(line[6:])
            if item["phase"] == "caught_up":
                break
            keys.add(item["entry"]["key"])
    return keys


class Life(unittest.TestCase):
    def test_who_leaves_is_left_and_never_dead(self):
        with Mesh(5) as mesh:
            watches = mesh.watch(mesh.nodes[:4])
            gone = mesh.nodes[4]
            code = gone.leave()
            for watch in watches:
                watch.change(gone.id, "left")
            states = {state for watch in watches for state in watch.states(gone.id)}
            after = alarms(mesh.nodes[:4])
        self.assertEqual(code, 0)
        self.assertNotIn("dead", states)
        self.assertEqual(after["gossip.member_dead"], 0)

    def test_who_loses_its_terminal_leaves(self):
        with Mesh(3) as mesh:
            watches = mesh.watch(mesh.nodes[:2])
            gone = mesh.nodes[2]
            gone.signal(signal.SIGHUP)
            for watch in watches:
                watch.change(gone.id, "left")
            self.assertEqual(gone.process.wait(timeout=PATIENCE), 0)
            self.assertEqual(alarms(mesh.nodes[:2])["gossip.member_dead"], 0)

    def test_a_node_leaves_at_the_command_of_another_process(self):
        with Mesh(3) as mesh:
            watches = mesh.watch(mesh.nodes[:2])
            gone = mesh.nodes[2]
            must("leave", "--node", f"unix:{gone.socket}")
            self.assertEqual(gone.process.wait(timeout=10), 0)
            for watch in watches:
                watch.change(gone.id, "left")
            after = alarms(mesh.nodes[:2])
            gone.start().wait_ready()
            mesh.wait_alive()
        self.assertEqual(after["gossip.member_dead"], 0)

    def test_a_node_that_leaves_for_ever_lists_the_tokens_that_it_keeps(self):
        with Mesh(2) as mesh:
            there, gone = (("--node", f"unix:{node.socket}") for node in mesh.nodes)
            must("token", "create", "--agent", "pricing", "--allow", "read", *gone)
            left = json.loads(must("leave", "--forever", "--keep-tokens", "--json", *gone))
            (token,) = json.loads(must("token", "ls", "--json", *there))["items"]
        self.assertEqual([each["id"] for each in left["tokens_kept"]], [token["id"]])
        self.assertEqual(token["state"], "active")

    def test_an_unconfirmed_departure_fails_probes_new_watches_and_invitations(self):
        with Mesh(4) as mesh:
            await_true(lambda: all(n.status()["voters_available"] == 3 for n in mesh.nodes))
            (gone,) = (node for node in mesh.nodes if not node.status()["voter"])
            for node in set(mesh.nodes) - {gone}:
                node.signal(signal.SIGSTOP)
            probe = UnixConnection(gone.socket, timeout=PATIENCE)
            self.addCleanup(probe.close)
            probe.request("POST", "/v1/leave/forever", json.dumps({"timeout_ms": 3000}))
            self.assertIn(b"confirmed the departure", probe.getresponse().read())
            probe.request("GET", "/readyz")
            response = probe.getresponse()
            self.assertEqual((response.status, response.read()), (503, b"leaving\n"))
            with begin_watch(gone, "a/") as watch:
                self.assertIn(b"node_closed", watch.read())
            invite = ["invite", "--root-key", mesh.root_key, "--for", "1s"]
            code, line, error = starling(*invite, "--node", f"unix:{gone.socket}")
            self.assertEqual((code, line), (3, ""))
            self.assertIn("this node is leaving", error)

    def test_who_left_and_starts_again_is_alive_with_a_higher_boot(self):
        with Mesh(3) as mesh:
            node, other = mesh.nodes[2], mesh.nodes[0]
            boot = node.status()["boot"]
            self.assertEqual(node.leave(), 0)
            wait_member(mesh, node.id, "left")
            node.start().wait_ready()
            mesh.wait_alive()
            self.assertGreater(other.members()[node.id]["boot"], boot)

    def test_a_killed_node_that_starts_again_is_alive_with_a_higher_boot(self):
        with Mesh(5) as mesh:
            watches = mesh.watch(mesh.nodes[1:])
            node = mesh.nodes[0]
            boot = node.status()["boot"]
            node.kill()
            node.start().wait_ready()
            for watch in watches:
                watch.change(node.id, "alive", newer=(boot, 2**32))
            mesh.wait_alive()

    def test_five_killed_at_once_find_each_other_again(self):
        with Mesh(5) as mesh:
            boots = [node.status()["boot"] for node in mesh.nodes]
            for node in mesh.nodes:
                node.kill()
            mesh.start(mesh.nodes)
            for node, boot in zip(mesh.nodes, boots):
                self.assertGreater(node.status()["boot"], boot)

    def test_five_that_all_moved_find_each_other_by_their_mesh_file(self):
        with Mesh(5) as mesh:
            for node in mesh.nodes:
                node.kill()
            for node, port in zip(mesh.nodes, free_ports(5)):
                node.address = f"127.0.0.1:{port}"
            mesh.write_addresses()
            mesh.start(mesh.nodes)

    def test_nodes_that_start_one_after_the_other_meet(self):
        with Mesh(4, started=False) as mesh:
            for count, node in enumerate(mesh.nodes, 1):
                node.start()
                if count > 1:
                    node.wait_ready()
                    mesh.wait_alive()

    def test_twelve_nodes_meet_and_notice_three_deaths(self):
        with Mesh(12) as mesh:
            victims = mesh.nodes[3:6]
            for node in victims:
                node.kill()
            for node in victims:
                wait_member(mesh, node.id, "dead")
            mesh.wait_alive()
            say(check="twelve", **alarms(mesh.running()))

    def test_members_and_status_tell_the_same_as_the_socket(self):
        with Mesh(3) as mesh:
            node = mesh.nodes[1]
            listed = json.loads(must("members", "--json", "--node", f"unix:{node.socket}"))
            status = json.loads(must("status", "--json", "--node", f"unix:{node.socket}"))
            names = {each["name"]: each["state"] for each in listed["items"]}
        self.assertEqual(names, {"ann": "alive", "bob": "alive", "eve": "alive"})
        self.assertEqual(listed["node"], node.id)
        self.assertEqual((status["alive"], status["ready"], status["mesh"]),
                         (3, True, listed["mesh"]))

    def test_a_newcomer_is_ready_once_it_has_the_state_of_its_mesh(self):
        with Mesh(2) as mesh:
            teller = mesh.nodes[0]
            for batch in range(BATCHES):
                steps = [{"key": f"{batch:03}/{i}", "value": "x" * 1000} for i in range(120)]
                steps.append({"key": f"last/{batch:03}", "value": batch})
                status, text = ask(teller.socket, "/v1/state", "POST", json.dumps({"steps": steps}))
                self.assertEqual(status, 200, text)
            eve = mesh.admit("eve", f"127.0.0.1:{free_ports(1)[0]}", teller)
            eve.start()
            with await_true(lambda: begin_watch(eve, "last/"), "a watch of the newcomer") as watch:
                eve.wait_ready()
                listed = json.loads(ask(eve.socket, "/v1/state?prefix=last/")[1])["items"]
                self.assertEqual((len(listed), len(shown(watch))), (BATCHES, BATCHES))

    def test_a_node_without_a_mesh_file_is_ready_alone(self):
        with Mesh(1, started=False) as mesh:
            node = mesh.nodes[0]
            node.mesh_file = None
            node.start().wait_ready()
            self.assertEqual(node.status()["alive"], 1)

    def test_a_mesh_at_rest_converges(self):
        with Mesh(5) as mesh:
            await_true(lambda: all(node.status()["converged"] for node in mesh.nodes),
                       "equal tables everywhere")


if __name__ == "__main__":
    unittest.main(verbosity=2)
