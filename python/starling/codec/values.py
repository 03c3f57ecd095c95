"""Values as JSON text and back. A map of one key stands for each value that JSON lacks:

    bytes                          {"$base64": "AP8="}
    a text that is no UTF-8        {"$base64-text": "/w=="}
    infinities and not-a-number    {"$double": "-Infinity"}
    a map that looks like those    {"$map": [["$base64", "a user's own"]]}

The program `starling` writes them in the same way. Most values need none of these forms and are
only checked, not copied. `encoding.py` converts dataclasses and other typed values.
"""

from __future__ import annotations

import binascii
import json
import math
import re
from base64 import b64decode, b64encode
from collections.abc import Callable, Iterable
from contextlib import suppress
from json.encoder import encode_basestring
from typing import Any, TypeAlias

from ..named_errors import BodyTooLarge, NumberInexact, TextNotUtf8, ValueTooDeep, ValueTooLong
from .encoding import TooDeep, is_typed, plain

LEVELS_MAX = 15  # of lists and maps in a value
LONG_TEXT = 1024  # characters from which _quoted() is faster than the JSON encoder

# What a call raises when it cannot carry a value: sending it again would not help.
UNFIT = (TypeError, NumberInexact, TextNotUtf8, ValueTooDeep, ValueTooLong, BodyTooLarge)

_Path: TypeAlias = tuple[str | int, ...]

_REQUEST_LEVELS = LEVELS_MAX + 5  # a request wraps its values; the node checks the exact limit
_INT_MIN, _INT_MAX = -(2**63), 2**63 - 1
_SURROGATE = re.compile(r"[\ud800-\udfff]")
_FORMS = {"$base64", "$base64-text", "$double", "$map"}
_decode_first = json.JSONDecoder().raw_decode
_UNESCAPED = bytes(byte for byte in range(32, 256) if byte not in b'"\\')
_USUAL_ESCAPES = b'\\"\n\r\t'  # the backslash is replaced first


class PlainList(list[Any]):
    """Its items have only types that JSON keeps, so to_json() does not check them."""

    __slots__ = ()


class Encoded(str):
    """The JSON of a value, which to_json() inserts as it is. Only prepared() makes one."""

    __slots__ = ()


_UNLIMITED = {float, bool, type(None)}
_CHECKED = {*_UNLIMITED, PlainList}
_BUILT_IN = (str, int, float, bytes, bytearray, list, tuple, dict)


def _quoted(text: str) -> str:
    """Equals encode_basestring(), which is slow for a long string with few escapes."""
    if len(text) < LONG_TEXT or type(text) is not str or not text.isascii():
        return text if type(text) is Encoded else encode_basestring(text)
    if escaped := text.encode().translate(None, _UNESCAPED):
        if 16 * len(escaped) > len(text) or escaped.translate(None, _USUAL_ESCAPES):
            return encode_basestring(text)
        for byte in _USUAL_ESCAPES:
            if byte in escaped:
                text = text.replace(chr(byte), encode_basestring(chr(byte))[1:-1])
    return f'"{text}"'


def _encoder(quote: Callable[[str], str]) -> Callable[[Any], str]:
    """JSONEncoder.encode() builds a C encoder for each value. This builds one for all."""
    usual = json.JSONEncoder(
        separators=(",", ":"), ensure_ascii=False, allow_nan=False, check_circular=False
    )
    try:
        chunks = vars(json.encoder)["c_make_encoder"](
            None, usual.default, quote, None, ":", ",", False, False, False
        )
        chunks({}, 0)
    except (KeyError, TypeError):  # the function is not a documented part of Python
        return usual.encode
    return lambda value: "".join(chunks(value, 0))


_encode, _encode_long = _encoder(encode_basestring), _encoder(_quoted)
_CAN_INSERT = _encode_long(Encoded("0")) == "0"


def to_json(value: Any) -> bytes:
    """Encodes a request, or refuses a value in it that would not come back as it was given.

    Raises TypeError for an unsupported type (a set, a file) and for a map key that is not a string,
    and NumberInexact, TextNotUtf8 or ValueTooDeep. A tuple is sent as a list.
    """
    long_texts: list[str] = []
    try:
        spelt = _spelt(value, (), _REQUEST_LEVELS, long_texts)
        return (_encode_long if long_texts else _encode)(spelt).encode()
    except ValueError:
        pass  # infinities, NaN and surrogates need the slow path
    return _encode_long(_spelt(value, ())).encode()


