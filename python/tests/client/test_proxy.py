"""Clients behind a reverse proxy. The tests with nginx are skipped if it is not installed."""

import asyncio
import http.client
import json
import os
import shutil
from contextlib import aclosing, closing
from pathlib import Path
from typing import TypedDict
from unittest.mock import Mock

import pytest
from lone_node import LoneNode
from mesh import await_true

import starling
from starling.transport.proxies import Chunks
from starling.transport.wire import Connection

UNPACKED = Path(__file__).parents[3] / "build/nginx/usr/sbin"  # by scripts/python
NGINX = shutil.which("nginx", path=f"{UNPACKED}:{os.environ['PATH']}:/usr/sbin")


@pytest.fixture
def node(tmp_path):
    with LoneNode(tmp_path) as made:
        made.process = made.start()
        yield made


@pytest.fixture(params=["api", "tcp"])
def url(node, request, monkeypatch):
    """nginx has its defaults, except that it closes a connection after 2 requests, not 1,000."""
    if not NGINX:
        pytest.skip("nginx is not installed")
    node.certify()
    monkeypatch.setenv("SSL_CERT_FILE", str(node.folder / "ca.pem"))
    upstream = f"https://{node.api}/" if request.param == "api" else f"http://{node.tcp}/"
    kinds = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"]
    folders = "".join(f"{each}_temp_path {each};" for each in kinds)
    settings = f"""daemon off; master_process off; pid pid; events {{}} http {{
        access_log access; keepalive_requests 2; ssl_protocols TLSv1.3; {folders}
        ssl_certificate cert.pem; ssl_certificate_key key.pem;
        server {{ listen {node.proxy} ssl; location /mesh/a/ {{ proxy_pass {upstream}; }} }} }}"""
    node.write("nginx.conf", settings)
    node.spawn("-p", node.folder, "-e", "stderr", "-c", "nginx.conf", program=NGINX)
    await_true((node.folder / "pid").exists)
    return f"starling://{node.token()['token']}@{node.proxy}/mesh/a/"


def test_chunks_are_decoded_wherever_they_are_split():
    data = b"3\r\na\n\n\r\nA;x=y\r\n0\r\n3456789\r\n0\r\n\r\n"
    for size in range(1, len(data)):
        chunks = Chunks()
        parts = [chunks.decode(data[at : at + size]) for at in range(0, len(data), size)]
        assert b"".join(parts) == b"a\n\n0\r\n3456789"


@pytest.mark.parametrize(
    "rest",
    [
        b"Content-Length: 5\r\n\r\nhello",
        b"Transfer-Encoding: chunked\r\n\r\n2\r\nhe\r\n3\r\nllo\r\n0\r\nAge: 1\r\n\r\n",
        b"Connection: close\r\n\r\nhello",
    ],
)
async def test_a_response_is_read_in_each_framing_wherever_it_is_split(rest):
    data = b"HTTP/1.1 200 OK\r\n" + rest
    for size in range(1, len(data) + 1):
        connection = Connection(asyncio.get_running_loop(), lambda _: None)
        connection.connection_made(Mock())
        reply = connection.ask(b"GET")
        for at in range(0, len(data), size):
            assert not reply.done()
            connection.data_received(data[at : at + size])
        if b"close" in rest:
            connection.eof_received()
        assert reply.result() == (200, b"hello")


async def test_a_waiter_that_gives_up_leaves_no_stream_open(node, url):
    async with starling.connect(url=url) as far, starling.connect(node=node.socket) as near:
        async with near.lease("printer"):
            with pytest.raises(TimeoutError):
                async with asyncio.timeout(1), far.lease("printer", term=600, timeout=60):
                    pass
            while "/v1/holds" not in (node.folder / "access").read_text():  # nginx has ended it
                await asyncio.sleep(0.05)
                assert not far._node.spare_streams._expiries
            await far.status()
        async with near.lease("printer", timeout=10):
            pass


