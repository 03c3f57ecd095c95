"""Clients on other machines: TLS, connection strings, and moving to another node."""

from __future__ import annotations

import asyncio
import json
import os
import signal
import socket
import ssl
import subprocess
import sys
from collections.abc import Iterator
from contextlib import ExitStack, aclosing, suppress
from pathlib import Path

import pytest
from mesh import await_true, free_ports

import starling
from starling.testing.private_mesh import _find_program
from starling.transport.connection_string import ConnectionString, host_and_port

SECRET = "st1_" + "s3cr3t" * 6


class Cluster:
    """Three voters, each with a TLS port."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.program = _find_program()
        self.variables = {k: v for k, v in os.environ.items() if not k.startswith("STARLING_")}
        self.variables |= {"XDG_RUNTIME_DIR": str(folder), "XDG_STATE_HOME": str(folder)}
        self.processes: dict[int, subprocess.Popen[bytes]] = {}
        self.addresses = [f"127.0.0.1:{port}" for port in free_ports(6)]

    def found(self) -> None:
        members = [
            self.must("id", "new", "--dir", f"n{n}", "--address", self.addresses[3 + n]).split()[-1]
            for n in range(3)
        ]
        mesh = self.must("mesh", "init", "--members", ",".join(members), "--root-key", "root")
        (self.folder / "mesh").write_text(mesh)
        for n in range(3):
            self.start(n)
        for n in range(3):
            self.await_peers(f"./{n}.sock")
        scopes = ["--agent", "pricing", "--allow", "read,write,work,events,metrics"]
        made = self.must("token", "create", *scopes, "--node", "./0.sock", "--json")
        self.url = ConnectionString.parse(json.loads(made)["url"])

    def await_peers(self, node: str) -> None:
        await_true(lambda: self.run("endpoints", "--node", node).stdout.count("alive") == 3)
        self.must("status", "--wait", "--timeout", "30s", "--node", node)

    def start(self, n: int) -> None:
        options = ["--mesh=mesh", f"--dir=n{n}", f"--http=./{n}.sock", "--log=error"]
        self.processes[n] = subprocess.Popen(
            [self.program, "node", *options, "--api", self.addresses[n]],
            cwd=self.folder,
            env=self.variables,
            stdout=subprocess.DEVNULL,
        )

    def kill(self, n: int) -> None:
        self.processes[n].kill()
        self.processes[n].wait()

    def text(self, *nodes: int, term: int = 10, pins: str = "", token: str = "") -> str:
        addresses = ",".join(self.addresses[n] for n in nodes)
        pins = pins or ",".join(self.url.pins)
        return f"starling://{token or self.url.token}@{addresses}?pin={pins}&term={term}"

    def token(self, agent: str, allow: str) -> tuple[str, str]:
        """The id of a new token, and a connection string for the first node."""
        words = ["token", "create", "--agent", agent, "--allow", allow, "--node", "./0.sock"]
        made = json.loads(self.must(*words, "--json"))
        return made["id"], self.text(0, token=made["token"])

    def revoke(self, id: str) -> None:
        self.must("token", "revoke", id, "--node", "./0.sock")

    def spawn(self, *words: str, url: str) -> subprocess.Popen[str]:
        return subprocess.Popen(
            [self.program, *words],
            cwd=self.folder,
            env=self.variables | {"STARLING_URL": url},
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
        )

    def run(self, *words: str, url: str = "") -> subprocess.CompletedProcess[str]:
        return subprocess.run(
            [self.program, *words],
            cwd=self.folder,
            env=self.variables | {"STARLING_URL": url},
            capture_output=True,
            text=True,
            timeout=60,
        )

    def must(self, *words: str, url: str = "") -> str:
        done = self.run(*words, url=url)
        assert done.returncode == 0, done.stderr
        return done.stdout

    def python(self, program: str, url: str) -> str:
        variables = self.variables | {"STARLING_URL": url}
        words = [sys.executable, "-c", program]
        return subprocess.check_output(words, env=variables, text=True, timeout=60)

    def https(self, n: int, path: str, headers: str = "") -> ssl.SSLSocket:
        """Sends a GET as a plain client does, which trusts the node's certificate file."""
        context = ssl.create_default_context(cafile=self.folder / f"n{n}/api.crt")
        plain = socket.create_connection(host_and_port(self.addresses[n]), timeout=60)
        secured = context.wrap_socket(plain, server_hostname="127.0.0.1")
        headers += f"Authorization: Bearer {self.url.token}\r\n"
        secured.sendall(f"GET {path} HTTP/1.1\r\nHost: x\r\n{headers}\r\n".encode())
        return secured


