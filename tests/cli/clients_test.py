#!/usr/bin/env python3
"""The usual HTTP clients, each as it comes, talk to every route of a node's port.

    curl, http.client, urllib, Node's http, Go's net/http ──> one story ──> a mesh of one

Each response has the status that the story expects. Each response and each event that the story
reads matches the OpenAPI document, and has no member that the document lacks. A route that the
story leaves out fails the test. Node and Go are left out where they are not installed.
"""

import concurrent.futures
import contextlib
import json
import os
import shutil
import subprocess
import sys
import tempfile
import time
import urllib.parse

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "../support"))
from effort import sized
from http_clients import PATIENCE, by_curl, by_http_client, by_program, by_urllib
from openapi_check import OpenApi

PROGRAM = os.environ["STARLING_PROGRAM"]
CLIENTS = os.path.join(os.path.dirname(os.path.abspath(__file__)), "clients")
TEXT = "grüß & <dich> + 😀"


def events_in(stream):
    fields = {}
    for line in stream:
        name, _, value = line.decode().rstrip("\n").partition(": ")
        if name in ("event", "id"):
            fields[name] = value
        elif name == "data":
            fields[name] = json.loads(value)
        elif not name and fields:
            yield fields
            fields = {}


class Talk:
    """A client at a node of its own."""

    def __init__(self, client, stack):
        self.client, self.stack = client, stack
        self.place = stack.enter_context(tempfile.TemporaryDirectory(prefix="starling-"))
        self.node = stack.enter_context(subprocess.Popen(
            [PROGRAM, "node", "--dir", self.place + "/node", "--tcp", "127.0.0.1:0", "--bind",
             "127.0.0.1:0", "--log", "off", "-q", "-o", "jsonl"], stdout=subprocess.PIPE,
            env={"XDG_RUNTIME_DIR": self.place}))
        stack.callback(self.node.kill)
        self.url = json.loads(self.node.stdout.readline())["url"].rstrip("/")
        with open(self.place + "/node/http.token", encoding="ascii") as file:
            self.authorization = "Bearer " + file.read().strip()
        self.api = OpenApi(json.loads(subprocess.check_output([PROGRAM, "openapi"])))
        self.left = set(self.api.routes)

    def send(self, stack, route, name, fields):
        method, path = route.split()
        if name is not None:
            path = path[:path.index("{")] + urllib.parse.quote(name) + path[path.index("}") + 1:]
        in_query = method in ("GET", "DELETE")
        query = "?" + urllib.parse.urlencode(fields) if in_query and fields else ""
        sent = "" if in_query or not fields else json.dumps(fields, ensure_ascii=False)
        self.left.discard(route)
        return self.client(stack, method, self.url + path + query, self.authorization, sent)

    def __call__(self, route, name=None, /, status=200, **fields):
        with contextlib.ExitStack() as stack:
            answer = self.send(stack, route, name, fields)
            body = answer.body.read().decode()
        assert answer.status == status, (route, answer.status, body)
        document = json.loads(body) if "json" in answer.type else body
        self.api.check(route, status, answer.type, document)
        assert status == 200 or (document["message"] and document["hint"]), (route, body)
        return document

    def stream(self, route, name=None, /, **fields):
        """Gives a function that waits for the next event of a name; the stream stays open."""
        answer = self.send(self.stack, route, name, fields)
        assert answer.status == 200, (route, answer)

        def wait_for(event):
            for each in events_in(answer.body):
                self.api.check(route, 200, answer.type, each)
                if each["event"] == event:
                    return each["data"]
            raise AssertionError(f"{route} ended without {event}")
        return wait_for


def until(condition):
    deadline = time.monotonic() + PATIENCE
    while not condition():
        assert time.monotonic() < deadline
        time.sleep(0.02)


