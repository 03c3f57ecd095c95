#!/usr/bin/env python3
"""Acts and claims through the command line, HTTP and MCP, on a real mesh of one."""

import json
import os
import signal
import subprocess
import time
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from mcp_test import HELLO, Stdio, Web, message, told
from place import PATIENCE, PROGRAM, Restartable, await_true, finish

WAITS = ("sh", "-c", "echo $STARLING_CLAIM; read -r line")


class Locks(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.place = Restartable()
        cls.addClassCleanup(cls.place.__exit__)
        cls.place.__enter__()
        cls.place.env.pop("CLAUDE_PROJECT_DIR", None)
        records = {"account/": {"strict": True},
                   "owned/": {"strict": True, "owners": {"ticket": "support"}}}
        cls.place.json("apply", given=json.dumps({"records": records}))
        cls.top = Path(cls.place.path, "project")
        (cls.top / ".git").mkdir(parents=True)
        (cls.top / "src/db").mkdir(parents=True)
        (cls.top / "src/db/a,b.sql").touch()
        (cls.top / "link").symlink_to("src/db")
        cls.other = cls.top / ".trees/fix"
        (cls.other / "src/db").mkdir(parents=True)
        (cls.other / ".git").write_text(f"gitdir: {cls.top}/.git/worktrees/fix\n")

    def start(self, *words, cwd=None):
        """A command that holds its lock until its input ends, and the id of its claim."""
        process = subprocess.Popen(self.place.words(*words, "--", *WAITS), env=self.place.env,
                                   cwd=cwd or self.top, text=True, stdin=subprocess.PIPE,
                                   stdout=subprocess.PIPE, stderr=subprocess.PIPE)
        self.addCleanup(process.kill)
        line = process.stdout.readline()
        self.assertTrue(line, line or process.stderr.read())
        return process, line.strip()

    def stop(self, process):
        process.stdin.write("\n")
        code, _, err = finish(process)
        self.assertEqual(code, 0, err)

    def command(self, *words, cwd=None, given=None, **variables):
        return subprocess.run(self.place.words(*words), env={**self.place.env, **variables},
                              cwd=cwd or self.top, input=given, text=True, capture_output=True,
                              timeout=PATIENCE, check=False)

    def is_denied(self, file, *words, claim=""):
        question = {"cwd": str(self.top), "tool_input": {"file_path": str(file)}}
        done = self.command("hook", "check", *words, given=json.dumps(question),
                            STARLING_CLAIM=claim)
        self.assertEqual(done.returncode, 0, done.stderr)
        return "deny" in done.stdout

    def entry(self, key):
        return self.place.json("get", key)["items"][0]

    def unfinished(self, key):
        with Stdio(self.place) as model:
            begun, _ = model.use("act_begin", key=key, action="look", wait_seconds=10)
            model.use("act_end", handle=begun["handle"])
        return [each["what"] for each in begun.get("unfinished", [])]

    # ---- claims

    def test_all_spellings_of_a_file_conflict(self):
        spellings = [("src/db/a,b.sql", self.top), ("db/a,b.sql", self.top / "src"),
                     ("link/a,b.sql", self.top), ("src/./db/", self.top), ("src/db", self.top),
                     ("../link", self.top / "src"), (".", self.top / "src/db"), (".", self.top),
                     (str(self.top / "src/db/a,b.sql"), "/"), ("db/", self.other / "src")]
        for pattern, folder in spellings:
            with self.subTest(pattern=pattern, folder=folder):
                holder, _ = self.start("claim", pattern, cwd=folder)
                rival = self.command("claim", "src/db/a,b.sql", "--", "true")
                self.assertEqual(rival.returncode, 5)
                self.assertTrue(self.is_denied(self.top / "link/a,b.sql"))
                self.assertTrue(self.is_denied(self.other / "src/db/a,b.sql"))
                self.stop(holder)
        self.assertFalse(self.is_denied(self.top / "src/db/a,b.sql"))

    def test_a_name_that_is_no_path_is_the_same_in_every_folder(self):
        holder, _ = self.start("claim", "port/8080", "new.py", cwd=self.top / "src")
        self.assertEqual(self.place.json("claim", "ls")["items"][0]["patterns"],
                         ["port/8080", "new.py", "src/new.py"])
        self.stop(holder)
        outside = self.command("claim", "../elsewhere.py", "--", "true")
        self.assertEqual(outside.returncode, 2)
        self.assertIn("inside the project", outside.stderr)

    def test_a_nested_claim_edits_its_own_files_at_any_depth(self):
        lead, lead_id = self.start("claim", "src/", "--as", "lead")
        middle, middle_id = self.start("claim", "src/db/", "--under", lead_id)
        leaf, leaf_id = self.start("claim", "src/db/x.sql", "--under", middle_id)
        for claim in (lead_id, middle_id, leaf_id):
            self.assertFalse(self.is_denied("src/db/x.sql", claim=claim))
        self.assertTrue(self.is_denied("src/db/y.sql", claim=leaf_id))
        self.assertTrue(self.is_denied("src/main.c"))
        self.assertFalse(self.is_denied("src/main.c", "--as", "lead"))
        for process in (leaf, middle, lead):
            self.stop(process)

    def test_claims_of_dead_clients_do_not_fill_the_record(self):
        for number in range(8):
            body = {"id": f"{number:032}", "patterns": [f"{number}/" + "x" * 20_000]}
            self.assertEqual(self.place.http("POST", "/v1/claims", body)[0], 200)  # without a lease

    def test_a_hook_that_cannot_check_allows_the_edit_with_a_warning(self):
        question = json.dumps({"cwd": str(self.top), "tool_input": {"file_path": "a.txt"}})
        for words, given in (["--node", f"unix:{self.top}/none"], question), ([], "{broken"):
            done = subprocess.run([PROGRAM, "hook", "check", *words], input=given, text=True,
                                  env=self.place.env, capture_output=True, check=True)
            self.assertEqual(list(json.loads(done.stdout)), ["systemMessage"])
            self.assertIn("without checking claims", done.stdout)
        self.assertEqual(self.command("hook", "check", given=question).stdout, "")

    def test_installing_the_hook_keeps_other_settings(self):
        file = self.top / ".claude/settings.json"
        file.parent.mkdir()
        theirs = {"matcher": "Bash", "hooks": [{"type": "command", "command": "audit"}]}
        file.write_text(json.dumps({"model": "m", "hooks": {"PreToolUse": [theirs], "Stop": []}}))
        install = [PROGRAM, "hook", "claude-code", "--install"]
        for _ in range(2):
            subprocess.run(install, cwd=self.top, capture_output=True, check=True)
        settings = json.loads(file.read_text())
        kept, added = settings["hooks"]["PreToolUse"]
        self.assertEqual((settings["model"], settings["hooks"]["Stop"], kept), ("m", [], theirs))
        self.assertTrue(added["hooks"][0]["command"].endswith("hook check"))
        file.write_text("{broken")
        refused = subprocess.run(install, cwd=self.top, capture_output=True, text=True, check=False)
        self.assertEqual((refused.returncode, file.read_text()), (2, "{broken"))
        self.assertIn("settings.json", refused.stderr)

    # ---- acts

    def test_an_act_and_a_claim_survive_a_restart_of_the_node(self):
        act, _ = self.start("act", "account/restart", "call", "--set", "called=true")
        claim, _ = self.start("claim", "kept")
        self.place.kill()
        self.place.start()
        time.sleep(6)  # the node keeps a lease for 5 s unless its client resumes it
        self.assertEqual(self.command("claim", "kept", "--", "true").returncode, 5)
        self.stop(act)
        self.stop(claim)
        self.assertEqual(self.entry("account/restart")["value"], {"called": True})

    def test_a_paused_command_keeps_its_lease(self):
        holder, _ = self.start("lease", "run", "paused", "--term", "2s")
        holder.send_signal(signal.SIGSTOP)
        time.sleep(2.5)
        holder.send_signal(signal.SIGCONT)
        time.sleep(0.5)
        self.stop(holder)

    def test_an_act_that_writes_nothing_keeps_the_version(self):
        version = self.place.json("set", "account/same", '{"n": 1}')["version"]
        act, _ = self.start("act", "account/same", "look")
        self.assertEqual(self.entry("account/same")["version"], version)
        self.stop(act)
        self.assertEqual(self.entry("account/same")["version"], version)
        self.place.json("set", "account/same", '{"n": 2}', "--if-version", version)
        self.place.refused(5, "conflict", "set", "account/same", "3", "--if-version", version)

    def test_a_key_with_only_an_unfinished_act_is_absent(self):
        act, _ = self.start("act", "account/empty", "dies")
        act.kill()
        finish(act)
        self.assertEqual(self.place.http("GET", "/v1/state/account/empty")[0], 404)
        self.assertEqual(self.place.json("ls", "account/empty")["items"], [])
        created = {"value": {"n": 1}, "if_version": ""}
        self.assertEqual(self.place.http("PUT", "/v1/state/account/empty", created)[0], 200)
        self.place.json("del", "account/empty")
        self.assertEqual(self.place.http("GET", "/v1/state/account/empty")[0], 404)
        self.assertEqual(self.unfinished("account/empty"), ["dies"])

    def test_an_act_that_a_signal_interrupts_is_unfinished(self):
        act, _ = self.start("act", "account/signal", "stopped")
        act.terminate()
        act.wait(PATIENCE)
        finish(act)
        self.assertEqual(self.unfinished("account/signal"), ["stopped"])
        for script, unfinished in (("kill -9 $$", ["ends"]), ("exit 3", ["ends"]), ("true", [])):
            self.command("act", "account/signal", "ends", "--", "sh", "-c", script)
            self.assertEqual(self.unfinished("account/signal"), unfinished)

    def test_a_killed_holder_leaves_no_grandchild(self):
        holder = self.place.begin("lease", "run", "orphans", "--", "sh", "-c",
                                  f"(sleep 1; echo started; sleep {2 * PATIENCE}); true")
        self.assertEqual(holder.stdout.readline(), "started\n")
        holder.kill()
        self.assertEqual(finish(holder)[1], "")  # a grandchild would keep the output open

    def test_a_refused_end_can_be_corrected(self):
        with Stdio(self.place, "--as", "sales") as model:
            handle = model.use("act_begin", key="owned/a", action="call")[0]["handle"]
            wrong = self.place.http("POST", "/v1/acts/owned/b/end", {"id": handle})[1]
            self.assertIn("no act with the id", json.dumps(wrong))
            refused, _ = model.use("act_end", handle=handle, set={"ticket": 1})
            self.assertEqual(refused["error"], "not_owner")
            self.assertTrue(model.use("act_end", handle=handle, set={"n": 1})[0]["ended"])
        self.assertEqual(self.entry("owned/a")["value"], {"n": 1})

    def test_an_end_is_idempotent_and_a_lost_act_writes_nothing(self):
        for key, is_lost in (("account/twice", False), ("account/lost", True)):
            self.place.json("set", key, "{}")
            act, _ = self.start("act", key, "call")
            end = {"id": self.place.http("GET", "/v1/state/" + key)[1]["items"][0]["acts"][0]["id"],
                   "changes": {"n": 1}}
            if is_lost:
                act.kill()
                await_true(lambda: not self.place.json("lease", "show", "act/account/lost")["held"],
                           "the lease is released")
            first, second = [self.place.http("POST", f"/v1/acts/{key}/end", end) for _ in range(2)]
            self.assertEqual(first, second)
            self.assertEqual(first[1].get("name"), "lease_lost" if is_lost else None)
            self.assertEqual(self.entry(key)["value"], {} if is_lost else {"n": 1})
            act.kill()
            finish(act)

    # ---- models

    def session(self, server):
        return server.ask(message(0, "initialize", HELLO))[1]["Mcp-Session-Id"]

    def use(self, server, session, tool, **arguments):
        asked = message(7, "tools/call", {"name": tool, "arguments": arguments})
        answer = server.ask(asked, Mcp_Session_Id=session)[2]
        return answer and told(answer["result"])[0]

    def test_the_locks_of_a_model_over_http_end_with_its_session(self):
        with Web(self.place) as server:
            session = self.session(server)
            begun = self.use(server, session, "act_begin", key="account/web", action="first")
            ended = self.use(server, session, "act_end", handle=begun["handle"], set={"n": 1})
            self.assertTrue(ended["ended"])
            self.use(server, session, "act_begin", key="account/web", action="second")
            self.use(server, session, "claim_acquire", patterns=[str(self.top / "src/web.c")])
            self.assertTrue(self.is_denied("src/web.c"))
            server.ask("", method="DELETE", Mcp_Session_Id=session)
            self.assertEqual(self.unfinished("account/web"), ["second"])
            await_true(lambda: not self.is_denied("src/web.c"), "the claim ends")

    def test_a_cancelled_wait_over_http_takes_no_lock_and_no_task(self):
        act, _ = self.start("act", "account/wait", "first")
        fence = self.place.json("lease", "acquire", "door", "--term", "1m")["fence"]
        cancel = {"jsonrpc": "2.0", "method": "notifications/cancelled", "params": {"requestId": 7}}
        with Web(self.place) as server, ThreadPoolExecutor() as pool:
            session = self.session(server)
            for tool, arguments in (("act_begin", {"key": "account/wait", "action": "cancelled"}),
                                    ("lease_acquire", {"name": "door"}),
                                    ("task_take", {"skill": "unwanted"})):
                waiting = pool.submit(self.use, server, session, tool, wait_seconds=50, **arguments)
                while not waiting.done():
                    time.sleep(0.3)
                    server.ask(cancel, Mcp_Session_Id=session)
                self.assertIsNone(waiting.result())
            self.stop(act)
            self.place.json("lease", "release", "door", str(fence))
            self.place.json("task", "offer", "unwanted", "1")
            self.assertEqual(self.unfinished("account/wait"), [])
            self.place.json("lease", "acquire", "door", "--wait", "10s")
            taken = self.use(server, session, "task_take", skill="unwanted")
            self.assertEqual((taken["data"], taken.get("attempt")), (1, None))

    def test_a_model_claims_files_from_the_folder_of_its_server(self):
        before = os.getcwd()
        os.chdir(self.top / "src")
        self.addCleanup(os.chdir, before)
        with Stdio(self.place, "--as", "ann") as ann, Stdio(self.place, "--as", "bob") as bob:
            held, _ = ann.use("claim_acquire", patterns=["db/"], reason="migration")
            refusal, _ = bob.use("claim_acquire", patterns=["src/db/x.sql"], folder=str(self.top))
            self.assertEqual((refusal["error"], refusal["now"]["agent"]), ("claimed", "ann"))
            own, _ = ann.use("claim_acquire", patterns=["db/x.sql"])
            self.assertIn("your own", json.dumps(own))
            self.assertNotIn("your own", json.dumps(refusal))
            self.assertEqual(bob.use("claim_list")[0]["items"][0]["reason"], "migration")
            self.assertEqual(ann.use("claim_release", handle=held["handle"])[0], {"released": True})
            self.assertEqual(bob.use("claim_list")[0]["items"], [])


if __name__ == "__main__":
    unittest.main()