def read_all(connection: socket.socket) -> bytes:
    data = b""
    with suppress(ConnectionError):
        while more := connection.recv(65536):
            data += more
    return data


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    made = Cluster(tmp_path_factory.mktemp("tls"))
    try:
        made.found()
        yield made
    finally:
        for n in made.processes:
            made.kill(n)


@pytest.mark.parametrize(
    "text",
    [
        f"https://{SECRET}@127.0.0.1:1",
        f"starling://{SECRET}",
        f"starling://{SECRET}@127.0.0.1",
        f"starling://{SECRET}@127.0.0.1:1?pin=short",
        f"starling://{SECRET}@127.0.0.1:1?pin=",
        f"starling://{SECRET}@127.0.0.1:1?term=0",
        f"starling://{SECRET}@127.0.0.1:1?{SECRET}",
        SECRET,
    ],
)
def test_a_malformed_string_is_refused_without_showing_the_token(
    cluster: Cluster, text: str
) -> None:
    with pytest.raises(starling.Invalid, match="connection string") as refused:
        starling.connect(url=text)
    assert SECRET not in str(refused.value)
    assert refused.value.__context__ is None
    done = cluster.run("status", "--verbose", url=text)
    assert done.returncode == 2
    assert "connection string" in done.stderr
    assert SECRET not in done.stderr


def test_one_token_lists_every_node_and_names_the_agent(cluster: Cluster) -> None:
    assert set(cluster.url.addresses) == set(cluster.addresses[:3])
    assert len(set(cluster.url.pins)) == 3
    assert (cluster.folder / "n0/api.key").stat().st_mode & 0o077 == 0
    cluster.must("set", "greeting", "hello", url=cluster.text(0))
    with starling.connect_sync(url=cluster.text(0)) as mesh:
        assert mesh.agent == mesh.get("greeting").agent == "pricing"
        assert mesh.tools()
        assert cluster.url.token not in repr(mesh) + repr(cluster.url)
    with pytest.raises(starling.AgentMismatch):
        starling.connect_sync("sales", url=cluster.text(0))
    with pytest.raises(starling.TokenRefused):
        starling.connect_sync(url=cluster.text(0, token=SECRET))


def test_a_node_without_a_pinned_key_gets_no_request(cluster: Cluster) -> None:
    def refusals() -> list[str]:
        lines = cluster.must("metrics", "--node", "./0.sock").splitlines()
        return [each for each in lines if each.startswith("starling_token_refusals")]

    before = refusals()
    wrong = cluster.text(0, pins="A" * 43, token=SECRET)
    for text in (wrong, wrong.partition("?")[0]):  # no authority has signed the certificate either
        with pytest.raises(starling.ServerUntrusted):
            starling.connect_sync(url=text)
        assert "E240" in cluster.run("status", url=text).stderr
    assert before
    assert refusals() == before


def test_a_given_certificate_is_verified_by_its_authority(cluster: Cluster) -> None:
    files = ["--tls-cert", "n0/api.crt", "--tls-key", "n1/api.key"]
    mismatch = cluster.run("node", "--dir", "other", "--api", "127.0.0.1:0", *files)
    assert "belongs to another key" in mismatch.stderr
    assert "without --api" in cluster.run("node", "--dir", "other", *files).stderr
    cluster.variables["SSL_CERT_FILE"] = str(cluster.folder / "n0/api.crt")
    try:
        cluster.must("status", url=cluster.text(0).partition("?")[0])
    finally:
        del cluster.variables["SSL_CERT_FILE"]