def node(ask):
    assert ask("GET /v1/ready")["ready"]
    own = ask("GET /v1/status")["id"]
    assert ask("GET /v1/doctor")["node"] == own
    assert ask("GET /v1/overview")["node"] == own
    assert ask.stream("GET /v1/feed")("beat")["topic"] == "beat"
    assert ask("GET /v1/endpoints")["node"] == own
    assert ask("GET /v1/members")["items"][0]["id"] == own
    assert ask.stream("GET /v1/events")("member")["member"]["id"] == own
    assert ask("GET /v1/mesh")["mesh_file"]
    assert ask("GET /healthz") and ask("GET /readyz") and "# HELP" in ask("GET /metrics")
    assert os.path.exists(ask("POST /v1/backup", file=ask.place + "/copy")["file"])
    ask("POST /v1/recover", status=412, force=True)  # the quorum is alive
    ask("POST /v1/admit", status=400, certificate="00")
    assert ask("GET /v1/mesh/authority")["rotations"] == 0
    ask("POST /v1/mesh/authority", status=400, rotation="00")
    level = ask("GET /v1/upgrade")["level"]
    assert ask("POST /v1/upgrade/finish")["level"] == level
    assert ask("POST /v1/upgrade/cancel")["items"][0]["max_level"] == level
    ask("POST /v1/members/remove", status=400, removal="00")
    ask("POST /v1/leave/forever", status=412)  # it is the only voter
    ask("POST /v1/connect", status=400)  # only the C++ library can upgrade the connection
    ask("POST /v1/disturb", status=400, peer=own, cut=True)
    ask.stream("GET /v1/session", agent=TEXT)
    until(lambda: TEXT in [each["agent"] for each in ask("GET /v1/agents")["items"]])
    assert ask("GET /v1/tools")["items"]
    token = ask("POST /v1/tokens", agent=TEXT, allow=["read"])["id"]
    assert ask("DELETE /v1/tokens/{token}", token)["state"] == "revoked"
    assert ask("GET /v1/tokens")["items"][0]["agent"] == TEXT
    code = ask("POST /v1/console/codes", agent=TEXT)["code"]
    assert ask("POST /v1/console/login", code=code)["agent"] == TEXT
    ask("GET /v1/token", status=404)  # http.token is no access token
    assert not ask("POST /v1/tools/{tool}", "state_list", arguments={})["is_error"]


def state(ask):
    key = "a/" + TEXT
    changes = ask.stream("GET /v1/watch", prefix=key)
    changes("state")
    ask("PUT /v1/state/{key}", key, value={"a": TEXT})
    assert changes("state")["entry"]["key"] == key
    ask("PATCH /v1/state/{key}", key, value={"b": 1})
    assert ask("GET /v1/state/{key}", key)["items"][0]["value"] == {"a": TEXT, "b": 1}
    ask("POST /v1/state", steps=[{"key": key + "2", "value": "x" * 60_000}])
    assert len(ask("GET /v1/state", prefix=key)["items"]) == 2
    assert ask("GET /v1/state", delimiter="/")["prefixes"][0]["prefix"] == "a/"
    assert ask("GET /v1/rules/{key}", key)["prefix"] is None
    assert ask("GET /v1/find", q=key)["items"][0]["id"] == key
    assert ask("GET /v1/tasks", newest="true", counts="true", skill=TEXT)["counts"]["total"] == 0
    assert len(ask("GET /v1/history/{key}", key)["items"]) == 2
    assert ask("POST /v1/marks/{key}", key, amount=0.5)["strength"] == 0.5
    assert ask("GET /v1/marks", prefix=key)["items"][0]["key"] == key
    records = ask("POST /v1/export", prefix=key)["items"]
    assert ask("POST /v1/import", items=records)["unchanged"] == 2
    assert ask("POST /v1/import", items=[{"key": key, "value": 1}])["refusal"]["name"] == "conflict"
    assert ask("GET /v1/conflicts")["items"] == []
    assert ask("GET /v1/escalations")["items"] == []
    ask("POST /v1/resolutions/{key}", "none", status=404, value=1)
    assert ask("PUT /v1/state/{key}", key, status=412, value=1, if_version="")["current"]["key"]
    ask("DELETE /v1/state/{key}", key)
    ask("GET /v1/state/{key}", key, status=404)
    assert ask("POST /v1/policy/check", policy={})["warnings"] == []
    indexed = {"records": {"vector/": {"vector": {"dimensions": 2}}, "t/": {"strict": True}}}
    ask("PUT /v1/state/{key}", "starling/policy", value=indexed)
    created = [{"key": "t/" + TEXT, "value": TEXT, "if_version": ""}]
    ask("POST /v1/transactions", steps=created)
    assert ask("POST /v1/transactions", status=412, steps=created)["current"]["items"]
    assert ask("POST /v1/snapshot", keys=["t/" + TEXT])["items"][0]["value"] == TEXT
    ask("PUT /v1/state/{key}", "vector/a", value={"embedding": [1, 0], "text": TEXT})
    assert ask("POST /v1/search", prefix="vector/", vector=[1, 0])["items"][0]["score"] == 1
    ask("POST /v1/contracts/{contract}", "count", schema={"type": "integer"})
    assert not ask("POST /v1/contracts/{contract}", "count", schema={"type": "integer"})["new"]
    assert len(ask("GET /v1/contracts")["items"]) == 1
    assert ask("GET /v1/contracts/{contract}", "count/1")["schema"] == {"type": "integer"}
    ask("POST /v1/contracts/{contract}/check", "count", value=1)
    ask("POST /v1/contracts/{contract}/check", "count", status=400, value=TEXT)


