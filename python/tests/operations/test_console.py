"""The console's page, login and tokens, at a node and through `starling console`. No browser."""

from __future__ import annotations

import http.client
import json
import socket
import subprocess
import tempfile
from collections.abc import Iterator
from contextlib import ExitStack, closing
from pathlib import Path
from urllib.parse import urlsplit

import pytest
from mesh import await_true
from token_mesh import PATIENCE, PROGRAM, Client, Json, TokenMesh

POLICY = (
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; "
    "base-uri 'none'; form-action 'none'; frame-ancestors 'none'; "
    "require-trusted-types-for 'script'"
)
ACTIONS = {
    "POST /v1/dead-letters/{task}/requeue",
    "POST /v1/dead-letters/{task}/requeue-graph",
    "POST /v1/groups/{group}/requeue",
    "POST /v1/groups/{group}/reset",
    "POST /v1/questions/{id}/answer",
    "POST /v1/reservations/{reservation}/settle",
    "POST /v1/resolutions/{key}",
    "POST /v1/skills/{skill}/accept",
    "PUT /v1/state/{key}",
    "POST /v1/tasks",
    "POST /v1/tasks/{task}/accept",
    "POST /v1/tasks/{task}/wake",
    "DELETE /v1/tasks/{task}",
}
NARROW = "scope_missing"


@pytest.fixture(scope="module")
def mesh() -> Iterator[TokenMesh]:
    with tempfile.TemporaryDirectory() as place, ExitStack() as stack:
        yield TokenMesh(Path(place), stack)


def open_console(mesh: TokenMesh, *options: str) -> str:
    words = [PROGRAM, "console", "--json", "-q", *options]
    environment = {"XDG_RUNTIME_DIR": str(mesh.place)}
    if "--url" not in options and "--node" not in options:
        environment["STARLING_NODE"] = "unix:" + mesh.started[0]["socket"]
    process = subprocess.Popen(words, stdout=subprocess.PIPE, env=environment)
    mesh.stack.enter_context(process)
    mesh.stack.callback(process.kill)
    assert process.stdout
    return str(json.loads(process.stdout.readline())["url"])


def node_link(mesh: TokenMesh, **fields: object) -> str:
    path = mesh.local()("POST /v1/console/codes", **fields)["path"]
    return str(mesh.local().url.rstrip("/") + path)


def log_in(link: str, stack: ExitStack) -> tuple[Client, Json]:
    login = Client(link, "", stack)("POST /v1/console/login", code=link.partition("#code=")[2])
    return Client(link, login["token"], stack), login


def get(client: Client, path: str, **headers: str) -> tuple[int, http.client.HTTPMessage]:
    if client.token:
        headers["Authorization"] = "Bearer " + client.token
    with closing(client.connect()) as connection:
        connection.request("GET", path, headers=headers)
        with connection.getresponse() as response:
            assert response.read()
            return response.status, response.headers


def url_for(mesh: TokenMesh, *options: str) -> str:
    return str(mesh.run(0, "token", "create", "--agent", "erin", *options)["url"])


@pytest.fixture(scope="module", params=["node", "gateway", "remote", "remote admin"])
def links(mesh: TokenMesh, request: pytest.FixtureRequest) -> tuple[str, str]:
    """A link for erin that allows actions, and a read-only one."""
    if request.param == "node":
        return node_link(mesh, agent="erin"), node_link(mesh, agent="erin", read_only=True)
    options = ["--as", "erin"]
    if request.param == "remote":
        options += ["--url", url_for(mesh, "--allow", "console")]
    if request.param == "remote admin":
        options += ["--url", url_for(mesh, "--allow", "admin", "--root-key", mesh.root_key)]
    return open_console(mesh, *options), open_console(mesh, *options, "--read-only")


