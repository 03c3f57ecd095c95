"""Finds the Agent that `python -m starling run module:agent` names."""

from __future__ import annotations

import importlib
import importlib.util
import os
import sys
from pathlib import Path
from types import ModuleType

from ..agent import Agent, is_loading
from ..errors import Invalid, NotFound

FORMS = "write MODULE:NAME, such as shop.pricing:agent, or a path such as ./pricing.py"


def split_target(target: str) -> tuple[str, str]:
    """Returns the module or path, and the variable, which may be empty. Raises Invalid."""
    source, _, variable = target.rpartition(":") if ":" in target else (target, "", "")
    is_module = "/" not in source and all(source.split("."))
    if not (source.endswith(".py") or is_module) or (variable and not variable.isidentifier()):
        raise Invalid(f"{target!r} does not name an agent", FORMS)
    return source, variable


def load_agent(target: str) -> Agent:
    """Imports the target. Raises Invalid, NotFound, or whatever the module raises."""
    source, variable = split_target(target)
    token = is_loading.set(True)
    try:
        module = _import_file(Path(source)) if source.endswith(".py") else _import_module(source)
    finally:
        is_loading.reset(token)
    agents = {name: each for name, each in vars(module).items() if isinstance(each, Agent)}
    if variable in agents:
        return agents[variable]
    if not variable and len(set(agents.values())) == 1:
        return next(iter(agents.values()))
    choices = " or ".join(f"{source}:{name}" for name in agents)
    hint = f"run {choices}" if agents else 'define one with agent = starling.Agent("NAME")'
    if not variable:
        raise Invalid(f"{source} has {len(set(agents.values()))} agents", hint)
    if not hasattr(module, variable):
        raise NotFound(f"{source} has no variable {variable}", hint)
    kind = type(getattr(module, variable)).__name__
    raise Invalid(f"{source}:{variable} is a {kind}, not a starling.Agent", hint)


def folders_of(target: str) -> list[str]:
    """The folders of the target's top-level package, or else the folder of its file."""
    source, _ = split_target(target)
    if source.endswith(".py"):
        return [str(Path(source).parent.absolute())]
    try:
        spec = importlib.util.find_spec(source.partition(".")[0])
    except (ImportError, ValueError):
        return []
    if spec is not None and spec.submodule_search_locations:
        return list(spec.submodule_search_locations)
    return [os.path.dirname(spec.origin)] if spec and spec.origin and spec.has_location else []


def _import_module(name: str) -> ModuleType:
    try:
        return importlib.import_module(name)
    except ModuleNotFoundError as error:
        if not f"{name}.".startswith(f"{error.name}."):
            raise  # the module exists, and one of its imports fails
        raise NotFound(f"there is no module {name} in {os.getcwd()} or sys.path", FORMS) from None


def _import_file(path: Path) -> ModuleType:
    """Like `python PATH`, it lets the file import its neighbours."""
    sys.path.insert(0, str(path.parent.absolute()))
    if "." in path.stem:
        raise Invalid(f"cannot import {path}: its name contains a dot", "rename the file")
    try:
        module = _import_module(path.stem)
    except NotFound:
        module = None
    if not path.is_file():
        raise NotFound(f"there is no file {path}", FORMS)
    origin = getattr(module, "__file__", None)
    if module is None or origin is None or not path.samefile(origin):
        raise Invalid(
            f"cannot import {path}: the name {path.stem} belongs to {origin or 'Python itself'}",
            "rename the file",
        )
    return module
