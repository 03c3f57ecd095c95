"""The Python reference, from the names that the package exports and their source."""

import ast
import importlib
import inspect
import re
from collections.abc import Iterator
from typing import Any

from . import markdown as md
from .exports import public_definitions
from .sources import ROOT, Program, python_package

Function = ast.FunctionDef | ast.AsyncFunctionDef

# Methods that only the package itself calls, although their names have no underscore.
INTERNAL = {"of", "begin", "end", "conclude"}

# These classes, and these methods of Mesh, come first and in this order.
COMMON_CLASSES = ["Mesh", "Agent", "Task", "Record", "Event", "TaskInfo"]
COMMON_CALLS = [
    *("get", "set", "update", "patch", "delete", "ls", "watch", "skill", "offer", "result"),
    *("publish", "on", "send", "on_mail", "ask", "decide", "vote", "ask_human", "lease", "run"),
]

SECTION = re.compile(r"(Args|Returns|Raises):\n")

INTRODUCTION = """This page lists the public names of the `starling` package. The common calls
come first. A `Duration` is a number of seconds or a `timedelta`. `SyncMesh` and `BlockingTask` have
the methods of `Mesh` and `Task` without `await`. For examples, start with the
[tutorial](../start.md) and the [guides](../README.md#guides). Separate modules have the adapters
for [LangGraph](#starlinglanggraph), [Pydantic AI](#starlingpydantic_ai),
[OpenAI Agents](#starlingopenai_agents) and [A2A](#starlinga2a)."""

# The adapters are read and not imported, because their frameworks need not be installed.
ADAPTERS = {
    "starling.langgraph": """This module needs `starling-mesh[langgraph]`. Its classes have the
        methods of LangGraph's base classes. See [LangGraph](../guides/langgraph.md).""",
    "starling.pydantic_ai": """This module needs `starling-mesh[pydantic-ai]`. See
        [Pydantic AI and OpenAI Agents](../guides/frameworks.md).""",
    "starling.openai_agents": """This module needs `starling-mesh[openai-agents]`. See
        [Pydantic AI and OpenAI Agents](../guides/frameworks.md).""",
    "starling.a2a": """These functions are for the workers behind an
        [A2A gateway](../guides/a2a.md), and need no further package.""",
}

TESTING = """This module has the functions and the classes that follow, up to the exceptions.
Its pytest fixture `starling_mesh` is a `PrivateMesh`. See
[testing an agent](../guides/testing.md)."""


def definition(thing: Any) -> tuple[Any, list[str]]:
    """The syntax tree of a top-level class or function, and its source lines."""
    source = inspect.getsource(thing)
    return ast.parse(source).body[0], source.splitlines()


def signature(function: Function, constructs: str = "") -> str:
    parameters = re.sub(r"^self(, /)?(, )?", "", ast.unparse(function.args))
    parameters = re.sub(r"(?<=\S)=(?=\S)", " = ", parameters)
    start = f"{'async ' * isinstance(function, ast.AsyncFunctionDef)}def {function.name}("
    end = f") -> {ast.unparse(function.returns)}" if function.returns else ")"
    if constructs:
        start, end = f"{constructs}(", ")"
    if len(start + parameters + end) <= md.WIDTH:
        return start + parameters + end
    each = re.split(r", (?=\*|\w+:)", parameters)
    return "\n".join([start, *(f"    {parameter}," for parameter in each), end])


def section(paragraph: str) -> str:
    """A docstring's result as a sentence, and its arguments or errors as a table."""
    title, _, body = paragraph.partition(":\n")
    if title == "Returns":
        return md.wrap(f"Returns: {md.escape(' '.join(body.split()))}")
    entries = [each.strip().partition(": ") for each in re.split(r"\n(?=    \S)", body)]
    rows = [
        (", ".join(f"`{name}`" for name in names.split(", ")), md.escape(" ".join(text.split())))
        for names, _, text in entries
    ]
    return md.table(("Argument", "Description") if title == "Args" else ("Raises", "When"), rows)


def docstring_blocks(tree: Function | ast.ClassDef) -> Iterator[str]:
    for paragraph in (ast.get_docstring(tree) or "").split("\n\n"):
        yield section(paragraph) if SECTION.match(paragraph) else md.prose(paragraph)


def function_blocks(function: Function, heading: str) -> Iterator[str]:
    yield heading
    yield md.code("text", signature(function))
    yield from docstring_blocks(function)


def decorators(function: Function) -> set[str]:
    return {ast.unparse(each) for each in function.decorator_list}


def public_functions(tree: ast.ClassDef) -> list[Function]:
    return [
        each
        for each in tree.body
        if isinstance(each, Function)
        and not each.name.startswith("_")
        and each.name not in INTERNAL
        and "overload" not in decorators(each)
    ]


