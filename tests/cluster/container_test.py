"""The program as process 1, on a volume with fsGroup, and with a log that nobody reads."""

import contextlib
import os
import pathlib
import signal
import subprocess
import sys
import unittest

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "../support"))
from bare_nodes import PROGRAM, BareNodes
from mesh import PATIENCE, await_true, run

AS_INIT = ["unshare", "--map-root-user", "--pid", "--fork", "--kill-child"]
INTERRUPTED = 130  # the exit status of a worker after a signal
LOOPBACK = ["--bind", "127.0.0.1:0"]


def children_of(pid: int) -> list[int]:
    listed = pathlib.Path(f"/proc/{pid}/task/{pid}/children").read_text()
    return [int(child) for child in listed.split()]


def blocks_sigterm(pid: int) -> bool:
    status = pathlib.Path(f"/proc/{pid}/status").read_text()
    return bool(int(status.split("SigBlk:")[1].split()[0], 16) >> (signal.SIGTERM - 1) & 1)


class ProcessOne(BareNodes):
    def setUp(self) -> None:
        super().setUp()
        if run([*AS_INIT, "true"])[0] != 0:
            self.skipTest("PID namespaces are not permitted")
        self.node("ann", *LOOPBACK)
        self.await_ready("ann")
        self.socket = f"--node=unix:{next(self.root.glob('starling/*.sock'))}"

    def test_orphans_are_reaped_and_sigterm_stops_a_worker(self) -> None:
        job = ["sh", "-c", "(true &); cat"]
        box = self.spawn(*AS_INIT, PROGRAM, "run", self.socket, "--skill", "copy", "--", *job)
        for number in range(3):
            self.await_success("task", "offer", "copy", str(number), "--wait")
        (init,) = children_of(box.pid)
        await_true(lambda: len(children_of(init)) == 1, "the orphans to be reaped")
        os.kill(init, signal.SIGTERM)
        self.assertEqual(box.wait(PATIENCE), INTERRUPTED)

    def test_sigterm_ends_a_command_without_a_handler(self) -> None:
        self.await_success("set", "key", "1")
        output = self.root / "output"
        with output.open("wb") as file:
            box = self.spawn(*AS_INIT, PROGRAM, "watch", self.socket, "key", stdout=file)
        await_true(lambda: self.command("set", "key", "2") and output.read_text(), "the watch")
        os.kill(children_of(box.pid)[0], signal.SIGTERM)
        self.assertEqual(box.wait(PATIENCE), 128 + signal.SIGTERM)

    def test_the_exit_status_is_passed_on(self) -> None:
        words = ["get", self.socket, "--no-such-option"]
        status = self.command(*words).returncode
        self.assertGreater(status, 1)
        self.assertEqual(self.spawn(*AS_INIT, PROGRAM, *words).wait(PATIENCE), status)


class VolumeGroup(BareNodes):
    def restart_after(self, directory_bits: int) -> "subprocess.Popen[bytes]":
        words = [*LOOPBACK, "--tcp", "127.0.0.1:0", "--api", "127.0.0.1:0"]
        first = self.node("ann", *words)
        self.await_success("set", "key", "1")
        first.terminate()
        first.wait(PATIENCE)
        for path in [self.root / "ann", *(self.root / "ann").iterdir()]:
            path.chmod(path.stat().st_mode | (directory_bits if path.is_dir() else 0o660))
        return self.node("ann", *words)

    def test_a_node_restarts_on_a_volume_that_the_kubelet_has_opened(self) -> None:
        self.restart_after(0o2770)
        self.await_ready("ann")
        self.assertEqual(self.command("get", "key").stdout, "1\n")
        for name in (".", "node.key", "curve.key", "api.key", "http.token"):
            self.assertEqual((self.root / "ann" / name).stat().st_mode & 0o077, 0, name)

    def test_other_open_directories_are_refused_with_the_setting_that_works(self) -> None:
        self.assertNotEqual(self.restart_after(0o2777).wait(PATIENCE), 0)
        self.assertIn("--dir ann/node", self.log("ann"))
        self.assertIn("fsGroupChangePolicy: OnRootMismatch", self.log("ann"))


class FullPipe(BareNodes):
    def full_pipe(self) -> int:
        reader, writer = os.pipe()
        self.addCleanup(os.close, reader)
        self.addCleanup(os.close, writer)
        os.set_blocking(writer, False)
        with contextlib.suppress(BlockingIOError):
            while True:
                os.write(writer, b"." * 4096)
        os.set_blocking(writer, True)
        return writer

    def test_a_node_ends_on_sigterm(self) -> None:
        words = [PROGRAM, "node", "--name", "ann", *LOOPBACK]
        node = self.spawn(*words, stdout=subprocess.DEVNULL, stderr=self.full_pipe())
        self.await_ready("ann")
        node.terminate()
        self.assertEqual(node.wait(PATIENCE), 0)

    def test_a_node_ends_if_standard_output_is_the_same_pipe(self) -> None:
        pipe = self.full_pipe()
        node = self.spawn(PROGRAM, "node", *LOOPBACK, stdout=pipe, stderr=pipe)
        await_true(lambda: list(self.root.glob("starling/*.sock")), "the socket")
        node.terminate()
        self.assertEqual(node.wait(PATIENCE), 0)

    def test_a_worker_ends_on_sigterm(self) -> None:
        self.node("ann", *LOOPBACK)
        self.await_ready("ann")
        worker = self.spawn(PROGRAM, "run", "--skill", "copy", "--", "cat", stderr=self.full_pipe())
        await_true(lambda: blocks_sigterm(worker.pid), "the worker")
        worker.terminate()
        self.assertEqual(worker.wait(PATIENCE), INTERRUPTED)


if __name__ == "__main__":
    unittest.main(verbosity=2)
