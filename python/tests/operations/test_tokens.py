"""Access tokens against real nodes: every route, the agent's name, expiry and revocation."""

from __future__ import annotations

import json
import os
import re
import stat
import subprocess
import tempfile
from collections.abc import Iterator
from contextlib import ExitStack, closing
from functools import cache
from pathlib import Path

import pytest
from mesh import await_true
from token_mesh import PROGRAM, Client, Json, TokenMesh

SCOPES = ("read", "write", "work", "events", "metrics")
NARROW, FOREIGN = "scope_missing", "agent_mismatch"
POLICY = {
    "records": {
        "price/strict/": {"strict": True},
        "stock/": {"strict": True},
        "price/owned/": {"strict": True, "owners": {"cost": "bob"}},
    },
    "may_apply": ["ops"],
}


@pytest.fixture(scope="module")
def mesh() -> Iterator[TokenMesh]:
    with ExitStack() as stack:
        started = TokenMesh(Path(stack.enter_context(tempfile.TemporaryDirectory())), stack)
        started.local()("PUT /v1/state/starling/policy", value=POLICY, agent="ops")
        yield started


@pytest.fixture
def pair(mesh: TokenMesh) -> Iterator[tuple[Client, Client]]:
    """Two agents with the same scopes. Their streams end with the test."""
    with ExitStack() as stack:
        allow = "read,write:price/,work,events"
        yield mesh.agent("ann", allow, stack), mesh.agent("bob", allow, stack)


@cache
def operations() -> list[tuple[str, Json]]:
    document = json.loads(subprocess.check_output([PROGRAM, "openapi"]))
    return [
        (f"{method.upper()} {re.sub('{.*}', 'x', path)}", operation)
        for path, methods in document["paths"].items()
        for method, operation in methods.items()
    ]


def revoke(mesh: TokenMesh, client: Client) -> None:
    mesh.local()("DELETE /v1/tokens/" + client("GET /v1/token")["id"])


def test_every_route_refuses_wrong_expired_revoked_and_narrow_tokens(mesh: TokenMesh) -> None:
    narrow = {scope: mesh.agent("ann", scope) for scope in SCOPES}
    good, admin = narrow["read"].token, mesh.admin("ops")
    revoked = mesh.admin("ops")
    revoke(mesh, revoked)
    short = mesh.local()("POST /v1/tokens", agent="ann", allow=SCOPES, expires_ms=1)["token"]
    await_true(lambda: mesh.client(short).refusal("GET /v1/status"))
    bad = [(revoked, "token_revoked"), (mesh.client(short), "token_expired")]
    for token in (
        "",
        mesh.local().token,
        good[:-5] + ("A" if good[-5] != "A" else "B") + good[-4:],
    ):
        bad.append((mesh.client(token), "token_refused"))
    without_token = []
    kept = mesh.stack.enter_context(closing(admin.connect()))  # all tokens share one connection

    def refusal(client: Client, route: str) -> tuple[int, str]:
        response = client.begin(route, {}, kept).getresponse()
        assert response.status != 200, route
        return response.status, json.load(response)["name"]

    for route, operation in operations():
        assert "security" in operation, route
        if route == "POST /v1/console/login":  # only for browsers on the node's machine
            assert refusal(mesh.client(""), route) == (403, "origin_refused")
            continue
        if not operation["security"]:
            without_token.append(route)
            mesh.client("")(route)
            continue
        for client, name in bad:
            assert refusal(client, route) == (401, name), route
        scopes = [way["accessToken"][0] for way in operation["security"] if "accessToken" in way]
        refused = [client for scope, client in narrow.items() if scope not in scopes]
        for client in refused if scopes else [*refused, admin]:
            assert refusal(client, route) == (403, NARROW), route
    assert sorted(without_token) == ["GET /healthz", "GET /readyz"]


