"""Two folders become one mesh by two commands: `starling invite` and `starling join`."""
import contextlib
import json
import os
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import threading
import unittest

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "../support"))
from mesh import ask, await_true, end, free_ports, program, start, starling


def receive(connection):
    """One message as it came, with its length before it; empty when the other side ended."""
    message = b""
    while len(message) < 4 or len(message) < 4 + int.from_bytes(message[:4], "big"):
        piece = connection.recv(65536)
        if not piece:
            return b""
        message += piece
    return message


class Relay:
    """Stands between guest and inviter, and keeps the first answer for itself."""

    def __init__(self, port, inviter):
        self.inviter, self.kept = inviter, threading.Event()
        self.listener = socket.create_server(("127.0.0.1", port))
        self.thread = threading.Thread(target=self.serve, daemon=True)
        self.thread.start()

    def serve(self):
        with contextlib.suppress(OSError), contextlib.ExitStack() as held:
            while True:
                guest, _ = self.listener.accept()
                with socket.create_connection(("127.0.0.1", self.inviter)) as host:
                    host.sendall(receive(guest))
                    answer = receive(host)
                if self.kept.is_set():
                    guest.sendall(answer)
                    guest.close()
                else:
                    held.enter_context(guest)    # stays open: the guest goes on waiting
                    self.kept.set()

    def close(self):
        self.listener.shutdown(socket.SHUT_RDWR)
        self.listener.close()
        self.thread.join()


class Folder:
    """A machine of its own as far as files and sockets go: nothing is found by chance."""

    def __init__(self, root, name):
        self.path = os.path.join(root, name)
        os.mkdir(self.path, 0o700)
        self.env = {key: value for key, value in os.environ.items()
                    if not key.startswith(("STARLING_", "XDG_"))}
        self.env |= {"HOME": self.path, "XDG_RUNTIME_DIR": self.path,
                     "XDG_STATE_HOME": os.path.join(self.path, "state")}
        self.processes = []

    def start(self, *words):
        """A command that goes on; its first line of output is awaited."""
        with open(os.path.join(self.path, "errors"), "a", encoding="utf-8") as errors:
            process = start([program(), *words], env=self.env, cwd=self.path, text=True,
                            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=errors)
        self.processes.append(process)
        return process, process.stdout.readline().rstrip("\n")

    def run(self, *words):
        return starling(*words, env=self.env, cwd=self.path)

    def refused(self, *words):
        """The exit code and the error of a command that must fail."""
        code, _, err = self.run(*words, "--json")
        return code, json.loads(err.splitlines()[-1])

    def socket(self):
        names = [name for name in os.listdir(os.path.join(self.path, "starling"))
                 if name.startswith("node-") and name.endswith(".sock")]
        assert len(names) == 1, names
        return os.path.join(self.path, "starling", names[0])

    def alive(self):
        """The ids of the members that this folder's node holds alive."""
        _, text = ask(self.socket(), "/v1/members")
        return {each["id"] for each in json.loads(text)["items"] if each["state"] == "alive"}

    def errors(self):
        with open(os.path.join(self.path, "errors"), encoding="utf-8") as file:
            return file.read()


class Invite(unittest.TestCase):
    def setUp(self):
        self.root = tempfile.mkdtemp(prefix="starling-invite-")
        self.ann, self.bob = Folder(self.root, "ann"), Folder(self.root, "bob")
        self.ann.start("node")

    def tearDown(self):
        for folder in (self.ann, self.bob):
            for process in folder.processes:
                end(process)
                process.stdout.close()
        shutil.rmtree(self.root)

    def join(self, line):
        """Bob's node, once it has said that it runs."""
        port = free_ports(1)[0]
        process, said = self.bob.start(*line.split()[1:], "--bind", f"127.0.0.1:{port}")
        self.assertIn("of mesh", said, self.bob.errors())
        return process

    def await_one_mesh(self):
        await_true(lambda: len(self.ann.alive()) == 2 and self.ann.alive() == self.bob.alive(),
                   "ann and bob in one mesh")

    def test_two_commands_make_one_mesh(self):
        inviter, line = self.ann.start("invite")
        self.assertTrue(line.startswith("starling join slj1_"), self.ann.errors())
        node = self.join(line)
        self.assertEqual(inviter.wait(timeout=30), 0)
        self.await_one_mesh()
        self.assertIn("only from this machine", self.ann.errors())
        # The line was used.  Where it was, it starts the node again; elsewhere it does nothing.
        end(node)
        self.join(line)
        self.await_one_mesh()
        eve = Folder(self.root, "eve")
        code, error = eve.refused(*line.split()[1:], "--no-run")
        self.assertEqual((code, error["name"]), (3, "invitation_over"))

    def test_a_guest_killed_before_it_heard_the_answer_joins_by_the_same_line(self):
        outer, inner = free_ports(2)
        inviter, line = self.ann.start("invite", "--advertise", f"127.0.0.1:{outer}",
                                       "--bind", f"127.0.0.1:{inner}")
        relay = Relay(outer, inner)
        self.addCleanup(relay.close)
        guest = start([program(), *line.split()[1:], "--no-run"], env=self.bob.env,
                      stdin=subprocess.DEVNULL)
        self.assertTrue(relay.kept.wait(30))
        guest.send_signal(signal.SIGKILL)
        self.assertEqual(guest.wait(), -signal.SIGKILL)
        eve = Folder(self.root, "eve")
        code, error = eve.refused(*line.split()[1:], "--no-run")
        self.assertEqual((code, error["name"]), (5, "invitation_used"))
        self.join(line)
        self.assertEqual(inviter.wait(timeout=30), 0)
        self.await_one_mesh()

    def test_lines_that_cannot_work_say_why(self):
        code, error = self.ann.refused("invite", "--for", "1ms")
        self.assertEqual((code, error["name"]), (4, "invitation_ended"))
        code, error = self.ann.refused("invite", "--root-key", "state/starling/node/node.key")
        self.assertEqual((code, error["name"]), (8, "root_key_foreign"))
        _, line = self.ann.start("invite")
        word = line.split()[2]
        code, error = self.bob.refused("join", word[:-1])
        self.assertEqual((code, error["name"]), (2, "bad_invitation"))
        self.bob.start("node", "--name", "bob")[0].terminate()
        self.bob.processes[0].wait(timeout=30)
        code, error = self.bob.refused("join", word)
        self.assertEqual((code, error["name"]), (8, "mesh_foreign"))
        self.assertEqual(self.bob.run("join", word, "--no-run", "--dir", "fresh")[0], 0)


if __name__ == "__main__":
    unittest.main(verbosity=2)