def events(ask):
    member = ask.stream("GET /v1/groups/{group}/serve", "parse", type="log")
    consumer = member("member")["consumer"]
    tail = ask.stream("GET /v1/events/stream", type="log")
    tail("caught_up")
    ask("POST /v1/events", type="log", data=TEXT)
    assert tail("event")["data"] == TEXT
    assert ask("GET /v1/events/list", type="log", **{"from": "start"})["items"][0]["data"] == TEXT
    ask("POST /v1/groups/{group}/report", "parse", id=member("work")["id"], end="reject")
    until(lambda: ask("GET /v1/dead-events")["items"])
    assert ask("POST /v1/groups/{group}/requeue", "parse")["events"] == 1
    ask("POST /v1/groups/{group}/report", "parse", id=member("work")["id"], end="reject")
    until(lambda: ask("GET /v1/dead-events")["items"])
    place = ask("GET /v1/dead-events")["items"][0]["event"]["place"]
    assert ask("POST /v1/groups/{group}/drop", "parse", place=place)["events"] == 1
    ask("POST /v1/groups/{group}/drain", "parse", consumer=consumer)
    ask("POST /v1/groups/{group}/reset", "parse", **{"from": "start"})
    assert ask("GET /v1/groups")["items"][0]["group"] == "parse"
    ask("DELETE /v1/groups/{group}", "unknown", status=404)


def mail(ask):
    receipts = ask.stream("GET /v1/mail/receipts", agent="bob")
    receipts("caught_up")
    assert ask("POST /v1/mail", status=400, to="b" * 201, agent="ann")["name"] == "mail_malformed"
    first, second = (ask("POST /v1/mail", to="bob", agent="ann", data=TEXT)["id"] for _ in "12")
    assert len(ask("GET /v1/mail", agent="bob")["items"]) == 2
    ask("POST /v1/mail/{id}/read", first, agent="bob")
    message = ask.stream("GET /v1/inbox", agent="bob")("mail")
    assert (message["id"], message["data"]) == (second, TEXT), message
    assert ask("POST /v1/inbox/done", work=message["work"])["counts"]
    assert receipts("event")
    until(lambda: ask("GET /v1/mail/{id}", second)["state"] == "read")