def test_each_documented_scope_is_enough_to_read_its_routes(mesh: TokenMesh) -> None:
    clients = {scope: mesh.agent("ann", scope) for scope in SCOPES} | {"admin": mesh.admin("ops")}
    kept = mesh.stack.enter_context(closing(clients["admin"].connect()))
    for route, operation in operations():
        streams = "text/event-stream" in operation["responses"].get("200", {}).get("content", {})
        if not route.startswith("GET") or streams:
            continue
        for way in operation["security"]:
            if "accessToken" not in way:
                continue
            scope = way["accessToken"][0]
            # The scope work reads only the leases of claims.
            path = route.replace("leases/x", "leases/claim%2Fx") if scope == "work" else route
            fields = {"within_ms": 0} if route.endswith("/value") else {}
            response = clients[scope].begin(path, fields, kept).getresponse()
            body = response.read()
            assert response.status not in (401, 403), (route, scope, body)


def test_the_loopback_port_accepts_access_tokens(mesh: TokenMesh) -> None:
    url = mesh.local().url
    ann = Client(url, mesh.agent("ann", "read").token, mesh.stack)
    assert ann("GET /v1/token")["agent"] == "ann"
    assert ann.refusal("PUT /v1/state/a", value=1) == NARROW
    Client(url, "", mesh.stack)("GET /healthz")
    assert Client(url, "", mesh.stack).refusal("GET /v1/status") == "token_refused"


def test_a_changed_grant_is_refused(mesh: TokenMesh) -> None:
    token = mesh.agent("ann", "read").token
    for place in range(0, len(token), 7):
        changed = token[:place] + ("A" if token[place] != "A" else "B") + token[place + 1 :]
        assert mesh.client(changed).refusal("GET /v1/status") == "token_refused", place
    assert mesh.client(token[:100]).refusal("GET /v1/status") == "token_refused"


def test_a_write_prefix_binds_every_way_of_writing(mesh: TokenMesh) -> None:
    ann = mesh.agent("ann", "write:price/")
    ways: list[tuple[str, Json]] = [
        ("PUT /v1/state/{}", {"value": {"a": 1}}),
        ("PATCH /v1/state/{}", {"value": {"b": 1}}),
        ("GET /v1/state/{}", {}),
        ("GET /v1/history/{}", {}),
        ("POST /v1/acts/{}/begin", {}),
        ("POST /v1/acts/{}/end", {"id": "none"}),
        ("POST /v1/resolutions/{}", {"value": 1}),
        ("DELETE /v1/state/{}", {}),
        ("POST /v1/registers/{}r", {"value": 1}),
        ("POST /v1/registers/{}r/settle", {"operation": "none"}),
        ("POST /v1/leases/{}l/acquire", {"term_ms": 1000}),
        ("POST /v1/leases/{}l/renew", {"fence": 1}),
        ("POST /v1/leases/{}l/release", {"fence": 1}),
        ("POST /v1/leases/act/{}l/acquire", {"term_ms": 1000}),
        ("GET /v1/holds/{}h", {}),
        ("POST /v1/decisions/{}d", {"options": ["a", "b"], "status_quo": "a"}),
    ]
    for route, fields in ways:
        assert ann.refusal(route.format("price/strict/a"), **fields) != NARROW, route
        for key in ("stock/a", "pric", "starling/group/a"):
            assert ann.refusal(route.format(key), **fields) == NARROW, (route, key)
    for action in ("set", "insert", "remove"):
        steps = [{"key": key, "action": action, "value": 1} for key in ("price/b", "other")]
        assert ann.refusal("POST /v1/state", steps=steps) == NARROW
    assert ann.refusal("GET /v1/state/price/b") == "key_missing"
    tool = ann("POST /v1/tools/state_set", arguments={"key": "other", "value": 1})
    assert json.loads(tool["text"])["error"] == NARROW
    assert not ann("POST /v1/tools/state_set", arguments={"key": "price/c", "value": 1})["is_error"]
    assert ann("GET /v1/state", prefix="price/c")["items"][0]["agent"] == "ann"
    assert ann.refusal("GET /v1/state") == NARROW


