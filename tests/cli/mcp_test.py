#!/usr/bin/env python3
"""starling mcp as its clients see it, over standard input and over HTTP, on a real mesh of one."""

import http.client
import json
import signal
import socket
import subprocess
import time
import unittest

from place import PATIENCE, PROGRAM, Restartable, await_true

MODERN = "2026-07-28"
META = {"io.modelcontextprotocol/protocolVersion": MODERN,
        "io.modelcontextprotocol/clientCapabilities": {},
        "io.modelcontextprotocol/clientInfo": {"name": "editor", "version": "1"}}
HELLO = {"protocolVersion": "2025-06-18", "capabilities": {},
         "clientInfo": {"name": "editor", "version": "1"}}


def message(number, method, params=None):
    return {"jsonrpc": "2.0", "id": number, "method": method, "params": params or {}}


def told(result):
    """What a model reads, as JSON, and whether it is an error."""
    return json.loads(result["content"][0]["text"]), result["isError"]


class Stdio:
    """A client that starts the server itself."""

    def __init__(self, place, *words):
        self.process = subprocess.Popen(place.words("mcp", *words), env=place.env, text=True,
                                        stdin=subprocess.PIPE, stdout=subprocess.PIPE)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.stdin.close()
        rest = self.process.stdout.read()
        assert (self.process.wait(PATIENCE), rest) == (0, ""), rest
        self.process.stdout.close()

    def say(self, text):
        self.process.stdin.write(text + "\n")
        self.process.stdin.flush()

    def hear(self):
        return json.loads(self.process.stdout.readline())

    def ask(self, method, params=None, number=1):
        self.say(json.dumps(message(number, method, params)))
        answer = self.hear()
        assert (answer["jsonrpc"], answer["id"]) == ("2.0", number), answer
        return answer["result"] if "result" in answer else answer["error"]

    def use(self, tool, **arguments):
        return told(self.ask("tools/call", {"name": tool, "arguments": arguments}))


class Web:
    """A client of Streamable HTTP."""

    def __init__(self, place, *words, host="127.0.0.1", env=None):
        self.process = subprocess.Popen(
            place.words("mcp", "--http", host + ":0", *words), text=True, stdout=subprocess.PIPE,
            env=env or {**place.env, "XDG_STATE_HOME": place.path})
        line = self.process.stdout.readline()  # tools for models at http://127.0.0.1:PORT/mcp
        self.port = int(line.split(":")[-1].split("/")[0])

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.send_signal(signal.SIGTERM)
        assert self.process.wait(PATIENCE) == 0
        self.process.stdout.close()

    def ask(self, body, method="POST", path="/mcp", **headers):
        """Status, headers and document."""
        connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=PATIENCE)
        given = {"Content-Type": "application/json",
                 "Accept": "application/json, text/event-stream",
                 **{name.replace("_", "-"): value for name, value in headers.items()}}
        text = body if isinstance(body, str) else json.dumps(body)
        connection.request(method, path, text, given)
        answer = connection.getresponse()
        content = answer.read()
        connection.close()
        return answer.status, answer.headers, json.loads(content) if content else None


