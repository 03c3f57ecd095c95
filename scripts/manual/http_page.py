"""The route reference, from `starling openapi`.

The OpenAPI document does not describe response bodies. routes.toml adds them, and puts the routes
in reading order.
"""

import tomllib
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from . import markdown as md
from .sources import Program, SourceError

Json = dict[str, Any]

INTRODUCTION = """This page lists every route and its request fields. The
[HTTP guide](../guides/http.md) explains how to connect and how fields are encoded, and
[HTTP responses](http-responses.md) describes the documents that the routes return. Fields whose
names end in `_ms` are durations in milliseconds."""


def type_name(schema: Json) -> str:
    if schema.get("type") == "array":
        return f"array of {type_name(schema['items'])}s"
    return str(schema.get("type", "any"))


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
        kind = type_name(field["schema"]) + (", required" if field.get("required") else "")
        yield f"`{field['name']}`", field["in"], kind, md.escape(field["description"])


def render(program: Program) -> str:
    operations = {
        f"{method.upper()} {path}": operation
        for path, methods in program.json("openapi")["paths"].items()
        for method, operation in methods.items()
    }
    sections = tomllib.loads(Path(__file__).with_name("routes.toml").read_text(encoding="utf-8"))
    listed = {route for routes in sections.values() for route in routes}
    if differing := sorted(listed ^ operations.keys()):
        raise SourceError(
            f"the program and scripts/manual/routes.toml differ in {', '.join(differing)}; "
            "add or remove these routes in that file"
        )
    blocks = [md.wrap(INTRODUCTION)]
    for section, routes in sections.items():
        blocks.append(f"## {section}")
        for route, response in routes.items():
            blocks += [
                f"### `{route}`",
                md.wrap(md.sentence(operations[route]["summary"])),
                md.table(("Field", "In", "Type", "Description"), field_rows(operations[route])),
                md.wrap(f"Response: {response.replace('](#', '](http-responses.md#')}."),
            ]
    return md.page("HTTP routes", "`starling openapi`", blocks)