def test_reserved_keys_need_their_own_scopes(mesh: TokenMesh) -> None:
    wide = mesh.agent("ops", "read,write,work,events")
    assert wide("GET /v1/state/starling/policy")["items"][0]["value"] == POLICY
    assert wide.refusal("PUT /v1/state/starling/policy", value=POLICY) == NARROW
    assert wide.refusal("POST /v1/contracts/count", schema={}) == NARROW
    assert wide.refusal("GET /v1/state", prefix="starling/") == NARROW
    question = wide("POST /v1/questions", question="may I?")["id"]
    assert wide.refusal(f"POST /v1/questions/{question}/answer", answer="yes") == NARROW
    human = mesh.agent("eva", "write:starling/question/,write:starling/contract/count/")
    assert human(f"POST /v1/questions/{question}/answer", answer="yes")["by"] == "eva"
    assert human.refusal(f"GET /v1/state/starling/question/{question}") == NARROW
    human("POST /v1/contracts/count", schema={})
    assert human.refusal("POST /v1/contracts/counter", schema={}) == NARROW
    key = "starling/token/" + wide("GET /v1/token")["id"]
    assert mesh.local().refusal("DELETE /v1/state/" + key) == "invalid"
    listed = mesh.local()("GET /v1/state")["items"]
    assert not [each for each in listed if each["key"].startswith("starling/token")]


def test_changing_a_schedule_needs_a_scope_for_its_name(mesh: TokenMesh) -> None:
    fields = {"skill": "unserved", "cron": "0 0 29 2 */7"}
    wide = mesh.agent("ops", "read,write,work,events")
    ann = mesh.agent("ann", "write:starling/schedule/ann-")
    assert ann("POST /v1/schedules/ann-1", **fields)["agent"] == "ann"
    assert ann.refusal("POST /v1/schedules/bob-1", **fields) == NARROW
    assert wide.refusal("POST /v1/schedules/ann-1", **fields) == NARROW
    for action in ("pause", "resume", "run"):
        assert wide.refusal(f"POST /v1/schedules/ann-1/{action}") == NARROW
    assert wide.refusal("DELETE /v1/schedules/ann-1") == NARROW
    assert ann("POST /v1/schedules/ann-1/pause")["paused"]
    assert wide("GET /v1/schedules/ann-1")["paused"]
    ann("DELETE /v1/schedules/ann-1")


def test_the_policy_binds_the_agent_of_a_token(
    mesh: TokenMesh, pair: tuple[Client, Client]
) -> None:
    ann, bob = pair
    assert ann.refusal("PUT /v1/state/price/owned/a", value={"cost": 1}) == "not_owner"
    bob("PUT /v1/state/price/owned/a", value={"cost": 1})
    apply = "PUT /v1/state/starling/policy"
    assert mesh.agent("ann", "write:starling/policy").refusal(apply, value=POLICY) == "not_owner"
    assert mesh.admin("ann").refusal(apply, value=POLICY, agent="ops") == FOREIGN
    mesh.agent("ops", "write:starling/policy")(apply, value=POLICY)