def agreement(ask):
    ask("POST /v1/registers/{register}", TEXT, value=1, expected=0, operation="first")
    ask("POST /v1/registers/{register}", TEXT, status=412, value=2, expected=0)
    settled = ask("POST /v1/registers/{register}/settle", TEXT, operation="first")
    assert settled["outcome"] == "applied"
    assert ask("GET /v1/registers/{register}", TEXT)["value"] == 1
    assert ask.stream("GET /v1/watch/registers/{register}", TEXT)("register")["value"] == 1
    fence = ask("POST /v1/leases/{lease}/acquire", TEXT, term_ms=60_000)["fence"]
    ask("POST /v1/leases/{lease}/renew", TEXT, fence=fence)
    assert ask("GET /v1/leases/{lease}", TEXT)["fence"] == fence
    assert ask.stream("GET /v1/watch/leases/{lease}", TEXT)("lease")["fence"] == fence
    ask("POST /v1/decisions/{decision}", TEXT, options=["yes", "no"], status_quo="no")
    for kind in ("registers", "leases", "decisions"):
        assert ask("GET /v1/" + kind)["items"] == [TEXT]
    ask("POST /v1/leases/{lease}/release", TEXT, fence=fence)
    ask("POST /v1/decisions/{decision}/votes", TEXT, option="yes")
    assert ask("GET /v1/decisions/{decision}", TEXT)["votes"]
    assert ask("POST /v1/votes", question=TEXT, options=["yes", "no"], electors=["absent"],
               within_ms=1, human={"default": "no", "within_ms": 1})["missing"]
    claim = "ab" * 16
    ask.stream("GET /v1/holds/{lease}", "claim/" + claim)("held")
    ask("POST /v1/claims", id=claim, patterns=["src/**"])
    assert len(ask("GET /v1/claims")["items"]) == 1
    refused = ask.stream("POST /v1/claims/{claim}/hold", "01" * 16, patterns=["src/a"])("error")
    assert refused["current"]["id"] == claim
    ask("DELETE /v1/claims/{claim}", claim)
    ask.stream("POST /v1/claims/{claim}/hold", "cd" * 16, patterns=["docs/"])("held")
    ask("PUT /v1/state/{key}", "starling/acts/a", value={})
    acting = ask.stream("POST /v1/acts/{key}/begin", "starling/acts/a", what=TEXT)
    act = acting("held")
    assert ask("GET /v1/state/{key}", "starling/acts/a")["items"][0]["acts"]
    refused = ask("POST /v1/acts/{key}/end", "starling/acts/a", status=400, id="x" * 201)
    assert refused["name"] == "act_malformed"
    ask("POST /v1/acts/{key}/end", "starling/acts/a", id=act["id"])
    assert acting("over")["id"] == act["id"]
    questions(ask)


def questions(ask):
    vote = {"agent": "risk", "option": "yes", "reason": TEXT, "confidence": 0.5}
    first = ask("POST /v1/questions", question=TEXT, options=["yes", "no"], default="no",
                keys=[{"key": "starling/acts/a"}], votes=[vote])["id"]
    second = ask("POST /v1/questions", question=TEXT)["id"]
    assert ask("GET /v1/questions")["open"] == 2
    assert ask("GET /v1/questions/{id}", first)["evidence"]["votes"] == [vote]
    ask("POST /v1/questions/{id}/answer", first, answer="yes", agent="eva")
    late = ask("POST /v1/questions/{id}/answer", first, status=412, answer="no", agent="max")
    assert late["current"]["by"] == "eva"
    assert ask.stream("GET /v1/questions/{id}/end", first)("ended")["answer"] == "yes"
    assert ask("POST /v1/questions/{id}/withdraw", second)["state"] == "withdrawn"


def limits(ask):
    limit = "/v1/limits/{limit}"
    ask("POST " + limit, "credit/a", amount="1000000000.5", unit="EUR", per_ms=366 * 86_400_000)
    assert ask(f"POST {limit}/reserve", "credit/a", amount=0.25, id=TEXT)["amount"] == 0.25
    refused = ask(f"POST {limit}/reserve", "credit/a", status=412, amount=10**10)
    assert refused["current"]["free"] == "1000000000.25"
    assert ask("POST /v1/reservations/{reservation}/end", TEXT)["state"] == "unsettled"
    assert ask("GET " + limit, "credit/a")["holders"][0]["id"] == TEXT
    ask("POST /v1/reservations/{reservation}/settle", TEXT, amount=2)
    assert ask("POST /v1/reservations/{reservation}/return", TEXT, amount=1)["counted"] == 1
    assert ask("GET /v1/limits")["items"][0]["spent"] == 1
    ask(f"POST {limit}/reconcile", "credit/a", status=404, node="gone", spent=0)
    ask("DELETE " + limit, "credit/a")