def test_idle_handshakes_do_not_block_others_and_plain_http_is_answered(cluster: Cluster) -> None:
    address = host_and_port(cluster.addresses[0])
    with ExitStack() as stack:
        idle = [stack.enter_context(socket.create_connection(address, 60)) for _ in range(300)]
        idle[-1].sendall(b"\x16\x03\x01")
        with cluster.https(0, "/v1/status", "Connection: close\r\n") as secured:
            assert read_all(secured).startswith(b"HTTP/1.1 200")
        assert read_all(idle[0]) == b""
    with socket.create_connection(address, 60) as plain:
        plain.sendall(b"GET /healthz HTTP/1.1\r\nHost: x\r\n\r\n")
        assert b"tls_required" in read_all(plain)


def test_a_silent_session_ends_after_its_term(cluster: Cluster) -> None:
    header = "Starling-Session: 0123456789abcdef;term=1000\r\n"
    with cluster.https(0, "/v1/session", header) as secured:
        assert read_all(secured).startswith(b"HTTP/1.1 200")
    assert "starling_api_sessions_expired_total 0" not in cluster.must(
        "metrics", url=cluster.text(0)
    )


def test_a_lock_outlives_its_broken_connection_but_not_its_block(cluster: Cluster) -> None:
    with cluster.https(0, "/v1/holds/broken?term_ms=60000") as secured:
        data = b""
        while b"event: held" not in data:
            data += secured.recv(65536)
    cluster.must("lease", "run", "ended", "--term", "60s", "--", "true", url=cluster.text(0))
    with starling.connect_sync(url=cluster.text(0)) as mesh:
        with mesh.lease("ended", timeout=30):
            assert mesh.lease_info("broken").held


def read_until(connection: socket.socket, text: bytes) -> bytes:
    data = b""
    while text not in data:
        more = connection.recv(65536)
        assert more, data
        data += more
    return data


def test_a_chunked_stream_ends_at_a_goodbye_and_keeps_its_connection(cluster: Cluster) -> None:
    header = "Starling-Stream: chunked\r\n"
    with cluster.https(0, "/v1/holds/chunked?term_ms=60000", header) as secured:
        assert b"Transfer-Encoding: chunked" in read_until(secured, b"event: held")
        secured.sendall(b"\n")
        read_until(secured, b"0\r\n\r\n")
        secured.sendall(b"\n")  # as a goodbye that has crossed the end of its stream
        token = f"Authorization: Bearer {cluster.url.token}\r\n"
        path = "/v1/holds/chunked?wait_ms=30000"
        secured.sendall(f"GET {path} HTTP/1.1\r\nHost: x\r\n{token}\r\n".encode())
        assert b"Connection: close" in read_until(secured, b"event: held")