def test_no_field_names_another_agent(mesh: TokenMesh) -> None:
    """Walks every route that has the field agent or holder."""
    ann = mesh.agent("ann", "read,write,work,events,write:starling/question/")
    needed: Json = {
        "POST /v1/state": {"steps": [{"key": "x", "value": 1}]},
        "POST /v1/transactions": {"steps": [{"key": "x", "value": 1}]},
        "POST /v1/decisions/x/votes": {"option": "x"},
        "POST /v1/limits/x/reserve": {"amount": 1},
        "POST /v1/resolutions/x": {"value": 1},
        "POST /v1/votes": {"options": ["a", "b"], "electors": ["x"]},
        "POST /v1/contracts/x": {"schema": {}},
        "POST /v1/tools/x": {"arguments": {"key": "x", "value": 1}},
    }
    samples = {"string": "x", "array": ["x"], "integer": 1000, "any": {}}
    walked = 0
    for route, operation in operations():
        body = operation.get("requestBody", {}).get("content", {}).get("application/json", {})
        schemas = dict(body.get("schema", {}).get("properties", {}))
        required = list(body.get("schema", {}).get("required", []))
        for each in operation.get("parameters", []):
            if each["in"] == "query":
                schemas[each["name"]] = each["schema"]
                required += [each["name"]] * each["required"]
        names = {name: "bob" for name in ("agent", "holder") if name in schemas}
        # These name the subject of a query or of a new token, and not the actor.
        if route in ("POST /v1/console/codes", "GET /v1/tasks"):
            continue
        if route.endswith(("/accept", "/stranded")):  # these name the agent of a build
            continue
        if not names or route in ("POST /v1/tokens", "GET /v1/mail/x", "GET /v1/mail/receipts"):
            continue
        fields = {name: samples[schemas[name].get("type", "any")] for name in required}
        fields |= needed.get(route, {}) | names
        needs_admin = route in ("POST /v1/contracts/x", "POST /v1/import", "POST /v1/pauses/x")
        client = mesh.admin("ann") if needs_admin else ann
        answer = client.send(route.replace("tools/x", "tools/state_set"), **fields)[1]
        assert FOREIGN in json.dumps(answer), (route, answer)
        walked += 1
    assert walked > 25


def test_tasks_and_sessions_belong_to_their_agent(pair: tuple[Client, Client]) -> None:
    ann, bob = pair
    worker = bob.stream("GET /v1/serve", skill="paint", session="s", bidder="true")
    task = ann("POST /v1/tasks", skill="paint", bid_within_ms=10_000)["id"]
    request = worker.next("bid")["id"]
    assert ann.refusal(f"POST /v1/bids/{request}", bid={"cost": 9}) == FOREIGN
    bob(f"POST /v1/bids/{request}", bid={"cost": 1})
    given = worker.next("task")
    assert given["agent"] == "ann"
    for report in ("finish", "fail", "decline", "progress"):
        assert ann.refusal(f"POST /v1/tasks/{task}/{report}", epoch=given["epoch"]) == FOREIGN
    assert bob.refusal(f"DELETE /v1/tasks/{task}") == FOREIGN
    [shown] = [each for each in ann("GET /v1/agents")["items"] if each["skills"] == ["paint"]]
    assert shown["agent"] == "bob"
    for session in ("s", shown["session"]):
        assert not ann("POST /v1/session/drain", session=session)["counts"]
    assert bob("POST /v1/session/drain", session="s")["counts"]
    assert bob(f"POST /v1/tasks/{task}/finish", epoch=given["epoch"], result=1)["counts"]
    ann("DELETE /v1/tasks/" + ann("POST /v1/tasks", skill="nobody")["id"])


def test_locks_belong_to_their_agent(pair: tuple[Client, Client]) -> None:
    ann, bob = pair
    lease = bob("POST /v1/leases/price/lock/acquire", term_ms=60_000, session="ab" * 16)
    assert lease["holder"] == "bob"
    for change in ("renew", "release"):
        assert ann.refusal(f"POST /v1/leases/price/lock/{change}", fence=lease["fence"]) == FOREIGN
    assert ann.refusal("POST /v1/leases/price/lock/acquire", session="AB" * 16) == FOREIGN
    assert ann.refusal("GET /v1/holds/price/lock", session="ab" * 16) == FOREIGN
    bob("POST /v1/leases/price/lock/release", fence=lease["fence"])
    act = bob.stream("POST /v1/acts/price/strict/b/begin").next("held")
    assert ann.refusal("POST /v1/acts/price/strict/b/end", id=act["id"]) == FOREIGN
    bob("POST /v1/acts/price/strict/b/end", id=act["id"], changes={"a": 1})
    bob.stream("POST /v1/claims/one/hold", patterns=["src/**"]).next("held")
    assert ann.refusal("DELETE /v1/claims/one") == FOREIGN
    assert ann.refusal("POST /v1/claims", id="one", patterns=["docs"]) == FOREIGN
    assert ann.refusal("POST /v1/claims/two/hold", patterns=["src/a"], under="one") == FOREIGN
    bob("DELETE /v1/claims/one")


