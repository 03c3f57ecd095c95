"""The error classes of the TypeScript package, from the catalogue and Python's hierarchy."""

import inspect
from typing import Any

from .sources import Program, python_package
from .typescript_routes import NOTICE, comment

BASE = "StarlingError"
IMPORT = f'import {{ {BASE} }} from "../starling_error.js";\n'
TABLE = "The class for each name that an error of a node or of this package can have."

# The catalogue has the spellings of the command line.
SPELLINGS = {"--node": "`node`", "--latest": "`latest`", "the command does": "the call does"}


def is_public(kind: type, root: type) -> bool:
    return issubclass(kind, root) and not kind.__name__.startswith("_")


def class_text(kind: Any, root: type, meaning: str) -> str:
    base = next(each for each in kind.__bases__ if is_public(each, root))
    for option, argument in SPELLINGS.items():
        meaning = meaning.replace(option, argument)
    base_name = BASE if base is root else base.__name__
    return f"{comment(meaning)}export class {kind.__name__} extends {base_name} {{}}\n"


def render(program: Program) -> str:
    package = python_package()
    root = package.Error
    catalogue = program.json("explain", "--json")["items"]
    meanings = {each["name"]: each["meaning"] for each in catalogue}
    exported = {each for each in vars(package).values() if isinstance(each, type)} - {root}
    # A class follows its base, because JavaScript does not hoist classes.
    kinds: list[Any] = [each for each in exported if is_public(each, root)]
    kinds.sort(key=lambda kind: (sum(is_public(x, root) for x in kind.__mro__), kind.__name__))
    blocks = [NOTICE.format(source="`starling explain` and the Python package"), IMPORT]
    for kind in kinds:
        summary = (inspect.getdoc(kind) or "").partition("\n\n")[0]
        is_general = root in kind.__bases__
        meaning = summary if is_general else meanings.get(kind.name, summary)
        blocks.append(class_text(kind, root, meaning))
    rows = "".join(sorted(f"  {kind.name}: {kind.__name__},\n" for kind in kinds))
    declaration = f"export const errorClasses: Readonly<Record<string, typeof {BASE}>>"
    return "\n".join([*blocks, f"{comment(TABLE)}{declaration} = {{\n{rows}}};\n"])