def test_a_stream_is_unbuffered_and_its_session_keeps_a_lock_on_the_tcp_port(node):
    headers = {
        "Authorization": f"Bearer {node.token()['token']}",
        "Starling-Session": "0123456789abcdef;term=120000",
    }
    with closing(http.client.HTTPConnection(node.tcp, timeout=60)) as connection:
        connection.request("GET", "/v1/holds/l?term_ms=60000", headers=headers)
        with connection.getresponse() as response:
            assert response.headers["X-Accel-Buffering"] == "no"
            assert response.readline() == b"event: held\n"
    with starling.connect_sync(node=node.socket) as mesh, mesh.lease("later"):
        assert mesh.lease_info("l").held


def test_names_and_locks_pass_a_path_prefix(node, url):
    keys = ["k/a/b", "k/a/../b", "k/a%2Fb", "k/ü ?#+"]
    with starling.connect_sync(url=url) as mesh:
        with pytest.raises(starling.KeyInvalid):  # nginx would merge the slashes
            mesh.set("k/a//b", 1)
        for key in keys:
            mesh.set(key, key)
        assert {each.key for each in mesh.ls("k/")} == set(keys)
        for key in (".", ".."):
            mesh.set(key, key)
        for key in (*keys, ".", ".."):
            found = json.loads(node.must("get", key, "--json", "--url", url))
            assert found["items"][0]["value"] == key
        node.must("lease", "run", "a/b", "--term=60s", "--url", url, "--", "true")
        for _ in range(2):
            with mesh.lease("a/b", term=60, timeout=10):
                pass


def test_a_body_above_the_limit_of_the_proxy_is_not_blamed_on_the_node(node, url):
    value = "x" * 1_100_000
    with starling.connect_sync(url=url) as mesh:
        with pytest.raises(starling.BodyTooLarge, match="a proxy"):
            mesh.set("large", value)
    node.write("value", value)
    words = ["-c", '"$@" < value', "sh", node.program, "set", "large", "-", "--url", url]
    assert "a proxy refused" in node.run(*words, program="sh").stderr


@pytest.mark.parametrize(("fields", "is_published"), [(150, True), (20_000, False)])
def test_a_worker_with_a_large_schema_passes_the_proxy(node, url, fields, is_published):
    def fill(form):
        return "filled"

    names = [f"field_of_the_form_{number}" for number in range(fields)]
    fill.__annotations__["form"] = TypedDict("Form", dict.fromkeys(names, int | None), total=False)
    with starling.connect_sync(url=url) as mesh:
        mesh.skill("fill", description="é" * 500)(fill)
        assert mesh.offer("fill", {}, within=60) == "filled"
        tools = mesh.request("GET", "/v1/tools?skills=fill")
        assert (names[0] in json.dumps(tools)) == is_published


@pytest.fixture
def worker(node, url):
    return node.spawn("run", "--url", url, "--skill=echo", "--", "cat")


@pytest.mark.usefixtures("worker")
async def test_streams_outlast_the_connections_of_their_heartbeats(node, url):
    access = node.folder / "access"  # nginx logs a stream when it ends
    async with starling.connect(url=url) as mesh, aclosing(mesh.watch("k")) as changes:
        await mesh.set("k", await mesh.offer("echo", "x" * 30_000))
        assert (await anext(changes)).value == "x" * 30_000
        while access.read_text().count("/v1/endpoints") < 6:
            await asyncio.sleep(0.05)
        assert "/v1/watch" not in access.read_text()
        assert "/v1/serve" not in access.read_text()
        assert access.read_text().count("/v1/endpoints?max=0") >= 4


@pytest.mark.usefixtures("worker")
def test_workers_wait_while_the_proxy_has_no_node(node, url):
    with starling.connect_sync(url=url, timeout=60) as mesh:
        mesh.skill("double")(lambda number: 2 * number)
        assert mesh.offer("echo", 2, within=60) == mesh.offer("double", 1, within=60)
        node.process.kill()
        await_true(lambda: (node.folder / "access").read_text().count('" 502 ') > 12)
        node.start()
        assert mesh.offer("echo", 4, within=60) == mesh.offer("double", 2, within=60)