def test_a_mailbox_belongs_to_its_agent(mesh: TokenMesh, pair: tuple[Client, Client]) -> None:
    ann, bob = pair
    sent = ann("POST /v1/mail", to="bob", data="private")
    assert sent["sender"] == "ann"
    eve = mesh.agent("eve", "read,write,work,events")
    assert eve.refusal(f"GET /v1/mail/{sent['id']}") == FOREIGN
    assert eve.refusal(f"GET /v1/mail/{sent['id']}", agent="bob", sender="ann") == FOREIGN
    for pattern in ("starling/mail/bob", "starling/*"):
        assert eve.refusal("GET /v1/events/list", type=pattern) == NARROW
        assert eve.refusal("GET /v1/groups/spy/serve", type=pattern) == NARROW
    assert eve.refusal("GET /v1/mail/receipts", agent="bob") == NARROW
    assert "private" not in json.dumps(eve("GET /v1/events/list", **{"from": "start"}))
    work = bob.stream("GET /v1/inbox").next("mail")["work"]
    assert eve.refusal("POST /v1/inbox/done", work=work) == FOREIGN
    assert eve.refusal("POST /v1/groups/mail:bob/report", id=work.split("-")[0]) == FOREIGN
    assert bob("POST /v1/inbox/done", work=work)["counts"]
    await_true(lambda: ann(f"GET /v1/mail/{sent['id']}")["state"] == "read")


def test_deliveries_questions_and_votes_belong_to_their_agent(pair: tuple[Client, Client]) -> None:
    ann, bob = pair
    consumer = bob.stream("GET /v1/groups/parse/serve", type="log")
    member = consumer.next("member")["consumer"]
    ann("POST /v1/events", type="log", data=1)
    work = consumer.next("work")
    assert work["events"][0]["agent"] == "ann"
    assert ann.refusal("POST /v1/groups/parse/drain", consumer=member) == FOREIGN
    assert ann.refusal("POST /v1/groups/parse/report", id=work["id"]) == FOREIGN
    assert bob.refusal("POST /v1/groups/parse/report", id=work["id"], set={"other": 1}) == NARROW
    assert bob("POST /v1/groups/parse/report", id=work["id"], set={"price/d": 1})["counts"]
    question = bob("POST /v1/questions", question="may I?")["id"]
    assert ann.refusal(f"POST /v1/questions/{question}/withdraw") == FOREIGN
    bob(f"POST /v1/questions/{question}/withdraw")
    node = ann("GET /v1/status")["id"]
    ann("POST /v1/decisions/price/up", options=["a", "b"], status_quo="a", electors=["bob", node])
    assert ann.refusal("POST /v1/decisions/price/up/votes", option="b") == FOREIGN
    bob("POST /v1/decisions/price/up/votes", option="b")


def test_consultations_and_computations_belong_to_their_agent(pair: tuple[Client, Client]) -> None:
    ann, bob = pair
    server = bob.stream("GET /v1/features/clv/serve", fingerprint="a")
    server.next("ready")
    with closing(ann.begin("GET /v1/features/clv/value", {"subject": "acme"})):
        finish = f"POST /v1/computations/{server.next('compute')['id']}/finish"
        assert ann.refusal(finish, value=1) == FOREIGN
        assert bob(finish, value=7)["counts"]
    elector = bob.stream("GET /v1/consultations", topic="vote")
    elector.next("ready")
    motion = {"question": "go?", "options": ["a", "b"], "electors": ["bob"]}
    with closing(ann.begin("POST /v1/votes", motion)):
        fail = f"POST /v1/consultations/{elector.next('asked')['id']}/fail"
        assert ann.refusal(fail, reason="no") == FOREIGN
        bob(fail, reason="no")


