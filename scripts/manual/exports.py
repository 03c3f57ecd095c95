"""Finds the public definitions of a module without importing it or its dependencies."""

import ast
from importlib.util import resolve_name
from pathlib import Path

from .sources import SourceError

Definition = ast.ClassDef | ast.FunctionDef | ast.AsyncFunctionDef


def parsed(folder: Path, module: str) -> tuple[ast.Module, str]:
    """The syntax tree of a module, and the package in which its relative imports start."""
    path = folder.joinpath(*module.split("."))
    is_package = path.is_dir()
    file = path / "__init__.py" if is_package else path.with_suffix(".py")
    if not file.exists():
        raise SourceError(f"there is no module {module} in {folder}")
    package = module if is_package else module.rpartition(".")[0]
    return ast.parse(file.read_text(encoding="utf-8")), package


def definition_of(folder: Path, module: str, name: str) -> Definition:
    """Follows imports from `module` to the class or function that it calls `name`."""
    tree, package = parsed(folder, module)
    for each in tree.body:
        if isinstance(each, Definition) and each.name == name:
            return each
    for statement in (each for each in ast.walk(tree) if isinstance(each, ast.ImportFrom)):
        for alias in statement.names:
            if (alias.asname or alias.name) == name:
                source = resolve_name("." * statement.level + (statement.module or ""), package)
                return definition_of(folder, source, alias.name)
    raise SourceError(f"{module} exports {name}, but has no class or function of that name")


def public_definitions(folder: Path, module: str) -> dict[str, Definition]:
    """Those that `__all__` lists, or else those of the module that have no leading underscore."""
    body = parsed(folder, module)[0].body
    for each in body:
        if isinstance(each, ast.Assign) and ast.unparse(each.targets[0]) == "__all__":
            names = ast.literal_eval(each.value)
            return {name: definition_of(folder, module, name) for name in names}
    definitions = (each for each in body if isinstance(each, Definition))
    return {each.name: each for each in definitions if not each.name.startswith("_")}
