"""Decodes plain values into the type of an annotation, and derives its JSON Schema."""

from __future__ import annotations

import dataclasses
import functools
import importlib
import typing
from collections import Counter, OrderedDict, abc, deque
from collections.abc import Callable
from contextlib import suppress
from datetime import date, time, timedelta
from decimal import Decimal
from enum import Enum, Flag
from types import NoneType, UnionType
from typing import Annotated, Any, Literal, TypeAlias, TypeVar, Union, get_args, get_origin
from uuid import UUID

from ..client.generics import T, TypeOf
from ..errors import ValueMismatch
from .encoding import adapter_of, is_model
from .models import json_schema_of, keys_of, require_tags
from .scalars import SCALARS
from .scopes import fields_of
from .shapes import (
    Choice,
    Definitions,
    Field,
    Fields,
    Items,
    Later,
    Map,
    Mismatch,
    Model,
    OneOf,
    Own,
    Row,
    Scalar,
    Schema,
    Shape,
)

_Variables: TypeAlias = dict[Any, Any]  # the type that each type variable stands for

_ANY = Shape()
_LISTS: dict[Any, Callable[[Any], Any]] = {
    **{kind: kind for kind in (list, set, frozenset, deque)},
    **dict.fromkeys((abc.Sequence, abc.MutableSequence, abc.Collection, abc.Iterable), list),
    **dict.fromkeys((abc.Set, abc.MutableSet), set),
}
_MAPS: dict[Any, Callable[[Any], Any]] = {
    **{kind: kind for kind in (dict, OrderedDict, Counter)},
    **dict.fromkeys((abc.Mapping, abc.MutableMapping), dict),
}
_QUALIFIERS = {"Required", "NotRequired", "ReadOnly", "Final"}
_CONSTRAINTS = ("pydantic", "annotated_types")  # packages whose Annotated metadata validates


def decode(value: object, type: TypeOf[T]) -> T:
    """Converts a plain value from the mesh into a type, and validates it.

    Use it where no method takes `type=`: `starling.decode(event.data, Order)`.

    Args:
        value: A value as the mesh returns it.
        type: A dataclass, pydantic model or other supported type, or a container or union of them.

    Returns:
        The value as an instance of `type`.

    Raises:
        ValueMismatch: The value does not fit. Its `field` names the wrong part.
        TypeError: The type is not supported.
    """
    return typing.cast(T, decoded(shape_of(type), value, "value"))


def decoded(shape: Shape, value: Any, name: str, of: str = "", changed: str = "no") -> Any:
    """`name` and `of` describe the value in the error: "result.price of task 17: expected"."""
    try:
        return shape.decode(value, {})
    except Mismatch as mismatch:
        path = "".join(map(_step, mismatch.path))
        raise ValueMismatch(
            f"{name}{path}{of and ' of '}{of}: {mismatch.problem}",
            "correct the value or the type, or read it without a type",
            field=path.removeprefix("."),
            value=value,
            changed=changed,
        ) from mismatch.__cause__


def _step(step: str | int) -> str:
    return f".{step}" if isinstance(step, str) and step.isidentifier() else f"[{step!r:.40}]"


def shape_of(annotation: Any) -> Shape:
    """Raises TypeError if the annotation, or that of one of its fields, is not supported."""
    if _is_hashable(annotation):
        return _cached_shape_of(annotation, get_args(annotation))
    return _Builder().shape(annotation, {})


@functools.lru_cache(maxsize=1024)
def _cached_shape_of(annotation: Any, _order: tuple[Any, ...]) -> Shape:
    """Unions with the same members are equal, but their order matters here."""
    return _Builder().shape(annotation, {})


def _is_hashable(annotation: Any) -> bool:
    try:
        hash(annotation)
    except TypeError:
        return False
    return True


def schema_of(annotation: Any) -> Schema:
    """The JSON Schema of the values that are sent for a type."""
    schema = _schema_of(shape_of(annotation))
    require_tags(schema, schema.get("$defs", {}))
    return schema


def _schema_of(shape: Shape) -> Schema:
    if isinstance(shape, Model):
        return json_schema_of(shape.adapter)
    definitions = Definitions()
    schema = shape.schema(definitions)
    reference = schema.get("$ref")
    if reference and repr(reference) not in repr(definitions.schemas):
        schema = definitions.schemas.pop(reference.rpartition("/")[2])
    return schema | {"$defs": definitions.schemas} if definitions.schemas else schema


