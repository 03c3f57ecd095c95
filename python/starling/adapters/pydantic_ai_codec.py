"""The JSON form of the steps of a durable Pydantic AI agent.

The framework's codec turns bytes into text, and NaN and the infinities into None. In the result of
a tool, this one replaces them with marked strings first, and restores them afterwards.
"""

from __future__ import annotations

import copy
import math
from base64 import b64decode, b64encode
from collections.abc import Callable
from typing import Any

from pydantic_ai import ToolReturn
from pydantic_ai.durable_exec import JSON_CODEC, CallToolResult

_MARK = "\0starling "


class Codec:
    def dump(self, tp: Any, value: Any) -> Any:
        return JSON_CODEC.dump(tp, _in_result(value, _marked) if tp is CallToolResult else value)

    def load(self, tp: Any, payload: Any) -> Any:
        value = JSON_CODEC.load(tp, payload)
        return _in_result(value, _restored) if tp is CallToolResult else value


def _in_result(outcome: Any, change: Callable[[Any], Any]) -> Any:
    """A call has a `result`, or `metadata` if it was deferred."""

    def walk(value: Any) -> Any:
        if isinstance(value, ToolReturn):
            return in_fields(value, "return_value", "metadata")
        if isinstance(value, dict):
            return {key: walk(item) for key, item in value.items()}
        if isinstance(value, list | tuple):
            return [walk(item) for item in value]
        return change(value)

    def in_fields(holder: Any, *names: str) -> Any:
        holder = copy.copy(holder)
        for name in names:
            if hasattr(holder, name):
                setattr(holder, name, walk(getattr(holder, name)))
        return holder

    return in_fields(outcome, "result", "metadata")


def _marked(value: Any) -> Any:
    if isinstance(value, bytes | bytearray):
        return f"{_MARK}bytes {b64encode(value).decode()}"
    if isinstance(value, float) and not math.isfinite(value):
        return f"{_MARK}float {float(value)}"
    if isinstance(value, str) and value.startswith(_MARK):
        return f"{_MARK}str {value}"
    return value


def _restored(value: Any) -> Any:
    if isinstance(value, str) and value.startswith(_MARK):
        kind, _, text = value.removeprefix(_MARK).partition(" ")
        return b64decode(text) if kind == "bytes" else float(text) if kind == "float" else text
    return value
