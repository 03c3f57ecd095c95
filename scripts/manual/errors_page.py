"""The error reference, from `starling explain`."""

from . import markdown as md
from .sources import Program

INTRODUCTION = """Every error has a stable code and name, which are the same on the command line,
over HTTP and in Python. `starling explain CODE` prints one entry of this page. An error also
reports whether the request took effect: `changed` is `no`, `yes` or `unknown`. See also the
[exit codes](cli.md#exit-codes), the [Python exceptions](python.md#exceptions) and
[Troubleshooting](../operations/troubleshooting.md)."""

FIELD = """An error about one field of a request names it in `field`: a member of the JSON document,
of the Python exception and of `Error` in C++. A nested field has a path, such as `task.skill`. For
other errors, the document has no such member. Branch on `name` and `field`, because the wording of
`message` and `hint` may change."""


def render(program: Program) -> str:
    blocks = [md.wrap(INTRODUCTION), md.wrap(FIELD)]
    for error in sorted(program.json("explain", "--json")["items"], key=lambda each: each["code"]):
        blocks += [
            f"## {error['name']}",
            md.wrap(f"`{error['code']}`, exit code {error['exit']}: {md.escape(error['meaning'])}"),
            md.wrap(f"Next step: {md.escape(error['next'])}"),
        ]
    return md.page("Errors", "`starling explain`", blocks)
