"""What the client reads from pydantic's description of a model: field names and a JSON Schema.

Only code that already has a pydantic type calls this module, so pydantic is installed.
"""

from __future__ import annotations

import functools
import importlib
from collections.abc import Iterator
from enum import Flag
from typing import Any, TypeAlias

_Node: TypeAlias = dict[str, Any]  # of a core schema or a JSON Schema

_RECORDS = ("model-fields", "dataclass-args", "typed-dict")
_NOT_SCHEMAS = ("metadata", "serialization", "default", "config", "expected")


def _fields_of(record: _Node) -> list[tuple[str, _Node]]:
    fields = record["fields"]
    return list(fields.items()) if isinstance(fields, dict) else [(f["name"], f) for f in fields]


def _sent_as(name: str, field: _Node) -> str:
    return str(field.get("serialization_alias") or name)


def _is_read_back(name: str, field: _Node, config: _Node) -> bool:
    """Whether validation looks for a field under the name that serialization gives it."""
    alias, sent = field.get("validation_alias"), _sent_as(name, field)
    if alias is None or config.get("validate_by_alias") is False:
        return sent == name
    if sent == name and (config.get("validate_by_name") or config.get("populate_by_name")):
        return True
    return alias in (sent, [sent]) or (isinstance(alias, list) and [sent] in alias)


def lost_fields(node: Any, config: _Node, owner: str) -> Iterator[str]:
    """Describes each field in a core schema that would not survive being sent and decoded."""
    if isinstance(node, list | tuple):
        for each in node:
            yield from lost_fields(each, config, owner)
    if not isinstance(node, dict):
        return
    kind = node.get("type")
    if kind in ("model", "dataclass", "typed-dict"):
        if "serialization" in node:
            return  # the class has its own serializer, which chooses the names
        config, owner = node.get("config", config), getattr(node.get("cls"), "__name__", owner)
    if kind not in _RECORDS:
        parts = [each for key, each in node.items() if key not in _NOT_SCHEMAS]
        yield from lost_fields(parts, config, owner)
        return
    for name, field in _fields_of(node):
        if field.get("serialization_exclude"):
            if field["schema"]["type"] != "default" and field.get("required", True):
                yield f"{owner}.{name} is required but has exclude=True: give it a default"
        elif not _is_read_back(name, field, config):
            yield (
                f"{owner}.{name} is written as {_sent_as(name, field)!r} but read under another "
                "name: give it one name for both with Field(alias=...)"
            )
        else:
            yield from lost_fields(field["schema"], config, owner)


def keys_of(kind: Any, fields: dict[str, Any]) -> frozenset[str] | None:
    """The keys that a model reads from a map, or None if it may read any."""
    config = getattr(kind, "model_config", None) or getattr(kind, "__pydantic_config__", {})
    if getattr(kind, "__pydantic_root_model__", False) or config.get("extra") == "allow":
        return None
    keys = set(fields)
    for field in fields.values():
        alias = field.validation_alias or field.alias
        keys.update(getattr(each, "path", [each])[0] for each in getattr(alias, "choices", [alias]))
    return frozenset(filter(None, keys))


def json_schema_of(adapter: Any, **options: Any) -> _Node:
    """pydantic's JSON Schema, corrected where it would refuse what this client sends."""
    return dict(adapter.json_schema(schema_generator=_generator(), **options))


@functools.cache
def _generator() -> type:
    base: Any = importlib.import_module("pydantic.json_schema").GenerateJsonSchema

    class Generator(base):  # type: ignore[misc]
        def bytes_schema(self, schema: _Node) -> _Node:
            return {}  # JSON Schema has no type for bytes

        def enum_schema(self, schema: _Node) -> Any:
            is_flag = issubclass(schema["cls"], Flag)
            return {"type": "integer"} if is_flag else super().enum_schema(schema)

        def dict_schema(self, schema: _Node) -> Any:
            found = super().dict_schema(schema)
            keys = found.get("propertyNames", {}).get("$ref")
            if keys and self.get_schema_from_definitions(keys).get("type") != "string":
                del found["propertyNames"]  # keys are sent as strings
            return found

        def model_fields_schema(self, schema: _Node) -> Any:
            fields = {name: self._as_sent(name, each) for name, each in _fields_of(schema)}
            return super().model_fields_schema(schema | {"fields": fields})

        def dataclass_args_schema(self, schema: _Node) -> Any:
            fields = [self._as_sent(name, each) for name, each in _fields_of(schema)]
            return super().dataclass_args_schema(schema | {"fields": fields})

        def _as_sent(self, name: str, field: _Node) -> _Node:
            """Of the names that a field accepts, the schema gets the one that is sent."""
            if not _is_read_back(name, field, self._config.config_dict):
                return field
            return field | {"validation_alias": _sent_as(name, field)}

    return Generator


def require_tags(node: Any, definitions: _Node) -> None:
    """Makes the tag of each tagged union in a JSON Schema required, even if it has a default.

    Otherwise an object without the tag would match every member, and a node could not decide
    whether a later version is compatible.
    """
    if isinstance(node, dict) and isinstance(node.get("oneOf"), list):
        members = list(_members_of(node, definitions, set()))
        for tag in _tags_of(node, members):
            for each in members:
                if tag in each["properties"] and tag not in each.setdefault("required", []):
                    each["required"].append(tag)
    if isinstance(node, dict | list):
        for each in node.values() if isinstance(node, dict) else node:
            require_tags(each, definitions)


def _members_of(node: Any, definitions: _Node, seen: set[str]) -> Iterator[_Node]:
    if not isinstance(node, dict):
        return
    if "properties" in node:
        yield node
    elif (reference := node.get("$ref")) and reference not in seen:
        seen.add(reference)
        yield from _members_of(definitions.get(reference.rpartition("/")[2]), definitions, seen)
    for each in node.get("oneOf", ()):
        yield from _members_of(each, definitions, seen)


def _tags_of(union: _Node, members: list[_Node]) -> list[str]:
    if isinstance(named := union.get("discriminator"), dict):
        return [named["propertyName"]]
    names = members[0]["properties"] if len(members) > 1 else ()
    return [n for n in names if all("const" in each["properties"].get(n, ()) for each in members)]