def test_a_revocation_at_another_node_ends_streams_waits_and_locks(mesh: TokenMesh) -> None:
    ann, local = mesh.agent("gone", "write:price/,work"), mesh.local()
    streams = [ann.stream("GET /v1/session", session="s"), ann.stream("GET /v1/holds/price/held")]
    streams[1].next("held")
    act = {"key": "price/strict/c", "action": "test"}
    assert not ann("POST /v1/tools/act_begin", arguments=act, session="s")["is_error"]
    token = ann("GET /v1/token")["id"]
    with closing(ann.begin("GET /v1/mail", {"wait_ms": 60_000})) as waiting:
        await_true(lambda: token in str(mesh.local(1)("GET /v1/tokens")))
        assert mesh.run(1, "token", "revoke", token)["state"] == "revoked"
        assert json.load(waiting.getresponse())["name"] == "token_revoked"
    for stream in streams:
        name, error = list(stream.events())[-1]
        assert (name, error["name"]) == ("error", "token_revoked")
    await_true(lambda: not local("GET /v1/leases/price/held")["held"])
    await_true(lambda: not local("GET /v1/leases/act/price/strict/c")["held"])
    await_true(lambda: "gone" not in [each["agent"] for each in local("GET /v1/agents")["items"]])


def test_expiry_ends_a_stream(mesh: TokenMesh) -> None:
    token = mesh.local()("POST /v1/tokens", agent="ann", allow=["read"], expires_ms=500)["token"]
    # On a slow machine the token has expired before the stream begins.
    assert mesh.client(token).refusal("GET /v1/session") == "token_expired"


def test_only_the_root_key_or_an_admin_token_signs_an_admin_token(mesh: TokenMesh) -> None:
    create = ("token", "create", "--agent", "ops", "--allow", "admin")
    assert mesh.command(0, *create).returncode == 8
    file = mesh.place / "signer"
    file.write_text(mesh.agent("ann", "read,write").token)
    assert mesh.command(0, *create, "--admin-token", str(file)).returncode == 8
    by_node = mesh.command(0, *create, "--root-key", str(mesh.place / "0" / "node.key"))
    assert "token_refused" in by_node.stdout + by_node.stderr
    parent = mesh.admin("ops")
    file.write_text(f"starling://{parent.token}@127.0.0.1:1\n")
    child = mesh.admin("deputy", "--admin-token", str(file))
    assert child("GET /v1/token")["parent"] == parent("GET /v1/token")["id"]
    assert child("POST /v1/tokens", agent="ann", allow=["read"])["issuer"]
    revoke(mesh, parent)
    assert child.refusal("GET /v1/status") == "token_revoked"


@pytest.mark.parametrize(
    "spec",
    [
        {"allow": []},
        {"allow": ["raed"]},
        {"allow": ["write:"]},
        {"allow": ["write:price/*"]},
        {"allow": ["write:starling/group/"]},
        {"agent": "a" * 201},
        {"agent": "starling"},
        {"expires_ms": 0},
    ],
)
def test_a_bad_token_request_is_refused(mesh: TokenMesh, spec: Json) -> None:
    fields = {"agent": "ann", "allow": ["read"]} | spec
    assert mesh.local().refusal("POST /v1/tokens", **fields) == "invalid"


def test_tokens_work_without_a_quorum_and_revocations_survive_a_restart() -> None:
    with ExitStack() as stack:
        mesh = TokenMesh(Path(stack.enter_context(tempfile.TemporaryDirectory())), stack)
        first = mesh.run(0, "token", "create", "--agent", "ann", "--allow", "read,write:price/")
        mesh.client(first["token"], 1)("PUT /v1/state/price/a", value=1)
        mesh.processes[0].kill()
        mesh.processes[0].wait()
        second = mesh.run(1, "token", "create", "--agent", "bob", "--allow", "read")
        mesh.client(second["token"], 1)("GET /v1/state/price/a")
        mesh.run(1, "token", "revoke", first["id"])
        mesh.processes[1].kill()
        mesh.processes[1].wait()
        stored = b"".join(path.read_bytes() for path in (mesh.place / "1").glob("journal*"))
        assert second["token"][-40:].encode() not in stored
        mesh.start(1, "--mesh", str(mesh.place / "mesh.json"))
        await_true(lambda: not mesh.client(second["token"], 1).refusal("GET /v1/status"))
        assert mesh.client(first["token"], 1).refusal("GET /v1/status") == "token_revoked"
        states = {each["agent"]: each["state"] for each in mesh.run(1, "token", "ls")["items"]}
        assert states == {"ann": "revoked", "bob": "active"}