class Mcp(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.place = Restartable().__enter__()

    @classmethod
    def tearDownClass(cls):
        cls.place.__exit__()

    # ---- standard input

    def test_a_client_shakes_hands_lists_and_calls(self):
        with Stdio(self.place, "--as", "sales") as client:
            hello = client.ask("initialize", HELLO)
            self.assertEqual(hello["protocolVersion"], "2025-06-18")
            self.assertIn("tools", hello["capabilities"])
            client.say('{"jsonrpc":"2.0","method":"notifications/initialized"}')
            tools = client.ask("tools/list")["tools"]
            self.assertIn("state_get", [tool["name"] for tool in tools])
            self.assertEqual(client.ask("ping"), {})
            client.use("state_set", key="m/a", value={"n": [1, 2.5, None]}, reason="try")
            got, is_error = client.use("state_get", key="m/a")
            self.assertEqual((got["value"], got["agent"], got["reason"], is_error),
                             ({"n": [1, 2.5, None]}, "sales", "try", False))

    def test_a_client_without_a_handshake_is_served_too(self):
        with Stdio(self.place) as client:
            found = client.ask("server/discover", {"_meta": META})
            self.assertIn(MODERN, found["supportedVersions"])
            asked = {"name": "state_set", "arguments": {"key": "m/b", "value": 1}, "_meta": META}
            result = client.ask("tools/call", asked)
            self.assertEqual((result["resultType"], result["isError"]), ("complete", False))
            self.assertEqual(client.use("state_get", key="m/b")[0]["agent"], "editor")

    def test_a_model_is_listed_as_an_agent_while_its_server_runs(self):
        def names():
            return [agent["agent"] for agent in self.place.json("agents")["items"]]

        with Stdio(self.place, "--as", "thinker") as client:
            client.ask("initialize", HELLO)
            await_true(lambda: "thinker" in names(), "the model to be listed")
            wait = {"name": "task_take", "arguments": {"skill": "think", "wait_seconds": 50}}
            client.say(json.dumps(message("slow", "tools/call", wait)))
            await_true(lambda: ["thinker", ["think"]] in
                       [[each["agent"], each["skills"]]
                        for each in self.place.json("agents")["items"]], "its skill")
            self.assertEqual(names().count("thinker"), 1)
        await_true(lambda: "thinker" not in names(), "the model to be gone")

    def test_broken_input_ends_nothing(self):
        with Stdio(self.place) as client:
            client.say("{")
            self.assertEqual(client.hear()["error"]["code"], -32700)
            client.say("")
            client.say(" " * (2 << 20))
            self.assertEqual(client.hear()["error"]["code"], -32600)
            client.say('{"jsonrpc":"2.0","id":"\\u0000","method":"no\\u001b"}')
            self.assertEqual(client.hear()["error"]["code"], -32601)
            error, is_error = client.use("state_get")
            self.assertTrue(is_error and "key is missing" in error["message"], error)

    def test_a_call_that_waits_holds_up_nothing_and_can_be_cancelled(self):
        with Stdio(self.place) as client:
            wait = {"name": "task_take", "arguments": {"skill": "idle", "wait_seconds": 50}}
            client.say(json.dumps(message("slow", "tools/call", wait)))
            self.assertEqual(client.ask("ping"), {})
            client.say('{"jsonrpc":"2.0","method":"notifications/cancelled",'
                       '"params":{"requestId":"slow"}}')
            self.assertEqual(client.ask("ping"), {})

    def test_answers_come_after_the_end_of_the_input(self):
        given = json.dumps(message(1, "tools/call", {"name": "mesh_status"}))
        done = self.place.run("mcp", given=given)  # no newline at the end
        self.assertEqual((done.returncode, done.stderr), (0, ""))
        self.assertEqual(told(json.loads(done.stdout)["result"])[0]["alive"], 1)

    def test_it_goes_on_when_the_node_restarts(self):
        with Stdio(self.place, "--timeout", "30s") as client:
            client.use("state_set", key="m/kept", value=1)
            self.place.kill()
            self.place.start()
            got, is_error = client.use("state_get", key="m/kept")
            self.assertEqual((got.get("value"), is_error), (1, False), got)

    def check_that_locks_outlast_restarts(self, use, name):
        def stop():
            self.place.node.terminate()
            self.place.node.wait(PATIENCE)

        def restart_with_locks(end_node, waits):
            act = use("act_begin", key=f"strict/{name}", action="write")[0]["handle"]
            claim = use("claim_acquire", patterns=[f"{name}/a", f"{name}/b"])[0]["handle"]
            lease = self.place.json("lease", "show", f"claim/{claim}")
            end_node()
            self.place.start()
            if waits:  # the server resumes its locks although its model is silent
                await_true(lambda: "locker" in str(self.place.json("agents")), "the session")
                time.sleep(6)  # longer than a lock lasts without a renewal
            now = self.place.json("lease", "show", f"claim/{claim}")
            ended = use("act_end", handle=act, set={"sent": True})
            released = use("claim_release", handle=claim)
            if "lease_lost" in (ended[0].get("error"), released[0].get("error")):
                return False  # on a slow machine, the locks expire during the restart
            self.assertEqual((ended[1], released), (False, ({"released": True}, False)), ended)
            self.assertEqual((now["held"], now["fence"]), (True, lease["fence"]))
            self.assertEqual(use("claim_list")[0]["items"], [])
            return True

        self.place.json("apply", given='{"records": {"strict/": {"strict": true}}}')
        for end_node, waits in (self.place.kill, name == "stdio"), (stop, False):
            self.assertTrue(any(restart_with_locks(end_node, waits) for _ in range(5)))

    def test_locks_outlast_restarts_of_the_node(self):
        with Stdio(self.place, "--as", "locker", "--timeout", "30s") as client:
            self.check_that_locks_outlast_restarts(client.use, "stdio")

    def test_locks_over_http_outlast_restarts_of_the_node(self):
        with Web(self.place, "--as", "locker", "--timeout", "30s") as client:
            session = client.ask(message(1, "initialize", HELLO))[1]["Mcp-Session-Id"]

            def use(tool, **arguments):
                call = message(2, "tools/call", {"name": tool, "arguments": arguments})
                return told(client.ask(call, Mcp_Session_Id=session)[2]["result"])

            self.check_that_locks_outlast_restarts(use, "web")

    def test_without_a_node_it_says_how_to_start_one(self):
        given = json.dumps(message(1, "tools/call", {"name": "mesh_status"}))
        done = subprocess.run([PROGRAM, "mcp", "--node", "unix:/nowhere/s", "--timeout", "100ms"],
                              input=given, capture_output=True, text=True, timeout=PATIENCE,
                              check=True, env=self.place.env)
        error, is_error = told(json.loads(done.stdout)["result"])
        self.assertTrue(is_error and "starling dev" in error["next"], error)

    # ---- HTTP

    def test_a_session_over_http(self):
        with Web(self.place, "--as", "web") as client:
            status, headers, hello = client.ask(message(1, "initialize", HELLO))
            self.assertEqual((status, hello["result"]["protocolVersion"]), (200, "2025-06-18"))
            session = {"Mcp_Session_Id": headers["Mcp-Session-Id"],
                       "MCP_Protocol_Version": "2025-06-18"}
            ready = {"jsonrpc": "2.0", "method": "notifications/initialized"}
            self.assertEqual(client.ask(ready, **session)[0], 202)
            call = message(2, "tools/call", {"name": "state_list", "arguments": {}})
            status, headers, answer = client.ask(call, **session)
            self.assertEqual((status, headers["Content-Type"]), (200, "application/json"))
            self.assertFalse(answer["result"]["isError"])
            self.assertEqual(client.ask(call)[0], 400)  # no session
            self.assertEqual(client.ask(call, **{**session, "MCP_Protocol_Version": "1"})[0], 400)
            self.assertEqual(client.ask("", "DELETE", **session)[0], 204)
            self.assertEqual(client.ask(call, **session)[0], 404)

    def test_requests_that_say_their_version_need_no_session(self):
        with Web(self.place) as client:
            asked = {"name": "mesh_status", "arguments": {}, "_meta": META}
            call = message(1, "tools/call", asked)
            headers = {"MCP_Protocol_Version": MODERN, "Mcp_Method": "tools/call",
                       "Mcp_Name": "mesh_status"}
            status, _, answer = client.ask(call, **headers)
            self.assertEqual((status, answer["result"]["isError"]), (200, False))
            self.assertEqual(client.ask(call, **{**headers, "Mcp_Name": "=?base64?bWVzaF9zdGF0dXM"
                                                                        "=?="})[0], 200)
            for name, value in (("Mcp_Name", "state_get"), ("Mcp_Method", "tools/list"),
                                ("MCP_Protocol_Version", "2025-11-25")):
                status, _, answer = client.ask(call, **{**headers, name: value})
                self.assertEqual((status, answer["error"]["code"]), (400, -32020), name)
            unknown = message(1, "resources/list", {"_meta": META})
            status, _, answer = client.ask(unknown, MCP_Protocol_Version=MODERN,
                                           Mcp_Method="resources/list")
            self.assertEqual((status, answer["error"]["code"]), (404, -32601))

    def test_pages_from_elsewhere_and_foreign_names_are_refused(self):
        hello = message(1, "initialize", HELLO)
        with Web(self.place) as client:
            for name, value in (("Host", "evil.example.com"), ("Origin", "http://evil.example"),
                                ("Origin", "null"), ("Host", "127.0.0.1.evil.example"),
                                ("Origin", "http://localhost.evil.example:80")):
                self.assertEqual(client.ask(hello, **{name: value})[0], 403, value)
            for name, value in (("Host", f"localhost:{client.port}"), ("Host", "[::1]:7900"),
                                ("Origin", "http://localhost:6274")):
                self.assertEqual(client.ask(hello, **{name: value})[0], 200, value)

    def test_what_http_does_not_take(self):
        with Web(self.place) as client:
            status, headers, _ = client.ask("", "GET")
            self.assertEqual((status, headers["Allow"]), (405, "POST, DELETE"))
            self.assertEqual(client.ask("{}", path="/")[0], 404)
            self.assertEqual(client.ask("{")[0], 400)
            self.assertEqual(client.ask("{}", Content_Type="text/plain")[0], 415)
            self.assertEqual(client.ask("{}", Accept="text/html")[0], 406)

    def test_a_client_that_leaves_gives_its_task_back(self):
        with Web(self.place) as client:
            self.assertEqual(client.ask(message(1, "initialize", HELLO))[0], 200)
            asked = {"name": "task_take", "_meta": META,
                     "arguments": {"skill": "left", "wait_seconds": 50}}
            body = json.dumps(message(1, "tools/call", asked))
            with socket.create_connection(("127.0.0.1", client.port)) as gone:
                gone.sendall((
                    "POST /mcp HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\n"
                    f"MCP-Protocol-Version: {MODERN}\r\nMcp-Method: tools/call\r\n"
                    f"Mcp-Name: task_take\r\nContent-Length: {len(body)}\r\n\r\n{body}").encode())
                self.place.json("status")
            with Stdio(self.place) as worker:
                offer = self.place.json("task", "offer", "left", "1")
                task, _ = worker.use("task_take", skill="left", wait_seconds=30)
                self.assertEqual(task["data"], 1)
                worker.use("task_finish", handle=task["handle"], result=2)
                self.assertEqual(self.place.json("task", "show", offer["id"])["result"], 2)

    def test_only_this_machine_can_reach_it(self):
        for address in ("0.0.0.0:7900", "10.0.0.1:7900", "example.com:7900", "[::]:7900"):
            error = self.place.refused(2, "address_not_local", "mcp", "--http", address)
            self.assertIn(address, error["message"])
        self.place.refused(2, "bad_address", "mcp", "--http", "7900")


if __name__ == "__main__":
    unittest.main()