@pytest.fixture(scope="module")
def viewers(mesh: TokenMesh, links: tuple[str, str]) -> tuple[Client, Client]:
    (acting, first), (reading, second) = (log_in(link, mesh.stack) for link in links)
    assert (first["agent"], first["read_only"], second["read_only"]) == ("erin", False, True)
    return acting, reading


def test_only_the_page_needs_no_token(mesh: TokenMesh, links: tuple[str, str]) -> None:
    nobody = Client(links[0], "", mesh.stack)
    for file in ("", "console.js", "console.css", "icon.svg"):
        status, headers = get(nobody, "/console/" + file)
        assert (status, headers["Content-Security-Policy"]) == (200, POLICY)
        assert headers["X-Content-Type-Options"] == "nosniff"
        assert headers["Referrer-Policy"] == "no-referrer"
        assert "Set-Cookie" not in headers
    assert get(nobody, "/console/../v1/status")[0] == 404
    status, headers = get(nobody, "/none")
    assert status == 401 or (status, headers["Content-Security-Policy"]) == (404, POLICY)
    assert get(nobody, "/healthz")[0] == 200
    for token in ("", "wrong", "st1_wrong"):
        assert get(Client(links[0], token, mesh.stack), "/v1/status")[0] == 401


def test_a_link_works_once(mesh: TokenMesh, viewers: tuple[Client, Client]) -> None:
    link = viewers[0].url
    for code in (link.partition("#code=")[2], "0" * 32):
        refusal = Client(link, "", mesh.stack).refusal("POST /v1/console/login", code=code)
        assert refusal == "token_refused"


def test_host_and_origin_must_be_those_of_the_page(viewers: tuple[Client, Client]) -> None:
    viewer = viewers[0]
    own = urlsplit(viewer.url).netloc
    for path in ("/console/", "/v1/status"):
        assert get(viewer, path, Origin="http://" + own)[0] == 200
        for host in ("localhost:1", "[::1]:1", "LOCALHOST"):
            assert get(viewer, path, Host=host, Origin="http://" + host)[0] == 200
        for host in ("example.test", "127.0.0.1.example.test:80", "localhost:1@example.test"):
            assert get(viewer, path, Host=host)[0] == 403
            assert get(viewer, path, Host=host, Origin="http://" + host)[0] == 403
        for origin in ("null", "http://127.0.0.1:1", "https://" + own, "http://example.test"):
            assert get(viewer, path, Origin=origin)[0] == 403
        for site, status in {"same-origin": 200, "same-site": 403, "cross-site": 403}.items():
            proxied = {"Origin": "https://example.test", "Sec-Fetch-Site": site}
            assert get(viewer, path, **proxied)[0] == status
            assert get(viewer, path, Host="example.test", **proxied)[0] == 403


def test_a_viewer_may_use_only_reads_and_the_actions(viewers: tuple[Client, Client]) -> None:
    acting, reading = viewers
    paths = json.loads(subprocess.check_output([PROGRAM, "openapi"]))["paths"]
    holding = ["serve", "holds/x", "inbox", "session", "consultations", "groups/x/serve"]
    for path in [*holding, "features/x/value", "mail", "tokens", "mesh"]:
        assert acting.refusal("GET /v1/" + path) == NARROW, path
    for path, methods in paths.items():
        for method in {"post", "put", "patch", "delete"} & methods.keys():
            if path == "/v1/console/login":
                continue
            route = f"{method.upper()} {path.replace('{', '').replace('}', '')}"
            if route == "POST /v1/sql":  # a read whose query is in the body
                assert acting.refusal(route, stray=1) == "query_malformed"
                assert reading.refusal(route, stray=1) == "query_malformed"
                continue
            is_action = f"{method.upper()} {path}" in ACTIONS
            assert (acting.refusal(route, stray=1) != NARROW) == is_action, route
            if is_action:
                assert reading.refusal(route) == NARROW, route