def test_the_tokens_of_a_removed_node_stop_working(mesh: TokenMesh) -> None:
    with ExitStack() as stack:
        other = TokenMesh(Path(stack.enter_context(tempfile.TemporaryDirectory())), stack)
        created = other.run(1, "token", "create", "--agent", "ann", "--allow", "read")
        assert created["url"].startswith(f"starling://{created['token']}@127.0.0.1:")
        assert mesh.client(created["token"]).refusal("GET /v1/status") == "token_refused"
        ann = other.client(created["token"])
        session = ann.stream("GET /v1/session")
        file = other.place / "admin"
        file.write_text(other.admin("ops").token)
        other.run(0, "member", "remove", created["issuer"], "--admin-token", str(file))
        assert session.next("error")["name"] == "token_refused"
        assert ann.refusal("GET /v1/status") == "token_refused"
        states = {each["agent"]: each["state"] for each in other.run(0, "token", "ls")["items"]}
        assert states == {"ann": "untrusted", "ops": "active"}


def test_a_socket_group_gets_the_socket_and_a_new_directory() -> None:
    with ExitStack() as stack:
        place = Path(stack.enter_context(tempfile.TemporaryDirectory(dir="/tmp")))
        socket = place / "run" / "node.sock"
        words = [PROGRAM, "node", "--dir", str(place / "node"), "--bind", "127.0.0.1:0", "-q"]
        words += ["--http", f"unix:{socket}", "--log", "off", "-o", "jsonl", "--socket-group"]
        environment = {"XDG_RUNTIME_DIR": str(place)}
        for group, cause in (("no-such-group", "no such group"), (os.getgid(), "may not enter")):
            done = subprocess.run([*words, str(group)], env=environment, capture_output=True)
            assert done.returncode == 2
            assert cause.encode() in done.stdout + done.stderr
        place.chmod(0o711)
        node = subprocess.Popen([*words, str(os.getgid())], env=environment, stdout=subprocess.PIPE)
        stack.enter_context(node)
        stack.callback(node.kill)
        assert node.stdout
        node.stdout.readline()
        modes = [stat.S_IMODE(path.stat().st_mode) for path in (socket, socket.parent)]
        assert (modes, socket.stat().st_gid) == ([0o660, 0o750], os.getgid())


def test_a_story_shows_a_reader_nothing_about_an_admins_keys(mesh: TokenMesh) -> None:
    admin, reader = mesh.local(), mesh.agent("ann", "read")
    trace = admin("POST /v1/traces", reason="an audit")["trace"]
    for agent in ("ops", "root"):
        admin("PUT /v1/state/starling/hidden", value=1, agent=agent, reason="secret", trace=trace)
    admin("PUT /v1/state/price/told", value=1, agent="ops", trace=trace)
    assert "secret" in [step["reason"] for step in admin("GET /v1/why/starling/hidden")["items"]]
    assert reader.refusal("GET /v1/why/starling/hidden") == NARROW
    story = reader(f"GET /v1/why/{trace}")["items"]
    assert [step["subject"] for step in story] == ["", "price/told"]
    assert "starling/hidden" not in json.dumps(reader("GET /v1/map"))
    writer = mesh.agent("bob", "write:price/")
    for route in ("GET /v1/why/price/told", "GET /v1/map", "GET /v1/audit"):
        assert writer.refusal(route) == NARROW