def prepared(value: Any) -> tuple[Any, Encoded] | None:
    """A copy of the value as a node returns it, with sorted keys, and the JSON of that copy.

    Returns None for a value that needs a form or may be refused, which is left to to_json().
    """
    long_texts: list[str] = []
    try:
        copy = _sorted_copy(value, LEVELS_MAX, long_texts)
        text = (_encode_long if long_texts else _encode)(copy)
        if not text.isascii():
            text.encode()  # without surrogates, characters have the order of their bytes
    except (TypeError, ValueError, TooDeep):
        return None
    return (copy, Encoded(text)) if _CAN_INSERT else None


def _sorted_copy(value: Any, levels: int, long_texts: list[str]) -> Any:
    """Raises TypeError for a part that JSON does not keep, unless the encoder fails on it too."""
    kind = type(value)
    if kind is dict and levels:
        copy = {}
        for key in sorted(value):
            if type(key) is not str or key in _FORMS:
                raise TypeError
            item = value[key]
            kind = type(item)
            if (kind is str and len(item) < LONG_TEXT) or (
                kind is int and _INT_MIN <= item <= _INT_MAX
            ):
                copy[key] = item  # the usual members need no call
            else:
                copy[key] = _sorted_copy(item, levels - 1, long_texts)
        return copy
    if (kind is list or kind is tuple) and levels:
        levels -= 1
        return [x if type(x) is float else _sorted_copy(x, levels, long_texts) for x in value]
    if kind in _UNLIMITED or (kind is int and _INT_MIN <= value <= _INT_MAX):
        return value
    if kind is str:
        if len(value) >= LONG_TEXT:
            long_texts.append(value)
        return value
    if isinstance(value, _BUILT_IN) or not is_typed(value):
        raise TypeError
    return _sorted_copy(plain(value), levels, long_texts)


def snapshot(name: str, value: Any) -> Any:
    """A deep copy of a value that is sent later. Raises now what to_json() would raise then."""
    _spelt(value, (name,), LEVELS_MAX + 1)
    return from_json(to_json(value))


def from_json(text: bytes) -> Any:
    string = text.decode()
    if "$" in string and '{"$' in string:  # the search for one character is much faster
        return json.loads(string, object_hook=_meant)
    if string[:1] == "{":  # skips the two searches for whitespace that loads() makes
        value, end = _decode_first(string)
        if string[end:] in ("", "\n"):
            return value
    return json.loads(string)


def _is_plain(items: Iterable[Any], levels: int, long_texts: list[str]) -> bool:
    """Whether the JSON encoder keeps all of these values as they are, or fails on them.

    It adds the long strings among them to `long_texts`.
    """
    for item in items:
        kind = type(item)
        if kind is str:
            if len(item) >= LONG_TEXT:
                long_texts.append(item)
            continue
        if kind in _CHECKED or (kind is int and _INT_MIN <= item <= _INT_MAX):
            continue
        if kind is dict:
            for key in item:
                if type(key) is not str or key in _FORMS:
                    return False
            item = item.values()
        elif kind is not list:
            if kind is not Encoded:
                return False
            long_texts.append(item)
            continue
        if levels == 0 or (item and not _is_plain(item, levels - 1, long_texts)):
            return False
    return True


def _looks_like_form(value: dict[Any, Any]) -> bool:
    return len(value) == 1 and not _FORMS.isdisjoint(value)


def _spelt(
    value: Any, path: _Path, levels: int = _REQUEST_LEVELS, long_texts: list[str] | None = None
) -> Any:
    """The value with forms where JSON has no word. `path` leads to it, for error messages.

    With `long_texts`, the parts that pass _is_plain() are left to the encoder, which may fail.
    """
    if long_texts is not None and _is_plain((value,), levels - len(path), long_texts):
        return value
    match value:
        case bytes() | bytearray() | memoryview():
            return {"$base64": b64encode(bytes(value)).decode()}
        case str():
            return _spelt_text(value)
        case float() if not math.isfinite(value):
            name = "NaN" if math.isnan(value) else "Infinity" if value > 0 else "-Infinity"
            return {"$double": name}
        case int() if not _INT_MIN <= value <= _INT_MAX:
            bits = value.bit_length()
            raise NumberInexact(
                f"{_where(path)} does not fit a 64-bit integer: "
                + (str(value) if bits <= 256 else f"it has {bits} bits"),
                "send it as a string",
                code="E118",
            )
        case None | int() | float():
            return value
        case list() | tuple() | dict() if len(path) >= levels:
            raise _too_deep(path)
        case list() if _is_finite_floats(value):
            return value
        case list() | tuple():
            return [_spelt(item, (*path, n), levels, long_texts) for n, item in enumerate(value)]
        case dict():
            return _spelt_map(value, path, levels, long_texts)
    return _spelt(_converted(value, path), path, levels, long_texts)


