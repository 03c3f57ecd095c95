"""Decodes the input of a handler as its annotations say.

    def quote(order: Order)                     the payload
    def quote(task: Task[Order])                task.data
    def paid(event: Event[Order])               event.data; list[Event[Order]] for a batch
    def read(message: Message[Order])           message.data

A typed handler is wrapped once, when it is registered. An untyped one is called as it is.
"""

from __future__ import annotations

import functools
import inspect
from collections.abc import Callable, Sequence
from contextlib import suppress
from typing import Any, Literal, TypeAlias, get_args, get_origin

from ..bids import Bid
from ..codec.decoding import decoded, has_class, is_record, schema_of, shape_of
from ..codec.scopes import evaluated
from ..codec.shapes import Shape
from ..codec.stable_values import Defaults, Stable
from ..errors import Invalid, Reject, ValueMismatch
from ..steps.step_log import StepLog
from ..transport.local_node import log
from .handlers import carrier_of, is_async, name_of, parameters_of, task_places

Kind: TypeAlias = Literal["task", "event", "message", "vote"]
_Step: TypeAlias = Callable[[Shape, Any], Any]  # makes one argument of the handler

DEFAULTS_STEP = "starling/defaults-{}"  # numbered, because a deploy may add fields
_STEPS = "_starling_decoders"


class Undecodable(Reject):
    """The input does not match the handler's annotation, so a retry would not help."""


def decoding(handler: Callable[..., Any], kind: Kind, validate: bool = False) -> Callable[..., Any]:
    """Returns the handler, or a wrapper with its signature that decodes the input first.

    The wrapper raises Reject on a mismatch. This function raises Invalid for an annotation that
    must be checked but cannot be.
    """
    steps = _steps_of(handler, kind, validate)
    if not any(steps):
        return handler

    async def call_async(*arguments: Any) -> Any:
        values, record = _prepared(steps, arguments)
        if record is not None:
            await record()
        return await handler(*values)

    def call(*arguments: Any) -> Any:
        values, record = _prepared(steps, arguments)
        if record is not None:
            record()
        return handler(*values)

    wrapper = functools.wraps(handler, updated=())(call_async if is_async(handler) else call)
    vars(wrapper)[_STEPS] = steps
    return wrapper


def payload_shapes_of(function: Callable[..., Any]) -> list[Shape]:
    """The shapes into which a result of decoding() decodes. An untyped handler has none."""
    return [step[1] for step in getattr(function, _STEPS, ()) if step]


def check_input(function: Callable[..., Any], arguments: tuple[Any, ...]) -> None:
    """Raises as a result of decoding() would, but does not call its handler."""
    _prepared(getattr(function, _STEPS, []), arguments)


def payload_schema_of(handler: Callable[..., Any]) -> dict[str, Any]:
    """The JSON Schema of the payload that a skill's handler is annotated with; empty if none."""
    for parameter, is_task in zip(parameters_of(handler) or (), task_places(handler), strict=False):
        with suppress(Exception):  # decoding() reports the annotations that must be understood
            annotation = evaluated(parameter.annotation, handler)
            if is_task:
                annotation = _carried(annotation, handler, "task")
            if annotation is not parameter.empty:
                return dict(schema_of(annotation))
    return {}


def _prepared(
    steps: list[tuple[_Step, Shape] | None], arguments: tuple[Any, ...]
) -> tuple[list[Any], Callable[[], Any] | None]:
    """The handler's arguments, and perhaps the step that records the defaults of a payload."""
    task = next((x for x in arguments if isinstance(getattr(x, "_log", None), StepLog)), None)
    name, earlier = _recorded_defaults(task._log) if task else ("", [])
    values, new = list(arguments[: len(steps)]), list[Any]()
    for index, step in enumerate(steps[: len(values)]):
        if step is not None:
            stable = Stable(step[1], earlier + new) if task else None
            try:
                values[index] = step[0](stable or step[1], values[index])
            except ValueMismatch as mismatch:
                raise Undecodable(mismatch.message) from mismatch
            new += stable.new if stable else ()
    if task and new and task._log.has_choices:
        return values, functools.partial(task.step, name, lambda: new)
    return values, None


def _recorded_defaults(steps: StepLog) -> tuple[str, Defaults]:
    """Also returns a free name. These steps are read, because a replay would count as progress."""
    names: list[str] = []
    while (name := DEFAULTS_STEP.format(len(names) + 1)) in steps.recorded:
        names.append(name)
    if names and len(names) == len(steps.recorded):  # for the handler, the log is empty
        steps.choices.has_replayed = True
    return name, [default for each in names for default in steps.recorded[each]["value"]]


def decoding_bid(bid: Any, handler: Callable[..., Any], validate: bool) -> Any:
    """Decodes the input of a bid function.

    If the skill's handler would reject the payload too, the worker bids without terms. The task
    then reaches the handler and is dead-lettered, instead of waiting for a bid for ever.
    """
    if not callable(bid):
        return bid
    is_annotated = any(each.annotation is not each.empty for each in parameters_of(bid) or ())
    function = decoding(bid, "task", validate and is_annotated)
    if function is bid:
        return bid
    shapes = _payload_shapes(handler, validate)

    def fallback(error: Undecodable) -> Bid:
        for shape in shapes:
            try:
                decoded(shape, getattr(error.__cause__, "value", None), "payload")
            except ValueMismatch:
                return Bid(reason=error.why)
        raise error

    async def call_async(*arguments: Any) -> Any:
        try:
            return await function(*arguments)
        except Undecodable as error:
            return fallback(error)

    def call(*arguments: Any) -> Any:
        try:
            return function(*arguments)
        except Undecodable as error:
            return fallback(error)

    return functools.wraps(bid, updated=())(call_async if is_async(bid) else call)


