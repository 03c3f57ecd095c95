"""The generated methods of TypeScript's Mesh, from typescript_table.py and `starling openapi`."""

import re
import textwrap
from collections.abc import Iterator
from dataclasses import dataclass

from .markdown import WIDTH
from .sources import Program, SourceError
from .typescript_routes import NOTICE, Schema, comment, route_schema, type_of
from .typescript_table import LIMITS, NAMES, OMITTED, TABLE, TYPES, Row

STEP = "  "
BODY = STEP * 2
HEAD = """import { Batches } from "../client/batches.js";
import type { OfferOptions } from "../client/offers.js";
import {
  type Abortable, checkGiven, checkOptions, checkPatch, type Duration, limitOf, milliseconds,
  type Returns, textOfDuration, type Valued, withoutMinusZero, withValue,
} from "../options.js";
import { pathOf } from "../values.js";
import type * as api from "./routes.js";

/** The part of `Mesh` whose methods make one request, or read the pages of one listing. */
export class Operations extends Batches {
"""


@dataclass
class Field:
    """One field of a request, and the parameter or option that fills it."""

    field: str
    name: str
    schema: Schema
    is_required: bool
    is_option: bool = True
    default: str = ""


def camel_case(name: str) -> str:
    return re.sub(r"_(.)", lambda found: found[1].upper(), name)


def qualified(schema: Schema) -> str:
    text = " ".join(type_of(schema).split()).removeprefix("| ")
    return re.sub(r'(?<!")\b(?!Record<)([A-Z]\w+)', r"api.\1", text)


def bracketed(head: str, items: list[str], tail: str, indent: str = BODY) -> list[str]:
    """One line if it fits. Otherwise the items have lines of their own."""
    line = f"{indent}{head}{', '.join(items)}{tail}"
    if len(line) <= WIDTH and "\n" not in line:
        return [line]
    inner = indent + STEP
    lines = [f"{inner}{item}," for item in items]
    if not any(":" in item for item in items):
        lines = textwrap.wrap(
            ", ".join(items) + ",", WIDTH, initial_indent=inner, subsequent_indent=inner
        )
    return [indent + head.rstrip(), *lines, indent + tail.lstrip()]


