"""The references of the routes and of their responses, from `starling openapi`."""

from collections.abc import Iterator
from typing import Any

from . import markdown as md
from .sources import Program, SourceError

Json = dict[str, Any]

INTRODUCTION = """This page lists every route and its request fields. The
[HTTP guide](../guides/http.md) explains how to connect and how fields are encoded, and
[HTTP responses](http-responses.md) describes the documents that the routes return. Fields whose
names end in `_ms` are durations in milliseconds, except the times `at_ms` and `since_ms`. Each
route names the scopes with which an
[access token](../operations/security.md#access-tokens) may use it; `admin` includes all others."""

ALL_SCOPES = 6

RESPONSES_INTRODUCTION = """This page describes the JSON documents that the [routes](http.md)
return, under their names in the OpenAPI document. Commands print the same documents with `--json`.
A member whose name ends in `_ms` is a duration in milliseconds unless stated otherwise, and a
timestamp is an RFC 3339 string.
A node id has 64 hexadecimal digits. Integers have 64 bits, which
[JavaScript clients](../guides/typescript.md#large-integers) must allow for."""

# The routes of each section, by the first word of the path after /v1, or by method and path.
SECTIONS = {
    "Node and members": "status, ready, members, endpoints, GET /v1/events, "
    "mesh, leave, admit, backup, upgrade, "
    "recover, disturb, connect, doctor, healthz, readyz, metrics",
    "Overview and feed": "overview, feed",
    "Access tokens": "tokens, token, console",
    "State": "state, transactions, snapshot, history, export, import, GET /v1/watch, policy, rules",
    "Search": "find, search",
    "Marks": "marks",
    "Conflicts": "conflicts, escalations, resolutions",
    "SQL": "sql",
    "Contracts": "contracts",
    "Events": "events, groups, dead-events",
    "Messages": "mail, inbox",
    "Causes": "why, map, traces, audit",
    "Limits": "limits, reservations",
    "Registers, leases, decisions and claims": "registers, leases, holds, acts, watch, decisions, "
    "claims",
    "Agents": "agents, session",
    "Tools for language models": "tools",
    "Tasks": "tasks, stranded, task-locks, skills, serve, output, GET /v1/watch/output/{task}, "
    "dead-letters, pauses",
    "Schedules": "schedules",
    "Asks": "ask, ask-all",
    "Votes and questions": "votes, questions, consultations",
    "Features": "features, computations",
    "Bids": "bids, bid-answers",
}
TOPICS = [(topic, name) for name, topics in SECTIONS.items() for topic in topics.split(", ")]


def type_name(schema: Json, page: str = "") -> str:
    """A type in words. Named types link to their heading on `page`."""
    if "$ref" in schema:
        name = schema["$ref"].rpartition("/")[2]
        return f"[{name}]({page}#{md.anchor(name)})"
    if "anyOf" in schema:
        return " or ".join(type_name(each, page) for each in schema["anyOf"])
    if "enum" in schema:
        return ", ".join(f"`{each}`" for each in schema["enum"])
    if "const" in schema:
        return f"`{str(schema['const']).lower()}`"
    kind = schema.get("type", "any")
    if isinstance(kind, list):
        return " or ".join(type_name({**schema, "type": each}, page) for each in kind)
    if kind == "array":
        plural = "s" if "type" in schema["items"] else ""
        return f"array of {type_name(schema['items'], page)}{plural}"
    return "timestamp" if kind == "string" and schema.get("format") == "date-time" else str(kind)


def field_rows(operation: Json) -> Iterator[tuple[str, str, str, str]]:
    fields = [each for each in operation.get("parameters", []) if each["in"] != "path"]
    if body := operation.get("requestBody"):
        schema = body["content"]["application/json"]["schema"]
        required = schema.get("required", [])
        fields += [
            {**field, "name": name, "in": "body", "required": name in required, "schema": field}
            for name, field in schema["properties"].items()
        ]
    for field in sorted(fields, key=lambda each: not each.get("required")):
        kind = type_name(field["schema"], "http-responses.md")
        kind += ", required" if field.get("required") else ""
        yield f"`{field['name']}`", field["in"], kind, md.escape(field["description"])


def response_text(operation: Json) -> str:
    sentences = []
    for status, response in operation["responses"].items():
        if "$ref" in response:
            continue
        sentences.append("Response:" if status == "200" else f"Status {status}:")
        for media_type, content in response.get("content", {}).items():
            if media_type == "text/plain":
                sentences.append("plain text.")
            elif media_type != "application/problem+json":
                sentences.append(type_name(content["schema"], "http-responses.md") + ".")
        if response["description"] != operation["summary"]:
            sentences.append(md.sentence(response["description"]))
    return md.wrap(" ".join(sentences))


def scope_text(operation: Json) -> str:
    ways = operation["security"]
    scopes = [f"`{way['accessToken'][0]}`" for way in ways if "accessToken" in way]
    if not ways:
        return "It needs no token."
    if not scopes:
        return "It accepts no access token."
    if len(scopes) == ALL_SCOPES:
        return "Scope: any."
    return f"Scope: {' or '.join(scopes[:-1] or scopes)}."


def topic_index(route: str) -> int:
    topics = [topic for topic, _ in TOPICS]
    word = route.split()[1].removeprefix("/v1").split("/")[1]
    if route not in topics and word not in topics:
        raise SourceError(f"{route} has no section; add {word} to scripts/manual/http_page.py")
    return topics.index(route if route in topics else word)


def render(program: Program) -> str:
    operations = {
        f"{method.upper()} {path}": operation
        for path, methods in program.json("openapi")["paths"].items()
        for method, operation in methods.items()
    }
    blocks = [md.wrap(INTRODUCTION)]
    for route in sorted(operations, key=topic_index):
        if (heading := f"## {TOPICS[topic_index(route)][1]}") not in blocks:
            blocks.append(heading)
        blocks += [
            f"### `{route}`",
            md.wrap(f"{md.sentence(operations[route]['summary'])} {scope_text(operations[route])}"),
            md.table(("Field", "In", "Type", "Description"), field_rows(operations[route])),
            response_text(operations[route]),
        ]
    return md.page("HTTP routes", "`starling openapi`", blocks)


def member_rows(schema: Json) -> Iterator[tuple[str, str, str]]:
    for name, member in schema["properties"].items():
        presence = "" if name in schema.get("required", []) else ", optional"
        yield f"`{name}`", type_name(member) + presence, md.escape(member["description"])


def event_rows(schema: Json) -> Iterator[tuple[str, str, str]]:
    for event in schema["oneOf"]:
        name, data = (type_name(event["properties"][part]) for part in ("event", "data"))
        yield name, data, md.escape(event["description"])


def schema_body(schema: Json) -> str:
    if "oneOf" in schema:
        return md.table(("Event", "Data", "Description"), event_rows(schema))
    if "properties" in schema:
        return md.table(("Member", "Type", "Description"), member_rows(schema))
    return md.wrap(f"One of {type_name(schema)}.") if "enum" in schema else ""


def render_responses(program: Program) -> str:
    blocks = [md.wrap(RESPONSES_INTRODUCTION)]
    for name, schema in program.json("openapi")["components"]["schemas"].items():
        blocks += [f"## {name}", md.wrap(md.escape(schema["description"])), schema_body(schema)]
    return md.page("HTTP responses", "`starling openapi`", blocks)