def message_shape(handler: Callable[..., Any], validate: bool) -> Shape | None:
    """The shape into which a handler's messages are decoded. Equal annotations share one."""
    return next((shape for _, _, shape in _inputs_of(handler, "message", validate)), None)


def vote_shape(handler: Callable[..., Any]) -> Shape | None:
    """The shape of the data of an elector that is annotated with VoteRequest[T]."""
    return next((shape for _, _, shape in _inputs_of(handler, "vote", False)), None)


def check_batch(handler: Callable[..., Any], is_batch: bool) -> None:
    """Raises Invalid if a typed handler takes one event but would get a list, or the reverse."""
    try:
        annotation = evaluated((parameters_of(handler) or [])[0].annotation, handler)
    except Exception:  # decoding() reports an annotation that cannot be evaluated
        return
    arguments, name = get_args(annotation), name_of(handler)
    if is_batch and arguments and carrier_of(annotation):
        raise Invalid(
            f"{name} is annotated to take one event, but with batch= it receives a list",
            "annotate it as list[starling.Event[...]], or remove batch=",
        )
    is_list = get_origin(annotation) in (list, Sequence) and len(arguments) == 1
    if not is_batch and is_list and carrier_of(arguments[0]) and get_args(arguments[0]):
        raise Invalid(
            f"{name} is annotated to take a list, but without batch= it receives one event",
            "annotate it as starling.Event[...], or add batch=",
        )


def _payload_shapes(handler: Callable[..., Any], validate: bool) -> list[Shape]:
    return [shape for _, _, shape in _inputs_of(handler, "task", validate) if shape is not None]


def _steps_of(
    handler: Callable[..., Any], kind: Kind, validate: bool
) -> list[tuple[_Step, Shape] | None]:
    inputs = _inputs_of(handler, kind, validate)
    if validate and not any(shape for _, _, shape in inputs):
        example = "data: Order" if kind == "task" else f"{kind}: {kind.title()}[Order]"
        raise Invalid(
            f"validate=True has no effect, because {name_of(handler)} does not annotate its data",
            f"annotate the parameter, as in `{example}`, or remove validate=",
        )
    name = "payload" if kind == "task" else "data"
    return [
        (functools.partial(_in_carrier if is_carrier else _bare, name, parameter), shape)
        if shape
        else None
        for parameter, is_carrier, shape in inputs
    ]


def _inputs_of(
    handler: Callable[..., Any], kind: Kind, validate: bool
) -> list[tuple[inspect.Parameter, bool, Shape | None]]:
    """Each parameter that gets an argument, whether that has the data in `.data`, and its shape."""
    carriers = task_places(handler) if kind == "task" else [True]
    found = []
    for parameter, is_carrier in zip(parameters_of(handler) or (), carriers, strict=False):
        annotation = _annotation_of(parameter, handler, validate)
        if is_carrier:
            annotation = _carried(annotation, handler, kind)
        shape = None
        if annotation is not parameter.empty and (validate or has_class(annotation)):
            try:
                shape = shape_of(annotation)
            except TypeError as error:
                raise Invalid(f"{name_of(handler)}({parameter.name}): {error}") from error
        found.append((parameter, is_carrier, shape))
    return found


def _annotation_of(parameter: inspect.Parameter, handler: Any, validate: bool) -> Any:
    if parameter.annotation is parameter.empty:
        return parameter.empty
    try:
        return evaluated(parameter.annotation, handler)
    except Exception as error:
        problem = f"{name_of(handler)}: cannot evaluate the annotation of {parameter.name}: {error}"
        hint = "define or import the name before the handler, outside `if TYPE_CHECKING`"
        if validate:
            raise Invalid(problem, hint) from error
        log.warning("%s. The handler gets plain data; %s", problem, hint)
        return parameter.empty


def _carried(annotation: Any, handler: Callable[..., Any], kind: Kind) -> Any:
    """The T of Task[T], Event[T], Message[T] or a list of events."""
    if carrier_of(annotation):
        return next(iter(get_args(annotation)), inspect.Parameter.empty)
    if kind != "task" and is_record(annotation):
        name, carrier = annotation.__name__, "VoteRequest" if kind == "vote" else kind.title()
        raise Invalid(
            f"{name_of(handler)} is annotated to take {name}, but it receives the {kind}",
            f"annotate it as starling.{carrier}[{name}], and read {kind}.data",
        )
    if kind == "event" and get_origin(annotation) and len(get_args(annotation)) == 1:
        return _carried(get_args(annotation)[0], handler, kind)
    return inspect.Parameter.empty


def _bare(name: str, parameter: inspect.Parameter, shape: Shape, data: Any) -> Any:
    try:
        return decoded(shape, data, name)
    except ValueMismatch:
        if data is None and parameter.default is not parameter.empty:
            return parameter.default
        raise


def _in_carrier(name: str, _parameter: inspect.Parameter, shape: Shape, given: Any) -> Any:
    for each in given if isinstance(given, list) else [given]:
        each.data = decoded(shape, each.data, name)
    return given
