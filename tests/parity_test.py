"""Checks that every capability of a node is in every interface, or is missing for a stated reason.

    parity_test.py               compares parity_table.py with the headers, a node and the package
    parity_test.py --markdown    does the same, then prints the table

It also checks that the table of tests/combinations has a row for each request that a step may
repeat, a column for each place of a call, and a kind of key for each kind of storage.

STARLING_PROGRAM names the program whose routes, commands and tools are compared.
"""
import os
import re
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
sys.path[:0] = [str(ROOT / "scripts"), str(ROOT / "tests/combinations")]

from manual.sources import Program, python_package  # noqa: E402  (the path above)
from manual.typescript_page import public_names  # noqa: E402
from manual.typescript_table import TABLE as GENERATED  # noqa: E402
from parity_table import OUTSIDE, TABLE, Gap  # noqa: E402

COLUMNS = {"node": "C++ `Node`", "agent": "Simulated agent", "http": "HTTP", "cli": "Command line",
           "python": "Python", "typescript": "TypeScript", "mcp": "MCP"}
CALLS = ("node/calls/*.hpp", "features/*/calls.hpp")
CLIENTS = ("node/client/*.cpp", "features/*/client.cpp")


def code_in(*patterns):
    paths = sorted(path for pattern in patterns for path in ROOT.glob(pattern))
    return "\n".join(re.sub(r"//.*", "", path.read_text()) for path in paths)


def requests_of_node():
    """The structs in CALLS that have a call number."""
    return set(re.findall(r"struct (\w+) \{\s*static constexpr Call call\b",
                          code_in(*CALLS)))


def requests_by_function():
    """For each function of starling::calls, the requests that its definition builds."""
    declared = re.findall(r"STARLING_EXPORT\s+(?:Request|Stream)<[\w:<>]+>\s+(\w+)\(",
                          code_in("include/starling/*.hpp"))
    bodies = {}
    for name, body in re.findall(r"^\w[^\n(;]*?\b(\w+)\((?:[^;{]|\{\})*\{\n(.*?)^\}",
                                 code_in(*CLIENTS), re.M | re.S):
        bodies[name] = bodies.get(name, "") + body

    def built_by(name, seen):
        body = bodies.get(name, "")
        called = set(re.findall(r"(?<![.\w])(?<!Step::)(\w+)\(", body)) & bodies.keys() - seen
        return set(re.findall(r"\b\w+Ask\b", body)).union(
            *(built_by(each, seen | called) for each in called))
    return {name: built_by(name, {name}) for name in declared}


def methods_of(owner, header):
    body = re.search(rf"^class STARLING_EXPORT {owner} \{{(.*?)^private:",
                     code_in("include/starling/" + header), re.M | re.S)[1]
    return {f"{owner}::{name}" for name in re.findall(r"(\w+)\(", body)}


def real_names(program, functions):
    """By column, the names that the interface really has."""
    starling = python_package()
    paths = program.json("openapi")["paths"]
    with program.node() as address, starling.connect_sync(node=address, timeout=60) as mesh:
        tools = {tool["name"] for tool in mesh.tools(groups=["all"])}
    python = set(dir(starling.Mesh)) & set(dir(starling.SyncMesh))
    python |= {f"Task.{name}" for name in set(dir(starling.Task)) & set(dir(starling.BlockingTask))}
    python |= {f"Message.{name}" for name in dir(starling.Message)}
    python |= {f"starling.{name}" for name in dir(starling)}
    commands = set()
    for command in program.json("help", "--json")["items"]:
        commands.add(command["name"])
        commands |= {f"{command['name']} --{each['name']}" for each in command["options"]}
    return {"node": set(functions) | methods_of("Node", "node.hpp"),
            "agent": set(functions) | methods_of("Ctx", "agent.hpp"),
            "http": {f"{method.upper()} {path}" for path in paths for method in paths[path]
                     if method != "parameters"},
            "cli": commands, "python": python, "typescript": public_names(), "mcp": tools}


def names_in(cell):
    return [] if isinstance(cell, Gap) else cell.split(", ")


def faults_of_row(row, real, functions):
    for column in COLUMNS:
        cell = getattr(row, column)
        if isinstance(cell, Gap) and len(cell.reason.split()) < 3:
            yield f"the gap in {column} has no reason"
        yield from (f"{column} has no {name!r}" for name in names_in(cell)
                    if name not in real[column])
    called = [functions[name] for name in names_in(row.agent) if name in functions]
    if called and len(called) == len(names_in(row.agent)):
        yield from (f"{row.agent} does not build {request}" for request in row.requests.split()
                    if request not in set().union(*called))


