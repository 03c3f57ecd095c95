"""What programs of a node notice when it restarts, is silent or is full: as little as can be."""
import contextlib
import json
import os
import signal
import socket
import stat
import subprocess
import sys
import threading
import time
import unittest

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "../support"))
from dev import Dev
from mesh import PATIENCE, Mesh, await_true, end, program, start, starling


class Background:
    """A command that goes on, and the lines that it printed."""

    def __init__(self, dev, *words, env=None):
        self.process = start([program(), *words], stdin=subprocess.DEVNULL, text=True,
                             stdout=subprocess.PIPE, stderr=subprocess.PIPE,
                             env={**dev.environment, **(env or {})})
        self.out, self.err = [], []
        streams = ((self.process.stdout, self.out), (self.process.stderr, self.err))
        self.threads = [threading.Thread(target=self._read, args=each, daemon=True)
                        for each in streams]
        for thread in self.threads:
            thread.start()

    @staticmethod
    def _read(stream, lines):
        with contextlib.suppress(ValueError):
            for line in stream:
                lines.append(line.strip())

    def __enter__(self):
        return self

    def __exit__(self, *unused):
        end(self.process)
        for thread in self.threads:
            thread.join()
        self.process.stdout.close()
        self.process.stderr.close()

    def said(self, word, lines=None):
        return [line for line in (self.out if lines is None else lines) if word in line]

    def await_said(self, word, lines=None):
        def heard():
            assert self.process.poll() is None or self.said(word, lines), (
                f"ended with {self.process.returncode}, {self.out} {self.err}")
            return self.said(word, lines)
        return await_true(heard, f"{word!r} in {self.out} {self.err}")

    def await_end(self):
        code = self.process.wait(PATIENCE)
        for thread in self.threads:
            thread.join()
        return code