def attribute_rows(tree: ast.ClassDef, lines: list[str]) -> Iterator[tuple[str, str, str]]:
    """Fields, attributes that the constructor sets, and properties, with their comments."""
    statements = list(tree.body)
    for each in tree.body:
        if isinstance(each, Function) and each.name == "__init__":
            statements += each.body
    for statement in statements:
        if isinstance(statement, ast.AnnAssign):
            target, kind = ast.unparse(statement.target), f"`{ast.unparse(statement.annotation)}`"
        elif isinstance(statement, ast.Assign):
            target, kind = ast.unparse(statement.targets[0]), ""
        else:
            continue
        if (target.startswith("self.") or (kind and statement in tree.body)) and re.fullmatch(
            r"[a-z]\w*", name := target.removeprefix("self.")
        ):
            yield f"`{name}`", kind, md.escape(lines[statement.lineno - 1].partition("  # ")[2])
    for function in public_functions(tree):
        if "property" in decorators(function):
            kind = f"`{ast.unparse(function.returns)}`" if function.returns else ""
            yield f"`{function.name}`", kind, md.escape(ast.get_docstring(function) or "")


def rank(name: str, common: list[str]) -> int:
    return common.index(name) if name in common else len(common)


def class_blocks(cls: type) -> Iterator[str]:
    owners = [definition(each) for each in cls.__mro__ if each.__module__.startswith("starling")]
    if cls.__module__.startswith("starling.testing"):
        del owners[1:]  # a fake's other members are listed under the real class
    yield f"## {cls.__name__}"
    yield md.prose(ast.get_docstring(owners[0][0]) or "")
    rows = [row for tree, lines in owners for row in attribute_rows(tree, lines)]
    yield md.table(("Attribute", "Type", "Description"), rows)
    functions = [function for tree, _ in owners for function in public_functions(tree)]
    common = COMMON_CALLS if cls.__name__ == "Mesh" else []
    for function in sorted(functions, key=lambda each: rank(each.name, common)):
        # A method without a docstring in a blocking class only repeats the asynchronous one.
        repeats = cls.__name__.startswith("Sync") and not ast.get_docstring(function)
        if "property" not in decorators(function) and not repeats:
            yield from function_blocks(function, f"### {cls.__name__}.{function.name}")


def exception_blocks(exceptions: list[type]) -> Iterator[str]:
    yield "## Exceptions"
    yield "A class such as `KeyMissing` stands for the [error](errors.md) `key_missing`."
    for each in exceptions:
        yield f"### {each.__name__}"
        yield f"Subclass of {', '.join(f'`{base.__name__}`' for base in each.__bases__)}."
        yield md.prose(inspect.cleandoc(each.__doc__ or ""))


def testing_blocks() -> Iterator[str]:
    public = vars(importlib.import_module("starling.testing")).values()
    yield "## starling.testing"
    yield md.wrap(TESTING)
    for function in filter(inspect.isfunction, public):
        heading = f"### starling.testing.{function.__name__}"
        yield from function_blocks(definition(function)[0], heading)
    for cls in filter(inspect.isclass, public):
        yield from class_blocks(cls)


def adapter_class_blocks(tree: ast.ClassDef, heading: str) -> Iterator[str]:
    """The constructor only, because the methods are those that the framework calls."""
    yield heading
    for each in tree.body:
        if isinstance(each, Function) and each.name == "__init__":
            yield md.code("text", signature(each, constructs=tree.name))
    yield f"Subclass of {', '.join(f'`{ast.unparse(base)}`' for base in tree.bases)}."
    yield from docstring_blocks(tree)


def adapter_blocks() -> Iterator[str]:
    for module, introduction in ADAPTERS.items():
        yield f"## {module}"
        yield md.wrap(introduction)
        for name, tree in public_definitions(ROOT / "python", module).items():
            if isinstance(tree, ast.ClassDef):
                yield from adapter_class_blocks(tree, f"### {module}.{name}")
            else:
                yield from function_blocks(tree, f"### {module}.{name}")


def render(_: Program) -> str:
    public = [
        thing
        for name, thing in sorted(vars(python_package()).items())
        if not name.startswith("_") and getattr(thing, "__module__", "").startswith("starling")
    ]
    classes = [each for each in public if inspect.isclass(each)]
    exceptions: list[type] = [each for each in classes if issubclass(each, Exception)]
    blocks = [md.wrap(INTRODUCTION), "## Functions"]
    for function in filter(inspect.isfunction, public):
        blocks += function_blocks(definition(function)[0], f"### starling.{function.__name__}")
    for cls in sorted(classes, key=lambda each: rank(each.__name__, COMMON_CLASSES)):
        if cls not in exceptions:
            blocks += class_blocks(cls)
    blocks += adapter_blocks()
    blocks += [*testing_blocks(), *exception_blocks(exceptions)]
    return md.page("Python API", "the Python package", blocks)