def has_class(annotation: Any, aliases: tuple[Any, ...] = ()) -> bool:
    """Whether an annotation names a class that a handler gets decoded even without validate=."""
    kind = get_origin(annotation) or annotation
    if kind is Annotated:
        return has_class(get_args(annotation)[0], aliases)
    inner = _aliased(kind)
    if inner is not None and kind not in aliases and has_class(inner, (*aliases, kind)):
        return True
    if isinstance(kind, type) and (
        issubclass(kind, Enum | date | time | timedelta | UUID | Decimal) or is_record(kind)
    ):
        return True
    if kind is Literal:
        return any(isinstance(each, Enum) for each in get_args(annotation))
    if _is_typed_dict(kind) and kind not in aliases:
        with suppress(NameError):  # then no code here can decode its fields
            if any(has_class(each, (*aliases, kind)) for each in fields_of(kind).values()):
                return True
    return any(has_class(each, aliases) for each in get_args(annotation))


def is_record(kind: Any) -> bool:
    """Whether this is a dataclass or a pydantic model."""
    return isinstance(kind, type) and (dataclasses.is_dataclass(kind) or is_model(kind))


def _is_typed_dict(kind: Any) -> bool:
    return isinstance(kind, type) and hasattr(kind, "__required_keys__")


def _aliased(kind: Any) -> Any:
    """The type behind a NewType or a `type` statement, or None."""
    if type(kind).__name__ == "TypeAliasType":
        return kind.__value__
    return kind.__supertype__ if isinstance(kind, typing.NewType) else None


def _filled(annotation: Any, variables: _Variables) -> Any:
    """Replaces the type variables in an annotation."""
    if isinstance(annotation, TypeVar):
        return variables.get(annotation, annotation.__bound__ or Any)
    is_open = get_origin(annotation) is not None or (is_model(annotation) and variables)
    names = getattr(annotation, "__parameters__", ()) if is_open else ()
    return annotation[tuple(_filled(each, variables) for each in names)] if names else annotation


def _variables_by_class(kind: type, arguments: tuple[Any, ...]) -> dict[type, _Variables]:
    """The type variables of a generic class, and those of its bases."""
    own = dict(zip(getattr(kind, "__parameters__", ()), arguments, strict=False))
    found = {kind: own}
    for base in vars(kind).get("__orig_bases__", kind.__bases__):
        if isinstance(origin := get_origin(base) or base, type):
            filled = tuple(_filled(each, own) for each in get_args(base))
            found = _variables_by_class(origin, filled) | found
    return found


def _unqualified(annotation: Any) -> tuple[Any, set[str]]:
    """Takes Required[...], InitVar[...] and the like off the annotation of a field."""
    if isinstance(annotation, dataclasses.InitVar):
        return annotation.type, set()
    name = getattr(get_origin(annotation), "_name", "")
    if name not in _QUALIFIERS:
        return annotation, set()
    inner, names = _unqualified(get_args(annotation)[0])
    return inner, names | {name}