class Restart(unittest.TestCase):
    def setUp(self):
        self.dev = self.enterContext(Dev(3))

    def worker(self, skill, script, *words, node="2"):
        """A worker that writes `began` to a file for each run of its program."""
        self.runs = self.dev.root + "/runs"
        worker = Background(self.dev, "run", "--skill", skill, "--node", node, *words, "--", "sh",
                            "-c", f"echo began >> {self.runs}; {script}")
        worker.await_said("serving", worker.err)
        return worker

    def count_runs(self):
        with contextlib.suppress(OSError), open(self.runs, encoding="utf-8") as file:
            return len(file.readlines())
        return 0

    def kept_results(self):
        for folder, _, names in os.walk(self.dev.environment["XDG_STATE_HOME"]
                                        + "/starling/results"):
            yield from (os.path.join(folder, name) for name in names if name.endswith(".json"))

    def offer(self, *words):
        return json.loads(self.dev.must("task", "offer", *words, "--node", "1", "--json"))

    def state(self, task):
        return json.loads(self.dev.must("task", "show", task["id"], "--node", "1", "--json"))

    def test_a_watch_shows_what_changed_meanwhile_and_nothing_twice(self):
        for key in ("same", "changed", "removed"):
            self.dev.must("set", "k/" + key, "1", "--node", "2")
        with Background(self.dev, "watch", "k/", "--node", "2", "--json") as watch:
            watch.await_said("caught_up")
            self.dev.must("dev", "restart", "dev-2", "--after", "1s")
            watch.await_said("lost the connection", watch.err)
            self.dev.must("set", "k/changed", "2", "--node", "1")
            self.dev.must("del", "k/removed", "--node", "1")
            self.dev.must("set", "k/new", "1", "--node", "1")
            watch.await_said("reconnected", watch.err)
            self.dev.must("set", "k/last", "1", "--node", "1")
            watch.await_said("k/last")
            events = [json.loads(line) for line in watch.out]
        changes = {each["entry"]["key"]: each for each in events if each["phase"] == "change"}
        self.assertEqual(set(changes), {"k/changed", "k/removed", "k/new", "k/last"})
        self.assertEqual(changes["k/changed"]["entry"]["value"], 2)
        self.assertTrue(changes["k/removed"]["removed"])
        self.assertEqual(len(watch.said("k/same")), 1)

    def test_watches_and_workers_end_with_the_whole_mesh(self):
        with self.worker("s", "cat") as worker, Background(self.dev, "watch") as watch:
            watch.await_said("changes from here on")
            self.dev.process.send_signal(signal.SIGINT)
            self.assertEqual((worker.await_end(), watch.await_end()), (3, 3))

    def test_a_watch_ends_when_nobody_reads_it(self):
        self.dev.must("set", "k", "1", "--node", "2")
        watch = start([program(), "watch", "--node", "2"], stdout=subprocess.PIPE,
                      env=self.dev.environment)
        self.assertIn(b"k", watch.stdout.readline())
        watch.stdout.close()
        watch.wait(PATIENCE)
        end(watch)

    def test_members_are_watched_over_a_restart(self):
        with Background(self.dev, "members", "--watch", "--node", "2", "--json") as watch:
            watch.await_said("caught_up")
            self.dev.must("dev", "restart", "dev-2")
            watch.await_said("reconnected", watch.err)
            before = len(watch.out)
            self.dev.must("leave", "--node", "3")
            await_true(lambda: [line for line in watch.out[before:] if '"left"' in line],
                       "dev-3 to be seen leaving")

    def test_once_ends_with_the_node(self):
        commands = (["watch"], ["members", "--watch"], ["run", "--skill", "s"])
        with contextlib.ExitStack() as running:
            began = [running.enter_context(Background(
                self.dev, *words, "--once", "--node", "2", *(["cat"] if "run" in words else [])))
                for words in commands]
            began[0].await_said("changes from here on")
            began[1].await_said("changes from here on")
            began[2].await_said("serving", began[2].err)
            await_true(lambda: self.offer("s", "1", "--wait")["result"] == 1, "the worker")
            self.dev.must("dev", "restart", "dev-2")
            for each in began:
                self.assertEqual(each.await_end(), 3)
                self.assertTrue(each.said("error E215", each.err), each.err)

    def test_a_worker_serves_on_and_its_program_is_not_run_again(self):
        with self.worker("slow", f"cat; while ! test -e {self.dev.root}/go; do sleep 0.05; done"):
            task = self.offer("slow", "7")
            await_true(lambda: self.count_runs() == 1, "the program to run")
            self.dev.must("dev", "restart", "dev-2")
            await_true(lambda: self.state(task)["executions"] > 1, "the task to be assigned again")
            with open(self.dev.root + "/go", "w", encoding="utf-8"):
                pass
            await_true(lambda: self.state(task)["state"] == "done", "the result")
            self.assertEqual(self.state(task)["result"], 7)
            self.assertEqual(self.count_runs(), 1)
            self.assertEqual(self.offer("slow", "8", "--wait")["result"], 8)

    def test_a_program_that_ends_while_its_node_is_away_reports_afterwards(self):
        with self.worker("away", f"cat; while ! test -e {self.dev.root}/go; do sleep 0.05; done"
                         ) as worker:
            task = self.offer("away", "7")
            await_true(lambda: self.count_runs() == 1, "the program to run")
            self.dev.must("dev", "restart", "dev-2", "--after", "2s")
            worker.await_said("lost the connection", worker.err)
            with open(self.dev.root + "/go", "w", encoding="utf-8"):
                pass
            await_true(lambda: self.state(task)["state"] == "done", "the result")
            self.assertEqual(self.count_runs(), 1)

    def test_a_result_whose_answer_was_lost_counts_once(self):
        with self.worker("unsure", f"cat; while ! test -e {self.dev.root}/go; do sleep 0.05; done",
                         "--timeout", "100ms", "--json") as worker:
            task = self.offer("unsure", "7")
            await_true(lambda: self.count_runs() == 1, "the program to run")
            victim = self.dev.nodes()[1]["pid"]
            os.kill(victim, signal.SIGSTOP)
            with open(self.dev.root + "/go", "w", encoding="utf-8"):
                pass
            await_true(lambda: list(self.kept_results()), "the first report to be given up")
            os.kill(victim, signal.SIGCONT)
            worker.await_said('"counts":true')
        self.assertEqual(self.state(task)["state"], "done")
        self.assertEqual(self.count_runs(), 1)
        self.assertEqual(list(self.kept_results()), [])

    def test_sigterm_lets_the_task_end_and_takes_nothing_new(self):
        with self.worker("last", f"cat; while ! test -e {self.dev.root}/go; do sleep 0.05; done",
                         "--slots", "2") as worker:
            task = self.offer("last", "7")
            await_true(lambda: self.count_runs() == 1, "the program to run")
            worker.process.send_signal(signal.SIGTERM)
            worker.await_said("takes no more tasks", worker.err)
            later = self.offer("last", "8")
            with open(self.dev.root + "/go", "w", encoding="utf-8"):
                pass
            self.assertEqual(worker.await_end(), 130)
        self.assertEqual(self.count_runs(), 1)
        self.assertEqual(self.state(task)["state"], "done")
        self.assertNotEqual(self.state(later)["state"], "done")

    def test_a_second_sigterm_ends_the_worker(self):
        with self.worker("endless", "echo $$ > " + self.dev.root + "/pid; sleep 600") as worker:
            self.offer("endless", "7")
            await_true(lambda: os.path.exists(self.dev.root + "/pid"), "the program to run")
            worker.process.send_signal(signal.SIGTERM)
            worker.await_said("takes no more tasks", worker.err)
            time.sleep(1)  # an earlier signal would count as a copy of the first
            worker.process.send_signal(signal.SIGTERM)
            self.assertEqual(worker.await_end(), 130)

    def test_a_result_that_no_node_took_is_reported_by_the_next_worker(self):
        with self.worker("kept", f"cat; while ! test -e {self.dev.root}/go; do sleep 0.05; done",
                         "--timeout", "1s") as worker:
            task = self.offer("kept", "7")
            await_true(lambda: self.count_runs() == 1, "the program to run")
            victim = self.dev.nodes()[1]["pid"]
            os.kill(victim, signal.SIGSTOP)
            worker.process.send_signal(signal.SIGTERM)
            worker.await_said("takes no more tasks", worker.err)
            with open(self.dev.root + "/go", "w", encoding="utf-8"):
                pass
            self.assertEqual(worker.await_end(), 130)
            self.assertTrue(worker.said("the result is saved"), worker.out)
            os.kill(victim, signal.SIGCONT)
        kept = list(self.kept_results())
        self.assertEqual([stat.S_IMODE(os.stat(path).st_mode) for path in kept], [0o600])
        with self.worker("kept", "cat"):
            await_true(lambda: self.state(task)["state"] == "done", "the result")
        # A report that lay at the node may have counted: the file goes when a worker begins later.
        with self.worker("kept", "cat"):
            await_true(lambda: not os.path.exists(kept[0]), "the kept result to go")
        self.assertEqual(self.state(task)["result"], 7)
        self.assertEqual(self.count_runs(), 1)

    def test_an_offer_whose_node_dies_names_the_key_that_joins_its_task(self):
        with self.worker("pay", f"cat; while ! test -e {self.dev.root}/go; do sleep 0.05; done",
                         node="3"):
            with Background(self.dev, "task", "offer", "pay", "7", "--wait", "--node", "1",
                            "--timeout", "30s") as offer:
                await_true(lambda: self.count_runs() == 1, "the program to run")
                self.dev.must("dev", "restart", "dev-1")
                self.assertNotEqual(offer.await_end(), 0)
                said = " ".join(offer.err)
            self.assertIn("--id ", said)
            key = said.split("--id ")[1].split()[0]
            with open(self.dev.root + "/go", "w", encoding="utf-8"):
                pass
            await_true(lambda: starling("status", "--node", "1", env=self.dev.environment)[0] == 0,
                       "dev-1 to answer")
            again = self.offer("pay", "7", "--wait", "--timeout", "30s", "--id", key)
            self.assertEqual(again["result"], 7)
            self.assertEqual(self.count_runs(), 1)

    def test_clients_that_wait_do_not_lock_out_a_worker(self):
        path = self.dev.nodes()[0]["socket"]
        waiting = []
        for number in range(300):
            client = socket.socket(socket.AF_UNIX)
            client.settimeout(PATIENCE)
            client.connect(path)
            body = json.dumps({"skill": "work", "key": f"k{number}", "wait": True})
            client.sendall(f"POST /v1/tasks HTTP/1.1\r\nHost: x\r\nContent-Length: {len(body)}"
                           f"\r\n\r\n{body}".encode())
            waiting.append(client)
        self.dev.must("status", "--node", "1")
        with self.worker("work", "cat", "--slots", "4", node="1"):
            answers = [client.recv(65536)[:12] for client in waiting]
        for client in waiting:
            client.close()
        self.assertEqual(set(answers), {b"HTTP/1.1 200"})


