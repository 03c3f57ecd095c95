"""Files that other tools replace while a node or a client runs."""

import asyncio
import http.client
from contextlib import aclosing, closing

import pytest
from lone_node import LoneNode
from mesh import await_true

import starling


@pytest.fixture
def node(tmp_path):
    with LoneNode(tmp_path) as made:
        yield made


def test_the_log_continues_in_a_new_file_after_a_rename(node):
    process = node.start("--log-file=log", "--log=debug")
    log = node.folder / "log"
    log.rename(node.folder / "log.1")
    await_true(log.exists)
    process.terminate()
    process.wait()
    assert log.read_text()
    assert log.stat().st_mode & 0o077 == 0


@pytest.fixture
def old(node):
    """The token whose connection string is in the file `url`."""
    node.start()
    token = node.token()
    node.write("url", token["url"])
    return token


def rotate(node, old):
    new = node.token()
    node.write("url", new["url"])
    node.ask("token", "revoke", old["id"])
    return new


def test_commands_continue_with_a_renewed_token_but_locks_end(node, old):
    script = 'while read -r _; do echo "$STARLING_NODE" >> seen; echo 1; done'
    seen = node.folder / "seen"
    seen.touch()
    node.spawn("run", "--url=url", "--on=tick", "--group=g", "--keep", "--", "sh", "-c", script)
    worker = node.spawn("run", "--url=url", "--skill=echo", "--", "cat")
    holder = node.spawn("lease", "run", "l", "--url=url", "--", "sh", "-c", "echo; exec sleep 60")
    holder.stdout.readline()
    await_true(lambda: node.ask("group", "ls")["items"])
    with starling.connect_sync(node=node.socket) as mesh:

        def check_work_with(token):
            assert mesh.offer("echo", 1, within=30) == 1
            mesh.publish("tick", 1)
            await_true(lambda: token["token"] in seen.read_text())

        check_work_with(old)
        new = rotate(node, old)
        assert holder.wait(60) == 8
        check_work_with(new)
    node.ask("token", "revoke", new["id"])
    assert worker.wait(60) == 8


async def test_python_continues_with_a_renewed_token_but_locks_end(node, old):
    async with (
        starling.connect(url=str(node.folder / "url"), timeout=30) as mesh,
        aclosing(mesh.watch("k")) as changes,
    ):
        mesh.skill("double")(lambda number: 2 * number)
        await mesh.ready()
        for number, ignored in enumerate(["starling://half", "starling://other@127.0.0.1:1"]):
            node.write("url", ignored)
            await mesh.set("k", number)
            assert (await anext(changes)).value == number
        with pytest.raises(starling.LeaseLost, match="revoked"):
            async with mesh.lease("l"):
                rotate(node, old)
                await asyncio.Event().wait()
        await mesh.set("k", await mesh.offer("double", 2))
        while (await anext(changes)).value != 4:
            pass


def test_the_tcp_port_accepts_only_the_current_private_token_file(node):
    def status_with(token):
        with closing(http.client.HTTPConnection(node.tcp)) as connection:
            connection.request("GET", "/v1/status", headers={"Authorization": f"Bearer {token}"})
            return connection.getresponse().status

    node.start()
    file = node.folder / "n/http.token"
    first, second = file.read_text().strip(), "x" * 32
    assert status_with(first) == 200
    node.write("n/http.token", second)
    assert (status_with(second), status_with(first)) == (200, 401)
    file.chmod(0o644)
    await_true(lambda: status_with(second) == 401)
    assert status_with("") == 401