def _is_finite_floats(items: list[Any]) -> bool:
    """A vector needs no look at each element's path."""
    return set(map(type, items)) == {float} and math.isfinite(sum(items))


def _converted(value: Any, path: _Path) -> Any:
    if not is_typed(value):
        raise TypeError(
            f"{_where(path)} has the type {type(value).__name__}, which is not JSON serializable: "
            "use None, bool, int, float, str, bytes, list, dict, a dataclass or a pydantic model"
        )
    try:
        return plain(value)
    except TooDeep:
        raise _too_deep(path) from None


def _too_deep(path: _Path) -> ValueTooDeep:
    return ValueTooDeep(
        f"{_where(path[:1])} has more than {LEVELS_MAX} levels of lists and maps, "
        "or contains itself",
        "flatten it, or send the inner part as a string",
        code="E331",
    )


def _spelt_map(
    value: dict[Any, Any], path: _Path, levels: int, long_texts: list[str] | None
) -> Any:
    pairs = []
    for key, item in value.items():
        if not isinstance(key, str):
            raise TypeError(
                f"the map key {key!r:.60} in {_where(path)} has the type {type(key).__name__}: "
                "map keys must be strings, convert it with str()"
            )
        pairs.append((_spelt_text(key), _spelt(item, (*path, key), levels, long_texts)))
    texts = [key for key, _ in pairs if isinstance(key, str)]
    if len(set(texts)) < len(texts):
        raise TextNotUtf8(
            f"two keys in {_where(path)} differ only in halves of surrogate pairs",
            "cut texts between characters",
            code="E119",
        )
    return {"$map": pairs} if _looks_like_form(value) or len(texts) < len(pairs) else dict(pairs)


def _spelt_text(text: str) -> Any:
    if text.isascii() or not _SURROGATE.search(text := without_halves(text)):
        return text
    return {"$base64-text": b64encode(text.encode(errors="surrogateescape")).decode()}


def without_halves(text: str) -> str:
    """Keeps surrogates only where they stand for bytes that are not UTF-8 (PEP 383)."""
    if not _SURROGATE.search(text):
        return text
    with suppress(UnicodeEncodeError):
        if text.encode(errors="surrogateescape").decode(errors="surrogateescape") == text:
            return text
    return well_formed(text)


def well_formed(text: str) -> str:
    """Joins surrogate pairs, and replaces half of one by U+FFFD, because UTF-8 has no halves.

    Whatever is not a string is left to the check of its caller.
    """
    if not isinstance(text, str) or text.isascii() or not _SURROGATE.search(text):
        return text
    return text.encode("utf-16-le", "surrogatepass").decode("utf-16-le", "replace")


def _where(path: _Path) -> str:
    """("value", "rows", 1) is value['rows'][1]."""
    if not path:
        return "the value"
    return f"{path[0]!r}".strip("'") + "".join(f"[{part!r:.60}]" for part in path[1:])


def _bytes_of(text: str) -> bytes:
    """Raises ValueError unless the text is canonical base64, which is all that a node accepts."""
    raw = b64decode(text, validate=True)
    last = max(len(raw) - 1, 0) // 3  # only the last group can have spare bits or padding
    if b64encode(raw[3 * last :]).decode() != text[4 * last :]:
        raise ValueError("not canonical base64")
    return raw


def _map_of(pairs: list[Any]) -> dict[str, Any]:
    """Raises ValueError when the list has anything but texts with their values, each text once."""
    for pair in pairs:
        if not (isinstance(pair, list) and len(pair) == 2 and isinstance(pair[0], str)):
            raise ValueError("not a map")
    found = dict(pairs)
    if len(found) != len(pairs):
        raise ValueError("a key appears twice")
    return found


def _meant(found: dict[str, Any]) -> Any:
    """The value that a map from the node stands for, or the map itself."""
    if len(found) != 1:
        return found
    ((form, inner),) = found.items()
    try:
        match form, inner:
            case "$base64", str():
                return _bytes_of(inner)
            case "$base64-text", str():
                return _bytes_of(inner).decode(errors="surrogateescape")
            case "$double", "NaN" | "Infinity" | "-Infinity":
                return float(inner)
            case "$map", list():
                return _map_of(inner)
    except (binascii.Error, TypeError, ValueError):
        pass
    return found