async def test_locks_that_follow_each_other_share_connections(
    cluster: Cluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    async with starling.connect(url=cluster.text(0), timeout=30) as mesh:
        dial, dialled = mesh._node._dial, []
        monkeypatch.setattr(mesh._node, "_dial", lambda each: dialled.append(each) or dial(each))
        for n in range(20):
            async with mesh.lease("reused", timeout=30), mesh.claim(f"reused/{n}"):
                assert (await mesh.lease_info("reused")).held
                with pytest.raises(starling.NotApplied):
                    await mesh.lease("reused").__aenter__()
            assert not (await mesh.lease_info("reused")).held
        assert len(dialled) <= 8


async def test_a_refused_lock_raises_although_its_connection_stays_open(cluster: Cluster) -> None:
    url = cluster.token("reader", "read")[1]
    async with asyncio.timeout(20), starling.connect(url=url, timeout=30) as mesh:
        with pytest.raises(starling.ScopeMissing):
            await mesh.lease("forbidden").__aenter__()


async def test_a_watch_outside_the_prefix_raises(cluster: Cluster) -> None:
    url = cluster.token("narrow", "write:price/")[1]
    async with asyncio.timeout(60), starling.connect(url=url) as mesh:
        with pytest.raises(starling.ScopeMissing, match="other/"):
            await anext(mesh.watch("other/"))


async def test_a_consumer_without_the_scope_leaves_its_events_to_others(cluster: Cluster) -> None:
    def store(event: starling.Event) -> None:
        event.set("stored", event.data)

    async with (
        asyncio.timeout(60),
        starling.connect(url=cluster.token("narrow", "events")[1]) as narrow,
        starling.connect(url=cluster.text(0)) as wide,
        aclosing(wide.watch("stored")) as changes,
    ):
        narrow.on("scoped", group="scoped")(store)
        await narrow.ready()
        await wide.publish("scoped", 7)
        with pytest.raises(starling.ScopeMissing, match="stored"):
            await narrow.run()
        assert not await wide.dead_events("scoped")
        wide.on("scoped", group="scoped")(store)
        assert (await anext(changes)).value == 7


async def test_a_revocation_stops_running_handlers(cluster: Cluster) -> None:
    id, url = cluster.token("revoked", "work")
    began, ended = asyncio.Event(), asyncio.Event()
    async with asyncio.timeout(60), starling.connect(url=url) as mesh:

        @mesh.skill("endless")
        async def endless(_: int) -> None:
            began.set()
            try:
                await asyncio.Event().wait()
            finally:
                ended.set()

        await mesh.ready()
        cluster.must("task", "offer", "endless", "1", url=url)
        await began.wait()
        cluster.revoke(id)
        await ended.wait()


def test_commands_name_a_revocation_as_their_cause(cluster: Cluster) -> None:
    id, url = cluster.token("revoked", "write,events")
    cluster.must("set", "watched", "1", url=url)
    commands = [
        ["lease", "run", "revoked", "--", "sh", "-c", "echo held; sleep 60"],
        ["watch", "watched"],
        ["run", "--on", "watched", "--group", "watched", "--", "true"],
    ]
    with ExitStack() as stack:
        running = [stack.enter_context(cluster.spawn(*words, url=url)) for words in commands]
        for each in running:
            stack.callback(each.kill)
        await_true(lambda: "watched" in cluster.must("group", "ls", url=url))
        cluster.must("event", "publish", "watched", "1", url=url)
        for each in running:
            assert each.stdout
            assert each.stdout.readline()
        cluster.revoke(id)
        for each in running:
            said = each.communicate(timeout=60)[0]
            assert (each.returncode, "E821" in said, "reconnecting" in said) == (8, True, False)


def test_the_scope_work_is_enough_for_mail_and_names_the_agent(cluster: Cluster) -> None:
    url = cluster.token("reader", "work")[1]
    id = cluster.must("send", "reader", "hello", url=url).strip()
    assert "1 unread" in cluster.must("wait", "--mail", "--for", "30s", url=url)
    assert id in cluster.must("mail", "ls", url=url)
    assert "hello" in cluster.must("mail", "read", id, url=url)
    refused = cluster.run("wait", "--event", "other", url=url).stderr
    assert "E822" in refused
    assert "--as" not in refused
    fields = {"arguments": {"key": "k", "value": 1, "reason": "test"}}
    with starling.connect_sync(url=url) as mesh:
        said = mesh.request("POST", "/v1/tools/state_set", fields)
    assert "changing 'k' needs the scope write" in json.dumps(said)


def test_an_installed_hook_keeps_its_url_and_warns_of_a_refusal(cluster: Cluster) -> None:
    id, url = cluster.token("editor", "work")
    assert cluster.run("hook", "claude-code", url=url).returncode == 2  # it would show the token
    (cluster.folder / "editor.url").write_text(url)
    settings = json.loads(cluster.must("hook", "claude-code", "--url", "editor.url"))
    hook = settings["hooks"]["PreToolUse"][0]["hooks"][0]["command"]

    def check() -> str:
        question = json.dumps({"cwd": "/", "tool_input": {"file_path": "edited.txt"}})
        return subprocess.check_output(hook, shell=True, input=question, env={}, text=True)

    with starling.connect_sync(url=cluster.text(0)) as mesh, mesh.claim("edited.txt"):
        assert "deny" in check()
    cluster.revoke(id)
    assert "revoked" in json.loads(check())["systemMessage"]


def test_a_paused_worker_says_that_its_result_came_too_late(cluster: Cluster) -> None:
    program = ["sh", "-c", "touch began; until [ -e go ]; do sleep 0.02; done; echo late"]
    url = cluster.text(0, term=1)
    with cluster.spawn("run", "--skill", "paused", "--", *program, url=url) as worker:
        try:
            cluster.must("task", "offer", "paused", "1", "--id", "paused", url=cluster.text(0))
            await_true((cluster.folder / "began").exists)
            worker.send_signal(signal.SIGSTOP)
            (cluster.folder / "go").touch()
            with starling.connect_sync(url=cluster.text(0), timeout=60) as mesh:
                mesh.skill("paused")(lambda _: "first")
                assert mesh.offer("paused", 1, id="paused") == "first"
            worker.send_signal(signal.SIGCONT)
            assert worker.stdout
            assert "too late" in next(line for line in worker.stdout if "  done" in line)
        finally:
            worker.kill()


def test_the_package_works_without_unix_calls(cluster: Cluster) -> None:
    program = """
import asyncio, os, signal, socket, sys, time
loop = asyncio.new_event_loop()
for module, names in {
    os: "fork register_at_fork geteuid getuid killpg", signal: "SIGHUP SIGKILL", socket: "AF_UNIX",
    time: "CLOCK_BOOTTIME CLOCK_MONOTONIC clock_gettime",
}.items():
    for name in names.split():
        delattr(module, name)
sys.modules.update(dict.fromkeys("fcntl grp pwd resource termios".split()))
import starling
async def main():
    async with starling.connect() as mesh, mesh.lease("portable") as lease:
        print(mesh.agent, lease.is_held, bool(mesh.tools()))
loop.run_until_complete(main())
"""
    assert cluster.python(program, cluster.text(0)) == "pricing True True\n"


def test_a_forked_child_has_its_own_session_at_the_same_node(cluster: Cluster) -> None:
    program = """
import os, starling
with starling.connect_sync() as mesh:
    node = mesh.status().id
    if os.fork() == 0:
        os._exit(mesh.status().id != node)
    print(os.wait()[1], mesh.status().id == node)
"""
    assert cluster.python(program, cluster.text(1, 0)) == "0 True\n"


async def test_a_client_leaves_a_node_that_is_silent(cluster: Cluster) -> None:
    async with starling.connect(url=cluster.text(1, 2, term=2), timeout=30) as mesh:
        first = (await mesh.status()).id
        paused = cluster.processes[cluster.addresses.index(mesh._node.address)]
        paused.send_signal(signal.SIGSTOP)
        try:
            os.waitpid(paused.pid, os.WUNTRACED)
            assert (await mesh.status()).id != first
        finally:
            paused.send_signal(signal.SIGCONT)


async def test_agents_go_on_when_their_node_is_killed(cluster: Cluster) -> None:
    """Their string lists only that node, so they must have learned of the others."""
    for n in range(3):  # an earlier test has paused one of them
        cluster.await_peers(f"./{n}.sock")
    text = cluster.text(0, pins=cluster.url.pins[0])
    worker = await asyncio.create_subprocess_exec(
        *(cluster.program, "run", "--url", text, "--skill", "echo", "--", "cat"),
        env=cluster.variables,
        stdout=subprocess.DEVNULL,
    )
    try:
        async with (
            starling.connect(url=text, timeout=30) as mesh,
            starling.connect(url=cluster.text(2), timeout=30) as other,
            aclosing(mesh.events("tick", since="start")) as ticks,
            aclosing(mesh.mail()) as mail,
        ):
            mesh.skill("double")(lambda number: 2 * number)
            await other.publish("tick", 1)
            assert (await anext(ticks)).data == 1
            await other.send("pricing", 1)
            await (await anext(mail)).done()
            assert await other.offer("double", 1) == await other.offer("echo", 2) == 2
            assert cluster.url.token not in Path(f"/proc/{worker.pid}/cmdline").read_text()
            async with mesh.lease("moved", term=10):
                cluster.kill(0)
                await other.publish("tick", 2)
                assert (await anext(ticks)).data == 2
            await other.send("pricing", 2)
            assert (await anext(mail)).data == 2
            assert await mesh.offer("double", 2) == await mesh.offer("echo", 4) == 4
            assert mesh._node.moves == 1
    finally:
        worker.kill()
        await worker.wait()