def ticks_of(process):
    """How long it has used a processor, in hundredths of a second."""
    with open(f"/proc/{process.pid}/stat", encoding="utf-8") as file:
        user, system = file.read().rsplit(")", 1)[1].split()[11:13]
    return (int(user) + int(system)) * 100 // os.sysconf("SC_CLK_TCK")


class FewDescriptors(unittest.TestCase):
    def test_a_node_without_descriptors_says_so_and_serves_again_later(self):
        with Mesh(1, prefixes=[["prlimit", "--nofile=48"]]) as mesh:
            node = mesh.nodes[0]
            asking = []
            for _ in range(60):          # each begins a request and holds its connection
                client = socket.socket(socket.AF_UNIX)
                client.connect(node.socket)
                with contextlib.suppress(OSError):
                    client.sendall(b"GET /v1/status HTTP/1.1\r\n")
                asking.append(client)
            _, _, err = starling("status", "--node", f"unix:{node.socket}")
            self.assertIn("no file descriptors left", err)
            before = ticks_of(node.process)
            time.sleep(1)                # in which a loop that only tries to accept takes a lot
            self.assertLess(ticks_of(node.process) - before, 10)
            for client in asking:
                client.close()
            await_true(lambda: starling("status", "--node", f"unix:{node.socket}")[0] == 0,
                       "the node to answer again")


class Announcement(unittest.TestCase):
    def test_only_a_sole_member_announces_a_single_node_mesh(self):
        for count in (1, 3):
            with Mesh(count) as mesh:
                for node in mesh.nodes:
                    node.leave()
                node.start()
                await_true(lambda: node.output().count("listening on") == 2, "the announcement")
                self.assertEqual("a single-node mesh" in node.output(), count == 1)


if __name__ == "__main__":
    unittest.main(verbosity=2)