class Method:
    def __init__(self, row: Row, document: Schema) -> None:
        self.row = row
        self.verb, self.path = row.route.split()
        self.name, _, listed = row.signature.removesuffix(")").partition("(")
        self.operation = document["paths"].get(self.path, {}).get(self.verb.lower())
        if not self.operation:
            raise SourceError(f"{self.name}: there is no route {row.route}")
        parts = route_schema(self.operation)["properties"]
        # Of several forms of a response, the first is that of the ordinary request.
        response = parts["response"]
        self.response = (response.get("anyOf") or response.get("oneOf") or [response])[0]
        named = document["components"]["schemas"].get(type_of(self.response), {})
        self.members: Schema = named.get("properties", {})
        self.is_paged = "last" in self.members and "after" not in row.fixed
        self.is_typed = self.verb == "GET" and "value" in self.members
        self.fields = {
            field: Field(field, self._name_of(field), schema, field in part.get("required", ()))
            for part in (parts["query"], parts["body"])
            for field, schema in part["properties"].items()
        }
        parameters = listed.split(", ") if listed else []
        self.in_path = parameters[: self.path.count("{")]
        named_fields = [each.rstrip("?").split("=")[-1] for each in parameters[len(self.in_path) :]]
        if unknown := {*named_fields, *row.defaults, *row.fixed, *row.names} - self.fields.keys():
            raise SourceError(f"{self.name}: {row.route} has no field {min(unknown)}")
        self.positional = [self.fields[each] for each in named_fields]
        for each, text in zip(self.positional, parameters[len(self.in_path) :], strict=True):
            each.name, each.is_option = text.rstrip("?").split("=")[0], False
            each.is_required = not text.endswith("?")
        for each in self.fields.values():
            each.default = row.defaults.get(each.field) or self._signature_in(each)
        self.options = [x for x in self.fields.values() if x.is_option and x.field not in row.fixed]

    def _name_of(self, field: str) -> str:
        names = NAMES | ({"max": "pageSize"} if self.is_paged else {}) | dict(self.row.names)
        return names.get(field) or camel_case(field.removesuffix("_ms"))

    def _signature_in(self, field: Field) -> str:
        """A call has the agent's name and trace, except where those filter what it reads."""
        is_own = self.verb != "GET" or field.is_required or "W3C" in field.schema["description"]
        is_signed = is_own and field.field in ("agent", "trace")
        return f"this.session.signature().{field.field}" * is_signed

    def _sentence(self, text: str) -> str:
        """A description of the HTTP API, with the names that the method has for its fields."""
        names = {x.field: f"`{x.name}`" for x in self.fields.values() if "_" in x.field}
        text = re.sub(r"`?(\w+)`?", lambda found: names.get(found[1], found[0]), text)
        return text[:1].upper() + text[1:].rstrip(".") + "."

    def _description(self, field: Field) -> str:
        if self.is_paged and field.field == "after":
            return "Continues after this cursor, which the HTTP API returns as `last`."
        if self.is_paged and field.field == "max":
            return "How many items one request fetches."
        return self._sentence(field.schema["description"])

    def _converter(self, field: Field) -> str:
        if field.field.endswith("_ms"):
            return "limitOf" if field.field in LIMITS else "milliseconds"
        return "textOfDuration" * (field.field == "window")

    def _declaration(self, field: Field) -> str:
        kind = "Duration" if self._converter(field) else qualified(field.schema)
        if kind == "unknown":
            kind = TYPES.get(f"{self.row.route} {field.field}") or TYPES.get(field.field, kind)
        elif kind.endswith("[]"):
            kind = f"readonly {kind}"
        return f"{field.name}{'?' * (not field.is_required or bool(field.default))}: {kind}"

    def _options(self) -> str:
        kind, indent = "Abortable" + " & Returns<T>" * self.is_typed, BODY + STEP
        members = "".join(
            f"{comment(self._description(each), indent)}{indent}{self._declaration(each)};\n"
            for each in self.options
        )
        is_needed = any(each.is_required and not each.default for each in self.options)
        own = f" & {{\n{members}{BODY}}}" if members else ""
        return f"options: {kind}{own}{' = {}' * (not is_needed)}"

    @property
    def _member(self) -> str:
        is_list = self.is_paged or list(self.members) == ["items"]
        return self.row.returns or "items" * is_list

    def _result(self) -> str:
        if self._member == "void":
            return "void"
        if self.is_paged:
            return qualified(self.members[self._member]["items"])
        if self._member:
            return qualified(self.members[self._member]).removesuffix(" | null")
        if self.is_typed:
            return f"Valued<{qualified(self.response)}, T{' | null' * ('present' in self.members)}>"
        return qualified(self.response)

    def _documentation(self) -> str:
        summary = self.row.doc or self._sentence(self.operation["summary"])
        if self.is_paged:
            summary = re.sub(r",? paginated|a page of ", "", summary)
            summary = re.sub("^(Lists|Returns)", "Yields", summary)
        tags = [f"@param {each.name} {self._description(each)}" for each in self.positional]
        if self._member in self.members.keys() - {"items"} and not self.row.doc:
            tags.append(f"@returns {self.members[self._member]['description']}")
        if not tags:
            return comment(summary, STEP).rstrip()
        texts = [each.replace("*/", "*\\/") for each in (summary, "", *tags)]
        lines = [x for text in texts for x in textwrap.wrap(text, WIDTH - 5) or [""]]
        return "\n".join([f"{STEP}/**", *(f"{STEP} * {x}".rstrip() for x in lines), f"{STEP} */"])

    def _values(self) -> Iterator[str]:
        for each in self.fields.values():
            value = "options." * each.is_option + each.name
            if converter := self._converter(each):
                value = f'{converter}("{each.name}", {value})'
            elif each.field in ("amount", "priority", "spent"):
                value = f"withoutMinusZero({value})"
            if each.default:
                value += f" ?? {each.default}"
            value = self.row.fixed.get(each.field, value)
            if value != OMITTED:
                yield value if value == each.field else f"{each.field}: {value}"

    def _safety(self) -> str:
        """The expression that says whether the request may be sent again."""
        for parameter in self.operation.get("parameters", ()):
            if parameter["name"] == "Idempotency-Key":
                key = parameter["description"].split()[-1]
                return "true" if self.fields[key].default else f"this.session.isKey(fields.{key})"
        reads = {"accessToken": ["read"]} in self.operation["security"]
        return "true" * (self.verb != "GET" and (reads or self.row.sets_state))

    def _body(self) -> Iterator[str]:
        known = [*(each.name for each in self.options), *["returns"] * self.is_typed, "signal"]
        head = f'checkOptions("mesh.{self.name}", options, ['
        yield from bracketed(head, [f'"{each}"' for each in known], "]);")
        required = [each.name for each in self.positional if each.is_required]
        if self.verb == "PATCH":
            yield f'{BODY}checkPatch("mesh.{self.name}", {required[0]});'
        elif required:
            yield from bracketed(f'checkGiven("mesh.{self.name}", {{ ', required, " });")
        if values := list(self._values()):
            yield from bracketed("const fields = { ", values, " };")
        path, fields = f'"{self.path}"', "fields" if values else "{}"
        if self.in_path:
            names = iter(self.in_path)
            parts = [next(names) if "{" in x else f'"{x}"' for x in self.path.split("/")[2:]]
            yield f"{BODY}const path = pathOf({', '.join(parts)});"
            path = "path"
        if self.is_paged:
            member = [f'"{self._member}"'] * (self._member != "items")
            arguments = [path, fields, "options.signal", *member]
            yield from bracketed("return this.session.items(", arguments, ");")
            return
        sending = {"safe": self._safety(), "takes": self.row.takes, "signal": "options.signal"}
        pairs = ", ".join(f"{name}: {value}" for name, value in sending.items() if value)
        yield from self._request([f'"{self.verb}"', path, fields, f"{{ {pairs} }}"])

    def _request(self, arguments: list[str]) -> Iterator[str]:
        head, member = "this.session.request", self._member
        if member == "void" or not (member or self.is_typed):
            yield from bracketed(f"{'await' if member else 'return'} {head}(", arguments, ");")
            return
        kind = qualified(self.response)
        yield from bracketed(f"const response = await {head}<{kind}>(", arguments, ");")
        if self.is_typed:
            yield f'{BODY}return withValue("mesh.{self.name}", response, options);'
        else:
            is_nullable = qualified(self.members[member]) != self._result()
            yield f"{BODY}return response.{member}{f' as {self._result()}' * is_nullable};"

    def text(self) -> str:
        declared = [f"{each}: string" for each in self.in_path]
        declared += [*map(self._declaration, self.positional), self._options()]
        start = "async " * (not self.is_paged) + self.name + "<T = unknown>" * self.is_typed
        result = f"{'AsyncGenerator' if self.is_paged else 'Promise'}<{self._result()}>"
        head = bracketed(f"{start}(", declared, f"): {result} {{", STEP)
        return "\n".join([self._documentation(), *head, *self._body(), STEP + "}\n"])


def render(program: Program) -> str:
    document = program.json("openapi")
    methods = "\n".join(Method(row, document).text() for row in TABLE)
    notice = NOTICE.format(source="typescript_table.py and `starling openapi`")
    return f"{notice}\n{HEAD}{methods}}}\n"