def test_a_viewer_acts_under_its_own_name(mesh: TokenMesh, viewers: tuple[Client, Client]) -> None:
    acting, reading = viewers
    acting("PUT /v1/state/a%2Fb%20c", value=9007199254740993)
    await_true(lambda: not reading.refusal("GET /v1/state/a/b%20c"))
    assert reading("GET /v1/state", prefix="a/b c")["items"][0]["value"] == 9007199254740993
    assert reading.stream("GET /v1/watch", prefix="a/").next("state")["entry"]["key"] == "a/b c"
    assert acting.refusal("PUT /v1/state/a", value=1, agent="bob") == "agent_mismatch"
    assert acting.refusal("PUT /v1/state/starling/policy", value={}) == NARROW
    own = "GET /v1/tasks/" + acting("POST /v1/tasks", skill="nobody")["id"]
    await_true(lambda: acting.send(own)[1].get("agent") == "erin")
    foreign = mesh.local()("POST /v1/tasks", skill="nobody", agent="bob")["id"]
    await_true(lambda: not acting.refusal("GET /v1/tasks/" + foreign))
    acting("DELETE /v1/tasks/" + foreign)
    for route in ("dead-letters/" + "0" * 32 + "/requeue", "groups/none/requeue"):
        assert acting.send("POST /v1/" + route)[0] == 404, route


def test_other_tokens_serve_no_web_page(mesh: TokenMesh) -> None:
    local = mesh.local()
    gateway = open_console(mesh)
    for client in (local, Client(local.url, mesh.admin("ops").token, mesh.stack)):
        assert get(client, "/v1/status", Host="example.test")[0] == 200
        assert get(client, "/v1/status", Origin=local.url.rstrip("/"))[0] == 403
        assert get(Client(gateway, client.token, mesh.stack), "/v1/status")[0] in (401, 403)
    assert get(mesh.client(""), "/console/")[0] == 403
    assert local.refusal("POST /v1/tokens", agent="ann", allow=["console", "work"]) == "invalid"


def test_the_socket_serves_the_page(mesh: TokenMesh) -> None:
    with socket.socket(socket.AF_UNIX) as unix:
        unix.settimeout(PATIENCE)
        unix.connect(mesh.started[0]["socket"])
        unix.sendall(b"GET /console/ HTTP/1.1\r\nHost: any\r\n\r\n")
        assert unix.recv(100).startswith(b"HTTP/1.1 200 ")


def test_a_remote_console_has_the_name_of_its_token(mesh: TokenMesh) -> None:
    url = url_for(mesh, "--allow", "read")
    login = log_in(open_console(mesh, "--url", url), mesh.stack)[1]
    assert (login["agent"], login["read_only"]) == ("erin", True)
    assert login["token"] not in url
    refused = mesh.command(0, "console", "--url", url, "--as", "bob")
    assert "agent_mismatch" in refused.stderr


def test_the_console_continues_at_the_next_node(mesh: TokenMesh) -> None:
    """It kills a node, so it comes after the other tests of this mesh."""
    link = open_console(mesh, "--node", "unix:" + mesh.started[1]["socket"])
    viewer = log_in(link, mesh.stack)[0]
    survivor = mesh.local()("GET /v1/status")["id"]
    mesh.processes[1].kill()
    mesh.processes[1].wait()
    await_true(lambda: viewer.send("GET /v1/status")[1].get("id") == survivor)


def test_a_dev_mesh_prints_a_link() -> None:
    with tempfile.TemporaryDirectory() as place, ExitStack() as stack:
        words = [PROGRAM, "dev", "-n", "1", "--as", "dana", "--dir", place + "/data"]
        environment = {"XDG_RUNTIME_DIR": place}
        dev = stack.enter_context(subprocess.Popen(words, stdout=subprocess.PIPE, env=environment))
        stack.callback(dev.terminate)
        assert dev.stdout
        line = next(line for line in dev.stdout if line.startswith(b"console: "))
        viewer, login = log_in(line.split()[1].decode(), stack)
        assert (login["agent"], viewer("GET /v1/status")["name"]) == ("dana", "dev-1")
