"""Recognizes the parts of an exception that must not be stored: credentials and request bodies."""

from __future__ import annotations

import re
from collections.abc import Mapping
from types import SimpleNamespace
from typing import Any

_SEARCHED_CHARACTERS = 16 * 1024  # a longer text is not stored

_SECRET_NAME = re.compile(
    r"authoriz|cookie|secret|passw|passphrase|credential|signature|(key|token|auth|pwd|dsn)s?$"
    r"|^_*req(uest)?_?(body|data|json|payload|params|content|headers|kwargs)",
    re.IGNORECASE,
).search
_SECRET_TEXT = re.compile(
    r"://[^/\s]*:[^/\s]*@|^(bearer|basic) \S+$|^[sr]k[-_]|PRIVATE KEY"
    r'|(key|token|secret|password|signature)=|(api.?key|token|secret|password)": ?"',
    re.IGNORECASE,
).search
_REQUEST_NAME = re.compile(r"_*req(uest(_?(info|options))?)?", re.IGNORECASE).fullmatch


def is_credential(item: Any) -> bool:
    """`item` is a value, or a pair of a name and a value. A count of tokens is no credential."""
    if type(item) in (tuple, list) and len(item) == 2:
        name, value = item
        name = name.decode("latin-1") if type(name) is bytes else name
        is_named = type(name) is str and bool(_SECRET_NAME(name))
        return (is_named and not isinstance(value, int | float | None)) or is_credential(value)
    text = item.decode("latin-1") if type(item) is bytes else item
    return type(text) is str and bool(_SECRET_TEXT(text[:_SEARCHED_CHARACTERS]))


def holds_credential(plain: Any) -> bool:
    """Searches a value that was decoded from JSON, at any depth."""
    if type(plain) is dict:
        return any(is_credential(item) or holds_credential(item[1]) for item in plain.items())
    return any(map(holds_credential, plain)) if type(plain) is list else is_credential(plain)


def is_request(attached: object) -> bool:
    return "request" in type(attached).__name__.lower()


def without_request_body(name: Any, value: Any) -> Any:
    """If `name` says that `value` is a request, only its method and URL are left."""
    if type(name) is not str or not _REQUEST_NAME(name) or value is None or is_request(value):
        return value
    fields = value if isinstance(value, Mapping) else getattr(value, "__dict__", {})
    kept = {key: fields[key] for key in ("method", "url") if key in fields}
    return kept if isinstance(value, Mapping) else SimpleNamespace(**kept)