class _Builder:
    """Builds the shape of one annotation."""

    def __init__(self) -> None:
        self._named: list[tuple[Any, Shape]] = []  # classes and aliases, which may be recursive
        self._where = ""  # the field that is being built

    def shape(self, annotation: Any, variables: _Variables) -> Shape:
        annotation = _filled(NoneType if annotation is None else annotation, variables)
        kind, arguments = get_origin(annotation) or annotation, get_args(annotation)
        if kind in (Any, object):
            return _ANY
        if kind is Annotated:
            return self._annotated(annotation)
        if kind in (Union, UnionType):
            return OneOf([self.shape(each, {}) for each in arguments])
        if kind is Literal:
            return Choice(arguments)
        if hasattr(kind, "_starling_decode"):
            return Own(kind, [self.shape(each, {}) for each in arguments])
        is_tuple_class = isinstance(kind, type) and hasattr(kind, "_fields")
        if is_record(kind) or _is_typed_dict(kind) or is_tuple_class or _aliased(kind) is not None:
            return self._named_shape(annotation, kind, arguments)
        if isinstance(kind, type) and (shape := self._builtin(annotation, kind, arguments)):
            return shape
        raise TypeError(
            f"cannot decode values as {annotation!r}{self._where}: use a dataclass, pydantic "
            "model, TypedDict, enum, datetime, UUID, Decimal, JSON type or a container of them"
        )

    def _annotated(self, annotation: Any) -> Shape:
        inner, *notes = get_args(annotation)
        if any(type(each).__module__.startswith(_CONSTRAINTS) for each in notes):
            adapter = importlib.import_module("pydantic").TypeAdapter(annotation)
            return Model(getattr(inner, "__name__", "value"), adapter, frozenset())
        return self.shape(_unqualified(inner)[0], {})

    def _builtin(self, annotation: Any, kind: type, arguments: tuple[Any, ...]) -> Shape | None:
        if kind in SCALARS:
            return SCALARS[kind]
        if issubclass(kind, Enum):
            choice = Choice(kind, kind)
            choice.is_open = issubclass(kind, Flag)
            return choice
        is_bare = annotation in (tuple, typing.Tuple)  # noqa: UP006 - not an annotation
        if kind is tuple and not is_bare and ... not in arguments:
            return Row([self.shape(each, {}) for each in arguments], tuple, len(arguments))
        first, second, *_ = *arguments, Any, Any
        if kind is tuple or kind in _LISTS:
            return Items(self.shape(first, {}), _LISTS.get(kind, tuple))
        if kind in _MAPS:
            return Map(self.shape(first, {}), self.shape(second, {}), _MAPS[kind])
        for base in (str, int, float):
            if issubclass(kind, base):
                like = SCALARS[base]
                convert = functools.partial(_as_subclass, kind, like.convert)
                return Scalar(like.expected, like.accepted, convert, like.described)
        return None

    def _named_shape(self, annotation: Any, kind: Any, arguments: tuple[Any, ...]) -> Shape:
        for known, shape in self._named:
            if known == annotation:
                return shape
        later, index, where = Later(kind.__name__), len(self._named), self._where
        self._named.append((annotation, later))
        if (inner := _aliased(kind)) is not None:
            names = getattr(kind, "__type_params__", ())
            later.shape = self.shape(inner, dict(zip(names, arguments, strict=False)))
        elif is_model(kind):
            fields = getattr(kind, "__pydantic_fields__", None) or getattr(kind, "model_fields", {})
            sent = frozenset(each.alias or name for name, each in fields.items())
            later.shape = Model(kind.__name__, adapter_of(annotation), sent, keys_of(kind, fields))
        else:
            later.shape = self._class(kind, arguments)
        self._named[index], self._where = (annotation, later.shape), where
        return later.shape

    def _class(self, kind: Any, arguments: tuple[Any, ...]) -> Shape:
        try:
            hints = fields_of(kind)
        except NameError as error:
            raise TypeError(
                f"cannot evaluate the annotations of {kind.__name__}: {error}; define or import "
                "that name at the top level of the module, outside `if TYPE_CHECKING`"
            ) from None
        variables = _variables_by_class(kind, arguments)
        fields: dict[str, Field] = {}
        for name, hint in hints.items():
            if (get_origin(hint) or hint) in (typing.ClassVar, dataclasses.KW_ONLY):
                continue
            if name not in getattr(kind, "__dataclass_fields__", hints):
                continue  # an attribute of a base that is not a dataclass
            self._where = f" (the field {kind.__name__}.{name})"
            hint, qualifiers = _unqualified(hint)
            hint = _filled(hint, variables.get(_owner_of(name, kind, variables), {}))
            fields[name] = _field_of(kind, name, hint, qualifiers, self.shape(hint, {}))
        if _is_typed_dict(kind):
            return Fields(kind.__name__, fields, lambda found, whole: whole | found)
        if is_record(kind):
            return Fields(kind.__name__, fields, functools.partial(_instance_of, kind))
        items = [fields[name].shape if name in fields else _ANY for name in kind._fields]
        return Row(items, lambda row: kind(*row), len(items) - len(kind._field_defaults))


def _as_subclass(kind: type, convert: Callable[[Any], Any], value: Any) -> Any:
    return kind(convert(value))


def _owner_of(name: str, kind: type, variables: dict[type, _Variables]) -> type:
    """The class that declares a field, whose type variables its annotation uses."""
    owners = (each for each in kind.__mro__ if each in variables)
    return next((each for each in owners if name in getattr(each, "__annotations__", ())), kind)


def _field_of(kind: Any, name: str, hint: Any, qualifiers: set[str], shape: Shape) -> Field:
    if _is_typed_dict(kind):  # __required_keys__ overlooks qualifiers in strings
        is_required = "Required" in qualifiers or name in kind.__required_keys__
        return Field(shape, is_required and "NotRequired" not in qualifiers)
    if not dataclasses.is_dataclass(kind):
        return Field(shape, True)
    field = kind.__dataclass_fields__[name]
    if not field.init or not field.default is field.default_factory is dataclasses.MISSING:
        return Field(shape, False)
    is_optional = get_origin(hint) in (Union, UnionType) and NoneType in get_args(hint)
    return Field(shape, not is_optional, is_optional)


def _instance_of(kind: Any, found: dict[str, Any], _whole: dict[str, Any]) -> Any:
    fields = kind.__dataclass_fields__
    late = {name: found.pop(name) for name in list(found) if not fields[name].init}
    instance = kind(**found)
    for name, value in late.items():
        object.__setattr__(instance, name, value)  # the class may be frozen
    return instance
