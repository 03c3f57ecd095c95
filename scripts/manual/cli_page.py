"""The command reference, from `starling help` and `starling man`."""

import re
from collections.abc import Iterator
from typing import Any

from . import markdown as md
from .sources import Program, SourceError

INTRODUCTION = """This page lists every command. `starling help COMMAND` and `man starling-COMMAND`
show the same text. [Configuration](configuration.md) explains how a command selects a node and
formats its output, and [Values](values.md) explains how it parses a value."""


def help_sections(text: str) -> tuple[str, dict[str, str]]:
    """Splits a command's help into its notes and its lists, such as "options"."""
    head, *rest = re.split(r"\n(options|options of every command|examples)\n", text)
    notes = [each for each in head.split("\n\n")[2:] if not each.startswith("also called ")]
    return "\n\n".join(notes), dict(zip(rest[::2], rest[1::2], strict=True))


def options_table(listing: str) -> str:
    listing = re.sub(r"\n {7,}", " ", listing)  # joins the lines of a wrapped description
    rows = re.findall(r"^ +(-.*?)  +(.*)$", listing, re.M)
    if len(rows) != len(listing.strip().splitlines()):
        raise SourceError(f"cannot parse these options of starling help:\n{listing}")
    return md.table(("Option", "Description"), ((f"`{a}`", md.escape(b)) for a, b in rows))


def command_blocks(program: Program, command: dict[str, Any]) -> Iterator[str]:
    notes, lists = help_sections(program.text("help", *command["name"].split()))
    yield f"### starling {command['name']}"
    yield md.wrap(md.sentence(command["summary"]))
    yield md.code("text", f"starling {command['name']} {command['usage']}".rstrip())
    if command["aliases"]:
        yield f"Aliases: {', '.join(f'`{each}`' for each in command['aliases'])}."
    yield md.prose(notes)
    yield options_table(lists.get("options", ""))
    if command["examples"]:
        yield "Examples:"
        yield md.code("text", "\n".join(command["examples"]))


def man_list(manual: str, heading: str) -> list[tuple[str, str]]:
    """The terms and descriptions below a heading of the man page."""
    plain = manual.replace("\\-", "-").replace("\\&", "").replace("\\e", "\\")
    section = re.search(rf"^\.S[HS] {heading}.*\n((?:\.TP\n.*\n.*\n)+)", plain, re.M)
    if not section:
        raise SourceError(f"starling man has no section {heading!r}")
    return [(term, md.escape(text)) for term, text in re.findall(r"\.B (.*)\n(.*)", section[1])]


def conventions(program: Program) -> Iterator[str]:
    manual = program.text("man")
    _, lists = help_sections(program.text("help", "help"))
    yield "## Global options"
    yield options_table(lists["options of every command"])
    yield "## Exit codes"
    yield md.table(("Code", "Meaning"), man_list(manual, "EXIT STATUS"))
    yield "## Environment variables"
    for lead, heading in (
        ("Commands read these variables:", "ENVIRONMENT"),
        ("A command that starts a child process sets these for it:", "set for programs"),
    ):
        yield lead
        yield md.table(
            ("Variable", "Meaning"), ((f"`{a}`", b) for a, b in man_list(manual, heading))
        )


def render(program: Program) -> str:
    groups: dict[str, list[dict[str, Any]]] = {}
    for command in program.json("help", "--json")["items"]:
        groups.setdefault(command["group"], []).append(command)
    blocks = [md.wrap(INTRODUCTION), *conventions(program)]
    for group, commands in groups.items():
        index = (
            (f"[`{c['name']}`](#starling-{md.anchor(c['name'])})", md.escape(c["summary"]))
            for c in commands
        )
        blocks += [f"## Commands: {group}", md.table(("Command", "Purpose"), index)]
        for command in commands:
            blocks += command_blocks(program, command)
    return md.page("Command line", "the program's help", blocks)