def tasks(ask):
    worker = ask.stream("GET /v1/serve", skill="echo")

    def fail():
        task = worker("task")
        ask("POST /v1/tasks/{task}/fail", task["id"], epoch=task["epoch"])
        until(lambda: ask("GET /v1/dead-letters")["items"])

    assert ask("POST /v1/pauses/{skill}", TEXT, duration_ms=3_600_000)["until_at"]
    assert ask("POST /v1/sql", query="select ?", parameters=[TEXT])["rows"] == [[TEXT]]
    assert ask("GET /v1/sql/schema")["items"][0]["name"] == "state"
    assert ask("GET /v1/pauses")["items"][0]["skill"] == TEXT
    assert ask("DELETE /v1/pauses/{skill}", TEXT)["was_paused"]
    done = ask("POST /v1/tasks", skill="echo", payload=TEXT)["id"]
    epoch = worker("task")["epoch"]
    ask("POST /v1/tasks/{task}/progress", done, epoch=epoch)
    ask("POST /v1/tasks/{task}/yield", done, epoch=epoch, yields=False)
    assert ask("POST /v1/tasks/{task}/finish", done, epoch=epoch, result=TEXT)["counts"]
    assert ask("GET /v1/tasks/{task}", done)["result"] == TEXT
    assert ask("GET /v1/tasks/{task}/result", done)["result"] == TEXT
    assert ask.stream("GET /v1/tasks/{task}/watch", done)("task")["state"] == "done"
    dead = ask("POST /v1/tasks", skill="echo", attempts=1)["id"]
    fail()
    assert ask("GET /v1/dead-letters/{task}", dead)["id"] == dead
    ask("POST /v1/dead-letters/{task}/requeue", dead)
    fail()
    ask("DELETE /v1/dead-letters/{task}", dead)
    ask("DELETE /v1/tasks/{task}", ask("POST /v1/tasks", skill="nobody")["id"])
    assert ask("GET /v1/tasks")["items"]
    ask("POST /v1/tasks", skill="echo")
    ask("DELETE /v1/tasks/{task}", worker("task")["id"])
    assert worker("stop")["why"] == "cancelled"


def steps(ask):
    worker = ask.stream("POST /v1/serve", skill=["order"], schema={"type": "object"})
    task = ask("POST /v1/tasks", skill="order", key=TEXT)["id"]
    ask("POST /v1/tasks", skill="nobody", key="second", after=[TEXT])
    run = {"epoch": worker("task")["epoch"]}
    assert ask("POST /v1/tasks/{task}/begin", task, **run, steps=[TEXT])["counts"]
    assert ask("POST /v1/tasks/{task}/step", task, **run, name=TEXT, value=TEXT)["counts"]
    assert ask("GET /v1/tasks/{task}/step", task, name=TEXT)["value"] == TEXT
    ask("POST /v1/output", runs=[{"task": task, **run, "chunks": [{"data": TEXT}]}])
    assert ask.stream("GET /v1/watch/output/{task}", task)("chunk")["data"] == TEXT
    assert ask("GET /v1/output/{task}", task)["items"][0]["data"] == TEXT
    assert ask("POST /v1/tasks/{task}/save", task, **run, value=TEXT)["counts"]
    ask("POST /v1/tasks/{task}/wait", task, **run, name="paid", kind="event", types=["paid"])
    assert ask("POST /v1/tasks/{task}/await", task, **run, names=[TEXT])["steps"][0]["name"] == TEXT
    assert ask("POST /v1/tasks/{task}/suspend", task, **run, names=["paid"])["counts"]
    assert ask("GET /v1/tasks/{task}/replay", task)["saved"] == TEXT
    assert ask("POST /v1/skills/{skill}/wake", "nobody")["items"] == []
    code = {"to": "next", "agent": "shop", "rename": {"pay": "charge"}}
    assert ask("POST /v1/skills/{skill}/accept", "nobody", **code)["tasks"] == 0
    assert ask("POST /v1/tasks/{task}/accept", task, **code)["builds"][0]["to"] == "next"
    assert ask("GET /v1/stranded")["items"] == []
    assert ask("POST /v1/tasks/{task}/wake", task)["items"] == [task]
    run = {"epoch": worker("task")["epoch"]}
    ask("POST /v1/tasks/{task}/wait", task, **run, name="paid", kind="event", types=["paid"])
    assert ask("POST /v1/tasks/{task}/suspend", task, **run, names=["paid"])["counts"]
    ask("POST /v1/events", type="paid")
    resumed = worker("task")
    assert (len(resumed["steps"]), resumed["saved"]) == (2, TEXT), resumed
    held = {"epoch": resumed["epoch"], "calls": [{"name": "l", "kind": "lock"}]}
    assert ask("POST /v1/tasks/{task}/admit", task, **held)["admitted"][0]["recorded"] == "l"
    ask("POST /v1/tasks/{task}/wait", task, epoch=resumed["epoch"], name="l", kind="lock", key="k")
    assert ask("GET /v1/task-locks")["items"][0]["holder"] == task
    ask("POST /v1/tasks/{task}/fail", task, epoch=resumed["epoch"], retry=False)
    until(lambda: ask("GET /v1/tasks/{task}", "second")["state"] == "dead")
    assert ask("POST /v1/dead-letters/{task}/requeue-graph", task)["count"] == 2


