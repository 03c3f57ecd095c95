"""Measures classes over all the files in which their code is.

A C++ class has the lines of its declaration, and of the member functions that are defined outside
it. A Python class has its own lines and those of its mixins, which are how Python spreads a class
over files. A mixin is a base that is never instantiated, and that no unrelated class inherits from.
"""
import ast
import os
import re
from collections import defaultdict
from dataclasses import dataclass, replace

TABLE = "tests/tidy_table.py"
CALLED = re.compile(r"(?<!class )\b[A-Z]\w*(?=\()")


@dataclass(eq=False)
class Class:
    name: str      # `starling::Store`, or `mesh.Mesh` with the last part of a module's name
    file: str
    line: int
    lines: int


def nearest(candidates, file):
    """Classes in different files can have one name. Those of a source are visible only there."""
    visible = [each for each in candidates if each.file == file or not each.file.endswith(".cpp")]
    return max(visible, key=lambda each: len(os.path.commonprefix([each.file, file])), default=None)


def cpp_owner(function, file, by_last_name):
    """Looks the qualifier up from the innermost namespace outwards, as a compiler does."""
    candidates = by_last_name[function.qualifier[-1]]
    for depth in range(len(function.scope), -1, -1):
        name = "::".join(function.scope[:depth] + function.qualifier)
        if found := nearest([each for each in candidates if each.name == name], file):
            return found
    ending = "::" + "::".join(function.qualifier)      # after a `using namespace`
    return nearest([each for each in candidates if each.name.endswith(ending)], file)


def cpp_classes(files):
    by_last_name = defaultdict(list)
    for file in files:
        for each in file.types:
            found = Class("::".join(each.path), file.name, each.line, each.lines)
            by_last_name[each.path[-1]].append(found)
    for file in files:
        for function in file.functions:
            if function.qualifier and (owner := cpp_owner(function, file.name, by_last_name)):
                owner.lines += function.lines
    return [each for named in by_last_name.values() for each in named]


def statements(node):
    """Like ast.walk, but faster because it enters no expression."""
    yield node
    for field in ("body", "orelse", "finalbody", "handlers", "cases"):
        for inner in getattr(node, field, ()):
            yield from statements(inner)


def read_python(file):
    """Returns the file's classes with the names of their bases, and the names that it calls."""
    try:
        nodes = list(statements(ast.parse(file.text)))
    except SyntaxError:      # the file is for a newer Python
        nodes = []
    imported = {alias.asname or alias.name: f"{node.module or ''}.{alias.name}"
                for node in nodes if isinstance(node, ast.ImportFrom) for alias in node.names}

    def resolved(name):
        return ".".join(f"{file.path.stem}.{imported.get(name, name)}".split(".")[-2:])

    declared = {}
    for node in (each for each in nodes if isinstance(each, ast.ClassDef)):
        lines = node.end_lineno - node.lineno + 1
        found = Class(f"{file.path.stem}.{node.name}", file.name, node.lineno, lines)
        declared[found] = [resolved(ast.unparse(base).partition("[")[0]) for base in node.bases]
    return declared, set(map(resolved, CALLED.findall(file.text)))


def mixins_of(whole, bases, heirs):
    parts = {whole}
    while more := {base for part in parts for base in bases[part] if heirs[base] <= parts} - parts:
        parts |= more
    return parts - {whole}


def python_classes(files):
    """A mixin is reported only as a part of its class."""
    declared, called = {}, set()
    for own, names in map(read_python, files):
        declared |= own
        called |= names
    by_name, bases, heirs = defaultdict(list), defaultdict(set), defaultdict(set)
    for each in declared:
        by_name[each.name].append(each)
    for each, names in declared.items():
        for name in set(names) - called:
            if base := nearest([other for other in by_name[name] if other is not each], each.file):
                bases[each].add(base)
                heirs[base].add(each)
    mixins = {each: mixins_of(each, bases, heirs) for each in declared}
    parts = set().union(*mixins.values())
    return [replace(each, lines=each.lines + sum(part.lines for part in mixins[each]))
            for each in declared if each not in parts]


def classes(files):
    python = [file for file in files if file.path.suffix == ".py"
              or (file.text.startswith("#!") and "python" in file.lines[0])]
    return cpp_classes([file for file in files if file.is_cpp]) + python_classes(python)


def exempt(files):
    """LARGE_CLASSES of the tree that is checked, so that a planted tree can have its own."""
    for table in (file for file in files if file.name == TABLE):
        for node in ast.parse(table.text).body:
            if isinstance(node, ast.Assign) and ast.unparse(node.targets[0]) == "LARGE_CLASSES":
                return {each.value: each.lineno for each in node.value.elts}
    return {}
