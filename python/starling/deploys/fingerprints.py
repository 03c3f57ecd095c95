"""The fingerprint of a feature's function: a hash of its parameters, body and bound arguments.

It hashes the syntax tree, which does not depend on the Python version, comments or formatting. It
leaves out the function's name, decorators, docstrings and annotations. Without source text, as for
exec(), it hashes the bytecode, which is only stable within one Python version.

Nothing here knows the mesh.
"""

from __future__ import annotations

import ast
import dis
import functools
import hashlib
import inspect
import linecache
import sys
import warnings
from collections.abc import Callable, Iterator
from enum import Enum
from types import CodeType
from typing import Any

_Function = ast.FunctionDef | ast.AsyncFunctionDef | ast.Lambda

_IGNORED_FIELDS = {"annotation", "ctx", "kind", "returns", "str", "type_comment", "type_params"}
_IGNORED_OPERATIONS = {"NOP", "EXTENDED_ARG", "NOT_TAKEN"}  # they depend on line breaks


def fingerprint_of(handler: Callable[..., Any]) -> str:
    function, bound = _unwrapped(handler)
    code = getattr(function, "__code__", None)
    if not isinstance(code, CodeType):  # a class, or a function written in C
        named = function if hasattr(function, "__qualname__") else type(function)
        return _digest("name", [getattr(named, "__module__", ""), named.__qualname__, *bound])
    tree = _tree_of(code, getattr(function, "__globals__", None))
    if tree is None:
        version = f"py{sys.version_info[0]}.{sys.version_info[1]}"
        return _digest(version, [*_operations(code), *bound])
    return _digest("py", [_syntax(tree.args), _syntax(_body_of(tree)), *bound])


def _digest(kind: str, parts: list[Any]) -> str:
    return f"{kind}-{hashlib.sha256(ascii(parts).encode()).hexdigest()[:16]}"


def _unwrapped(function: Any) -> tuple[Any, list[Any]]:
    """The function inside all wrappers, and the arguments that functools.partial binds."""
    bound: list[Any] = []
    while True:
        function = inspect.unwrap(function)
        call = inspect.getattr_static(type(function), "__call__", None)
        if isinstance(function, functools.partial):
            if function.args or function.keywords:
                bound.append([_argument(function.args), _argument(function.keywords)])
            function = function.func
        elif inspect.ismethod(function):
            function = function.__func__
        elif inspect.isfunction(call) and not inspect.isclass(function):
            function = call
        else:
            return function, bound


def _argument(value: Any, depth: int = 16) -> Any:
    """Plain data counts by value. Other objects count by class, as their repr() is not stable."""
    if value is None or type(value) in (bool, int, float, complex, str, bytes):
        return _constant(value)
    if isinstance(value, Enum):
        return str(value)
    if depth and isinstance(value, list | tuple):
        return [_argument(each, depth - 1) for each in value]
    if depth and isinstance(value, dict | set | frozenset):
        items = value.items() if isinstance(value, dict) else value
        return sorted(ascii(_argument(each, depth - 1)) for each in items)
    return type(value).__qualname__


# ---- with source text


def _sources_of(code: CodeType, scope: dict[str, Any] | None) -> Iterator[str]:
    linecache.checkcache(code.co_filename)
    if lines := linecache.getlines(code.co_filename, scope):  # also of a notebook's cell
        yield "".join(lines)
    # With `python -c`, sys.argv lacks the program, and has "-c" in its place.
    if code.co_filename.startswith("<string>") and len(sys.orig_argv) > len(sys.argv):
        yield sys.orig_argv[-len(sys.argv)]


def _tree_of(code: CodeType, scope: dict[str, Any] | None) -> _Function | None:
    """The function's syntax tree, if a source text still compiles to the code that runs."""
    for source in _sources_of(code, scope):
        try:
            with warnings.catch_warnings(action="ignore"):
                tree = ast.parse(source)
                flags = ast.PyCF_ALLOW_TOP_LEVEL_AWAIT
                module = compile(tree, code.co_filename, "exec", flags, dont_inherit=True)
        except (SyntaxError, ValueError):
            continue
        twins = (each for each in _nested(module) if each.co_firstlineno == code.co_firstlineno)
        if any(_operations(each) == _operations(code) for each in twins):
            found = [each for each in ast.walk(tree) if _is_source_of(each, code)]
            return found[-1] if found and isinstance(found[-1], _Function) else None
    return None


def _nested(code: CodeType) -> Iterator[CodeType]:
    for constant in code.co_consts:
        if isinstance(constant, CodeType):
            yield constant
            yield from _nested(constant)


def _is_source_of(node: ast.AST, code: CodeType) -> bool:
    if isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef):
        first = min(each.lineno for each in (node, *node.decorator_list))
        return (node.name, first) == (code.co_name, code.co_firstlineno)
    if not isinstance(node, ast.Lambda) or code.co_name != "<lambda>":
        return False
    # A line may have several lambdas. Some instruction of this one lies in its body, and none in
    # the rest of the line.
    body = node.body
    begin, end = (body.lineno, body.col_offset), (body.end_lineno or 0, body.end_col_offset or 0)
    spans = [
        ((line or 0, column or 0), (last or 0, stop))
        for line, last, column, stop in code.co_positions()
        if stop
    ]
    return node.lineno == code.co_firstlineno and all(begin <= a and b <= end for a, b in spans)


def _body_of(node: Any) -> Any:
    has_docstring = not isinstance(node, ast.Lambda) and ast.get_docstring(node) is not None
    return node.body[1:] if has_docstring else node.body


def _syntax(node: Any) -> Any:
    """Fields that are empty or 0 are left out, because newer Python versions add some."""
    if isinstance(node, list):
        return [_syntax(each) for each in node]
    if isinstance(node, ast.Constant):
        return _constant(node.value)
    if not isinstance(node, ast.AST):
        return node
    fields = {name: value for name, value in ast.iter_fields(node) if name not in _IGNORED_FIELDS}
    if isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef | ast.ClassDef):
        fields["body"] = _body_of(node)
    if isinstance(node, ast.JoinedStr):  # some versions add empty strings
        fields["values"] = [each for each in node.values if getattr(each, "value", None) != ""]
    said = sorted(name for name, value in fields.items() if value)
    return [type(node).__name__, *([name, _syntax(fields[name])] for name in said)]


def _constant(value: Any) -> Any:
    if isinstance(value, CodeType):
        return _operations(value)
    if isinstance(value, frozenset):  # its order differs between processes
        return ["set", *sorted(ascii(_constant(each)) for each in value)]
    if isinstance(value, tuple):
        return ["tuple", *map(_constant, value)]
    return hex(value) if type(value) is int else ascii(value)


# ---- without source text


def _operations(code: CodeType) -> list[Any]:
    every = list(dis.get_instructions(code))
    kept = [each for each in every if each.opname not in _IGNORED_OPERATIONS]
    places, place = {}, 0  # of each offset among the kept instructions
    for each in every:
        places[each.offset] = place
        place += each.opname not in _IGNORED_OPERATIONS

    def argument(each: dis.Instruction) -> Any:
        if each.opcode in dis.hasjrel:
            return places.get(each.argval)
        if each.opcode in dis.hasconst and each.arg is not None:
            return _constant(code.co_consts[each.arg])
        return ascii(each.argval) if isinstance(each.argval, str | tuple) else each.arg

    return [[each.opname, argument(each)] for each in kept]