def costs(ask):
    ask("POST /v1/limits/{limit}", "tokens", amount=100)
    worker = ask.stream("POST /v1/serve", skill=["answer"], exact=True)  # as workers of 0.4.0
    task = ask("POST /v1/tasks", skill="answer", key="costly")["id"]
    run = {"epoch": worker("task")["epoch"]}
    assert ask("POST /v1/tasks/{task}/usage", task, **run, model=TEXT, input_tokens=7)["counts"]
    ask("POST /v1/tasks/{task}/charge", task, **run, limit="tokens", amount=7, id="first")
    assert ask("GET /v1/limits/{limit}", "tokens")["spent"] == 7
    ask("POST /v1/tasks/{task}/settle", task, status=400, **run, limit="tokens", id="no", spent=1)
    assert ask("GET /v1/tasks/{task}/cost", task)["models"][0]["model"] == TEXT
    ask("POST /v1/tasks/{task}/finish", task, **run)


def schedules(ask):
    schedule = "/v1/schedules/{schedule}"
    made = ask("POST " + schedule, "a/b", skill="rare", payload=TEXT, cron="0 0 29 2 */7")
    assert ask(f"POST {schedule}/pause", "a/b")["next_at"] is None
    task = ask(f"POST {schedule}/run", "a/b")
    assert ask(f"POST {schedule}/resume", "a/b")["next_at"] == made["next_at"]
    assert ask("GET " + schedule, "a/b")["last_at"] == task["scheduled_at"]
    assert ask("GET /v1/schedules")["items"][0]["payload"] == TEXT
    ask("DELETE " + schedule, "a/b")


def bids(ask):
    session = "ef" * 16
    worker = ask.stream("GET /v1/serve", skill="paint", bidder="true", session=session)
    ask("POST /v1/tasks", skill="paint", bid_within_ms=10_000)
    assert ask("POST /v1/bids/{request}", worker("bid")["id"], bid={"cost": 2})["counts"]
    task = worker("task")
    assert ask("POST /v1/tasks/{task}/decline", task["id"], epoch=task["epoch"])["counts"]
    ask("POST /v1/tasks", skill="paint", bid_within_ms=10_000)
    assert ask("POST /v1/bids/{request}/fail", worker("bid")["id"], reason=TEXT)["counts"]
    ask("POST /v1/tasks", skill="paint", bid_within_ms=10_000)
    answer = {"request": worker("bid")["id"], "bid": {"declined": True, "reason": TEXT}}
    assert ask("POST /v1/bid-answers", items=[answer])["items"][0]["counts"]
    assert ask("POST /v1/ask", skill="nobody", within_ms=1, fallback=TEXT)["value"] == TEXT
    assert ask("POST /v1/ask-all", skill="nobody", agents=["ann"], within_ms=1, merge="median",
               fallback=None)["missing"]["ann"]
    assert len(ask("POST /v1/bids", skill="echo")["items"]) == 1
    assert any(each["workers"] for each in ask("GET /v1/agents")["items"])
    assert ask("POST /v1/session/drain", session=session)["counts"]
    ask.stream("GET /v1/consultations", agent="judge", topic="conflict", session=session)("ready")
    ask("POST /v1/consultations/{consultation}", "none", status=412, value=1)
    ask("POST /v1/consultations/{consultation}/fail", "none", status=412, reason=TEXT)
    ask("POST /v1/session/drain-consultations", session=session, topic="conflict")