def faults(table, real, functions, requests):
    for row in table:
        yield from (f"{row.name}: {each}" for each in faults_of_row(row, real, functions))
    listed = {name for row in table for name in row.requests.split()}
    yield from (f"there is no request {name}" for name in sorted(listed - requests))
    yield from (f"the request {name} is in no row"
                for name in sorted(requests - listed - OUTSIDE.keys()))
    for column, names in (("node", set(functions)), ("http", real["http"]), ("mcp", real["mcp"])):
        listed = {name for row in table for name in names_in(getattr(row, column))}
        yield from (f"{name} of {column} is in no row"
                    for name in sorted(names - listed - OUTSIDE.keys()))
    routes = {name for row in table if not isinstance(row.python, Gap)
              for name in names_in(row.http)}
    yield from (f"TypeScript calls {each.route}, which no row gives to Python"
                for each in GENERATED if each.route not in routes)
    yield from (f"{name} does not exist" for name in OUTSIDE
                if not any(name in names for names in (requests, *real.values())))


def check_that_faults_are_found(real, functions, requests):
    """Each of these edits of the first row must fail the test."""
    first, *rest = TABLE
    edits = [{column: cell} for column in COLUMNS.keys() & first._fields
             for cell in ("missing", "", Gap(""))]
    edits.append({"python": "run_tool"})  # only Python has it
    for table in [rest, *([first._replace(**edit), *rest] for edit in edits)]:
        assert any(faults(table, real, functions, requests)), table[0]


def members_of(enum, header):
    body = re.search(rf"enum class {enum}\b[^{{]*\{{(.*?)\}}", code_in(header), re.S)[1]
    return set(re.findall(r"\w+", body))


def declared_for_combinations():
    """By part of the table, the names that the node declares."""
    calls = re.findall(r"struct (\w+) \{\s*static constexpr Call call\{(.*?)\}",
                       code_in(*CALLS), re.S)
    repeated = {name for name, rules in calls
                if re.search(r"Repeat::(once|again)\b", rules) and "Effect::none" not in rules}
    return {"row": repeated, "column": members_of("Place", "node/calls/call.hpp"),
            "kind of key": members_of("KeyStorage", "node/policy/key_storage.hpp")}


def covered_by_combinations():
    python_package()
    from contexts import CONTEXTS
    from table import OPERATIONS
    from writes import KINDS
    return {"row": {name for each in OPERATIONS for name in each.requests.split()},
            "column": {each.place for each in CONTEXTS},
            "kind of key": {each.storage for each in KINDS}}


def faults_of_combinations():
    covered = covered_by_combinations()
    for part, declared in declared_for_combinations().items():
        yield from (f"tests/combinations has no {part} for {name}"
                    for name in sorted(declared - covered[part]))
        yield from (f"tests/combinations has a {part} for {name}, which needs none"
                    for name in sorted(covered[part] - declared))


def markdown():
    reasons = []

    def text(cell):
        if not isinstance(cell, Gap):
            return ", ".join(f"`{name}`" for name in names_in(cell))
        if cell.reason not in reasons:
            reasons.append(cell.reason)
        return f"no ({reasons.index(cell.reason) + 1})"
    lines = [["Capability", *COLUMNS.values()], ["---"] * (len(COLUMNS) + 1)]
    lines += [[row.name, *(text(getattr(row, column)) for column in COLUMNS)] for row in TABLE]
    return "\n".join([*("| " + " | ".join(line) + " |" for line in lines), "",
                      "A C++ name without a class is a function of `starling::calls`.", "",
                      *(f"{number}. {reason}" for number, reason in enumerate(reasons, 1))])


def main():
    functions, requests = requests_by_function(), requests_of_node()
    real = real_names(Program(Path(os.environ["STARLING_PROGRAM"])), functions)
    found = list(faults(TABLE, real, functions, requests))
    if found:
        sys.exit("\n".join([*found, "close the gap, or update tests/parity_table.py"]))
    if found := list(faults_of_combinations()):
        sys.exit("\n".join([*found, "see Combinations in docs/internals/testing.md"]))
    check_that_faults_are_found(real, functions, requests)
    if "--markdown" in sys.argv:
        print(markdown())


if __name__ == "__main__":
    main()
