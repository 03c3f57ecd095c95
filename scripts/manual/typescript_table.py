"""The methods of TypeScript's Mesh that make one request, or read the pages of one listing.

A row names a method with its parameters, and its route. The first parameters fill the path. Each
further one is a field, where `text=q` renames the field `q`, and `prefix?` may be omitted. All
other fields become options. Types and documentation come from the OpenAPI document.

A request whose response was lost is sent again only if that cannot have a second effect: it reads,
it has a value for its route's idempotency key, or its row says `sets_state`.
"""

from collections.abc import Mapping
from typing import NamedTuple


class Row(NamedTuple):
    signature: str
    route: str
    # The member of the response that is the result, or "void". By default, that is `items` if the
    # response has nothing else, and otherwise the whole response.
    returns: str = ""
    # The request sets a state that a repetition leaves as it is.
    sets_state: bool = False
    # The milliseconds that the node may need beside the request's own timeouts.
    takes: str = ""
    # The expressions for fields that the caller omits, and for those that are no option.
    defaults: Mapping[str, str] = {}
    fixed: Mapping[str, str] = {}
    # The names of options, where they differ from those of their fields.
    names: Mapping[str, str] = {}
    # It replaces the route's summary.
    doc: str = ""


OMITTED = "undefined"
FRESH_ID = "this.session.freshId()"

# The names of docs/reference/conventions.md.
NAMES = {
    "deadline_ms": "within",
    "expected": "ifVersion",
    "if": "when",
    "in": "project",
    "operation": "id",
    "q": "text",
}
# The OpenAPI document allows any JSON in these fields.
TYPES = {
    "amount": "api.Amount",
    "parameters": "readonly unknown[] | Record<string, unknown>",
    "policy": "object",
    "prefer": 'OfferOptions["prefer"]',
    "schema": "object | boolean",
    "spent": "api.Amount",
    "vector": "readonly number[] | Float32Array | Float64Array",
    "POST /v1/marks/{key} amount": "number",
}
# In these fields, a node takes zero for the default, or for no limit.
LIMITS = {"deadline_ms", "duration_ms", "run_limit_ms", "timeout_ms", "ttl_ms", "within_ms"}

REGISTER = "POST /v1/registers/{register}"