def features(ask):
    value = "GET /v1/features/{feature}/value"
    server = ask.stream("GET /v1/features/{feature}/serve", "clv", fingerprint="a", session="s")
    server("ready")
    with concurrent.futures.ThreadPoolExecutor() as pool:
        failed = pool.submit(ask, value, "clv", status=500, subject=TEXT)
        ask("POST /v1/computations/{computation}/fail", server("compute")["id"], reason=TEXT)
        assert TEXT in failed.result()["message"]
        computed = pool.submit(ask, value, "clv", subject=TEXT)
        ask("POST /v1/computations/{computation}/finish", server("compute")["id"], value=7)
        assert computed.result()["value"] == 7
    assert ask("GET /v1/features")["items"][0]["values"] == 1
    assert ask("GET /v1/features/{feature}/values", "clv")["items"][0]["subject"] == TEXT
    ask("POST /v1/features/{feature}/drain", "clv", session="s")
    unserved = ask(value, "clv", status=404, subject=TEXT, max_age_ms=0, within_ms=0)
    assert unserved["current"]["value"] == 7
    assert ask("DELETE /v1/features/{feature}/value", "clv", subject=TEXT)["removed"]
    assert ask("DELETE /v1/features/{feature}", "clv")["removed"]
    assert server("error")["name"] == "feature_missing"


def causes(ask):
    trace = ask("POST /v1/traces", reason="a complaint", agent="ann")
    ask("PUT /v1/state/{key}", "explained", value=1, agent="bob", trace=trace["traceparent"])
    assert ask("GET /v1/why/{thing}", "explained")["items"][0]["id"] == trace["step"]
    assert ask("GET /v1/why/{thing}", "explained", format="otlp")["resourceSpans"]
    assert ask("GET /v1/map")["steps"] > 0
    assert ask("GET /v1/audit")["ok"]


def mismatches(ask):
    """The comparison with the document notices each kind of difference."""
    written = ask("PUT /v1/state/{key}", "mismatch", value=1)
    for wrong in ({**written, "extra": 1}, {**written, "copies": "1"}, {**written, "copies": None},
                  {"version": written["version"]}):
        assert ask.api.differences("PUT /v1/state/{key}", 200, "application/json", wrong), wrong


def clients(folder):
    found = {"curl": by_curl, "http.client": by_http_client, "urllib": by_urllib}
    if sized(False, small=True):  # Go compiles its library, and Node.js starts for each request
        return found
    if shutil.which("node"):
        # Node.js would parse these certificates at each of its starts, and no request uses TLS.
        os.environ.pop("NODE_EXTRA_CA_CERTS", None)
        found["Node"] = by_program("node", CLIENTS + "/ask.js")
    if shutil.which("go"):
        subprocess.run(["go", "build", "-o", folder + "/ask", CLIENTS + "/ask.go"], check=True)
        found["Go"] = by_program(folder + "/ask")
    for missing in {"Node", "Go"} - found.keys():
        print(f"skipped: {missing} is not installed")
    return found


def main():
    with tempfile.TemporaryDirectory() as folder:
        for name, client in clients(folder).items():
            with contextlib.ExitStack() as stack:
                ask = Talk(client, stack)
                for part in (node, state, events, mail, agreement, limits, tasks, bids, features,
                             schedules, steps, costs, causes, mismatches):
                    part(ask)
                ask("POST /v1/leave")
                assert ask.node.wait(PATIENCE) == 0
                assert not ask.left, f"the story leaves out {sorted(ask.left)}"
            print(f"{name}: {len(ask.api.routes)} routes", flush=True)


if __name__ == "__main__":
    sys.exit(main())