# fmt: off
TABLE = [
    # The node and its mesh.
    Row("status()", "GET /v1/status"),
    Row("metrics()", "GET /metrics"),
    Row("members()", "GET /v1/members"),
    Row("agents()", "GET /v1/agents"),
    Row("overview()", "GET /v1/overview"),
    Row("why(thing)", "GET /v1/why/{thing}", takes="5000", fixed={"format": OMITTED}),
    Row("causeMap()", "GET /v1/map", takes="5000", names={"window_ms": "since"}),
    Row("find(text=q)", "GET /v1/find"),
    Row("sql(query, parameters?)", "POST /v1/sql", takes="5000"),
    Row("sqlSchema()", "GET /v1/sql/schema"),
    Row("upgradeStatus()", "GET /v1/upgrade"),
    Row("finishUpgrade()", "POST /v1/upgrade/finish", sets_state=True, takes="10_000"),
    Row("cancelUpgrade()", "POST /v1/upgrade/cancel", sets_state=True),

    # State.
    Row("patch(key, changes=value)", "PATCH /v1/state/{key}"),
    Row("history(key)", "GET /v1/history/{key}"),
    Row("prefixes(prefix?)", "GET /v1/state", "prefixes", defaults={"delimiter": '"/"'},
        fixed=dict.fromkeys(["keys_only", "reverse"], OMITTED),
        doc="Yields the prefixes one level below a prefix, and counts their keys."),
    Row("keyRule(key)", "GET /v1/rules/{key}"),
    Row("search(prefix, vector)", "POST /v1/search", "items"),
    Row("mark(key, amount?)", "POST /v1/marks/{key}", "strength"),
    Row("marks(prefix?)", "GET /v1/marks", "items"),
    Row("conflicts(prefix?)", "GET /v1/conflicts"),
    Row("escalations(prefix?)", "GET /v1/escalations"),
    Row("resolveConflict(key, value?)", "POST /v1/resolutions/{key}"),
    Row("checkPolicy(policy)", "POST /v1/policy/check"),
    Row("pushContract(name, schema)", "POST /v1/contracts/{contract}", "contract", sets_state=True),
    Row("contract(name)", "GET /v1/contracts/{contract}"),
    Row("contracts()", "GET /v1/contracts"),
    Row("checkContract(name, value)", "POST /v1/contracts/{contract}/check", "void"),

    # Limits, locks and agreement.
    Row("setLimit(name, amount)", "POST /v1/limits/{limit}", sets_state=True),
    Row("removeLimit(name)", "DELETE /v1/limits/{limit}", "void"),
    Row("limit(name)", "GET /v1/limits/{limit}"),
    Row("limits(prefix?)", "GET /v1/limits"),
    Row("settle(id, spent=amount)", "POST /v1/reservations/{reservation}/settle", sets_state=True),
    Row("returnAmount(reservation, amount)", "POST /v1/reservations/{reservation}/return",
        defaults={"id": FRESH_ID}),
    Row("reconcileLimit(name, node, spent)", "POST /v1/limits/{limit}/reconcile", takes="5000"),
    Row("claims(project=in?)", "GET /v1/claims"),
    Row("leaseInfo(name)", "GET /v1/leases/{lease}"),
    Row("leases(prefix?)", "GET /v1/leases"),
    Row("registerGet(name)", "GET /v1/registers/{register}"),
    Row("registerCas(name, value)", REGISTER, defaults={"operation": FRESH_ID},
        doc="Sets a register. With `ifVersion`, it throws `NotApplied` for another version."),
    Row("registerDelete(name)", REGISTER, defaults={"operation": FRESH_ID},
        fixed={"remove": "true", "value": OMITTED}, doc="Removes the value of a register."),
    Row("registerSettle(name, id=operation)", REGISTER + "/settle", sets_state=True),
    Row("registers(prefix?)", "GET /v1/registers"),
    Row("propose(name, question, choices=options, statusQuo=status_quo)",
        "POST /v1/decisions/{decision}", defaults={"within_ms": "3_600_000"}),
    Row("vote(name, option)", "POST /v1/decisions/{decision}/votes"),
    Row("decisions(prefix?)", "GET /v1/decisions"),
    Row("questions(prefix?)", "GET /v1/questions",
        doc="Yields the open questions of the human inbox, oldest first."),
    Row("answerQuestion(id, answer)", "POST /v1/questions/{id}/answer", sets_state=True),
    Row("withdrawQuestion(id)", "POST /v1/questions/{id}/withdraw", sets_state=True),

    # Events, messages and features.
    Row("groups()", "GET /v1/groups"),
    Row("resetGroup(group, from)", "POST /v1/groups/{group}/reset", "void"),
    Row("removeGroup(group)", "DELETE /v1/groups/{group}", "void"),
    Row("deadEvents()", "GET /v1/dead-events"),
    Row("requeueEvents(group, place?)", "POST /v1/groups/{group}/requeue", "events"),
    Row("dropDeadEvent(group, place)", "POST /v1/groups/{group}/drop", "void"),
    Row("message(id)", "GET /v1/mail/{id}", names={"agent": "to"}),
    Row("messages()", "GET /v1/mail"),
    Row("acknowledge(id)", "POST /v1/mail/{id}/read"),
    Row("getFeature(name, subject)", "GET /v1/features/{feature}/value", takes="Infinity",
        defaults={"parent": "this.session.computation"}, names={"within_ms": "timeout"}),
    Row("features()", "GET /v1/features"),
    Row("featureValues(name)", "GET /v1/features/{feature}/values"),
    Row("removeFeature(name)", "DELETE /v1/features/{feature}", "removed"),
    Row("removeFeatureValue(name, subject)", "DELETE /v1/features/{feature}/value", "removed"),

    # Tasks.
    Row("task(task)", "GET /v1/tasks/{task}"),
    Row("tasks()", "GET /v1/tasks", fixed={"counts": OMITTED}),
    Row("taskCounts()", "GET /v1/tasks", "counts", doc="Counts tasks by their state.",
        fixed={"counts": "true", "max": "1"} | dict.fromkeys(["after", "newest"], OMITTED)),
    Row("taskStep(task, name)", "GET /v1/tasks/{task}/step"),
    Row("taskCost(task)", "GET /v1/tasks/{task}/cost", takes="15_000"),
    Row("taskLocks(prefix?)", "GET /v1/task-locks"),
    Row("cancel(task, reason?)", "DELETE /v1/tasks/{task}", sets_state=True),
    Row("strandedTasks(skill?)", "GET /v1/stranded"),
    Row("bids(skill, payload?)", "POST /v1/bids", takes="1000"),
    Row("pause(skill, duration=duration_ms?)", "POST /v1/pauses/{skill}"),
    Row("resume(skill)", "DELETE /v1/pauses/{skill}", "was_paused"),
    Row("pauses()", "GET /v1/pauses"),
    Row("schedule(name, skill, payload?)", "POST /v1/schedules/{schedule}", sets_state=True),
    Row("unschedule(name)", "DELETE /v1/schedules/{schedule}", "void"),
    Row("pauseSchedule(name)", "POST /v1/schedules/{schedule}/pause", sets_state=True),
    Row("resumeSchedule(name)", "POST /v1/schedules/{schedule}/resume", sets_state=True),
    Row("runSchedule(name)", "POST /v1/schedules/{schedule}/run"),
    Row("scheduleInfo(name)", "GET /v1/schedules/{schedule}"),
    Row("schedules(prefix?)", "GET /v1/schedules"),
    Row("deadLetters()", "GET /v1/dead-letters"),
    Row("deadLetter(task)", "GET /v1/dead-letters/{task}"),
    Row("requeueDeadLetter(task)", "POST /v1/dead-letters/{task}/requeue"),
    Row("requeueWithDependents(task)", "POST /v1/dead-letters/{task}/requeue-graph"),
    Row("dropDeadLetter(task)", "DELETE /v1/dead-letters/{task}"),
]
# fmt: on
