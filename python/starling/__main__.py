"""Creates, runs and checks Python agents, and serves skills over A2A."""

from __future__ import annotations

import argparse
import asyncio
import json
import sys
import traceback
from pathlib import Path

from .adapters.extras import MissingExtra
from .deploys.takeover import is_reloading
from .errors import Error
from .replay import command as replay
from .transport import program
from .workers.launcher import folders_of, load_agent, split_target
from .workers.reloader import CHANNEL_OPTION, Reloader
from .workers.watched_imports import ImportReporter

AGENT = Path(__file__).with_name("new_agent.txt")  # `starling new` has the same text
TEST = Path(__file__).with_name("new_agent_test.txt")


def write_agent(path: Path) -> None:
    """Raises FileExistsError when there is a file: it is never overwritten."""
    name = json.dumps(path.stem, ensure_ascii=False)
    text = AGENT.read_bytes().replace(b"NAME", name.encode())
    with path.open("xb") as file:
        file.write(text)


def _write_with_test(path: Path) -> Path:
    """Writes both files or neither, and returns the path of the test."""
    test = path.with_name(f"test_{path.name}")
    target = json.dumps(f"{path.stem}:agent", ensure_ascii=False)
    write_agent(path)
    try:
        with test.open("xb") as file:
            file.write(TEST.read_bytes().replace(b"TARGET", target.encode()))
    except OSError:
        path.unlink()
        raise
    return test


def _new(path: Path, with_test: bool) -> int:
    if with_test and (path.suffix != ".py" or {".", ":"} & set(path.stem)):
        print(f"error: --test: a test cannot import {path}", file=sys.stderr)
        print("  try: choose a name such as agent.py, with no other dot or colon", file=sys.stderr)
        return 1
    written = str(path)
    try:
        if with_test:
            written += f" and {_write_with_test(path)}"
        else:
            write_agent(path)
    except OSError as cause:
        print(f"error: {cause.filename or path}: {cause.strerror}", file=sys.stderr)
        print("  try: choose another name; files are never overwritten", file=sys.stderr)
        return 1
    print(f"wrote {written}")
    print("next: " + program.hint(f"starling dev, in another terminal; then python {path}"))
    return 0


def _run(target: str, node: str | None, channel: int | None) -> int:
    reporter = None if channel is None else ImportReporter(channel)
    sys.argv[1:] = []  # the options are not meant for the module
    folders = [] if reporter is None else folders_of(target)
    try:
        agent = load_agent(target)
    finally:
        # After the import, so that a module that generates code does not restart itself.
        if reporter is not None:
            reporter.watch_folders(folders)
    if reporter is not None:
        reporter.report(grace=agent.grace)
        is_reloading.set(True)
    agent.run(node=node)
    return 0


def _reload(target: str, node: str | None) -> int:
    split_target(target)  # no edit could fix this
    flags = sys.orig_argv[1 : sys.orig_argv.index("-m")] if "-m" in sys.orig_argv else []
    options = [] if node is None else [f"--node={node}"]
    return Reloader([sys.executable, *flags, "-m", "starling", "run", target, *options]).run()


def _a2a(given: argparse.Namespace) -> int:
    try:
        from .a2a.server import serve
    except MissingExtra as error:
        print(f"error: {error}", file=sys.stderr)
        return 1
    options = {name: getattr(given, name) for name in ("agent", "node", "url", "token_file")}
    if unserved := sorted({*given.ask_caller} - {*given.skill}):
        print(f"error: --ask-caller needs --skill {unserved[0]}", file=sys.stderr)
        return 2
    skills = {skill: skill in given.ask_caller for skill in given.skill}
    asyncio.run(serve(skills, given.http, **options))
    return 0


def _print_error(error: Error) -> None:
    """An error that passed through the user's code needs its traceback."""
    frames = traceback.extract_tb(error.__traceback__)
    if any(frame.name in ("<module>", "_call_hook") for frame in frames):
        traceback.print_exception(error)
    else:
        print(f"error: {error}", file=sys.stderr)


def _parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(prog="python -m starling", description=__doc__)
    commands = parser.add_subparsers(dest="command", required=True, metavar="COMMAND")
    new = commands.add_parser("new", help="create a runnable agent")
    new.add_argument("path", type=Path, help="the file to write, such as agent.py")
    new.add_argument("--test", action="store_true", help="also write a simulated test beside it")
    run = commands.add_parser("run", help="run an agent until Ctrl-C or SIGTERM")
    run.add_argument(
        "target",
        metavar="MODULE[:NAME]",
        help="a module or a .py file, and its variable that holds the agent if it has several",
    )
    run.add_argument("--node", help="the node to connect to, instead of the agent's own")
    run.add_argument(
        "--reload",
        action="store_true",
        help="restart the agent when one of its Python files changes, and accept its tasks",
    )
    run.add_argument(CHANNEL_OPTION, dest="channel", type=int, help=argparse.SUPPRESS)
    run.allow_abbrev = False
    replay.add_options(
        commands.add_parser("replay", help="check unfinished tasks with new code, and accept them")
    )
    a2a = commands.add_parser("a2a", help="serve skills to clients of the A2A protocol")
    a2a.add_argument("--skill", action="append", required=True, help="a skill to serve; repeatable")
    a2a.add_argument(
        "--ask-caller",
        action="append",
        default=[],
        metavar="SKILL",
        help="the caller sees and answers this skill's questions that name nobody; repeatable",
    )
    a2a.add_argument(
        "--http",
        default="127.0.0.1:8080",
        metavar="HOST:PORT",
        help="the address to listen on (default %(default)s); port 0 selects a free one",
    )
    a2a.add_argument(
        "--token-file",
        type=Path,
        metavar="FILE",
        help="the callers, one 'NAME TOKEN' per line; required unless the address is loopback",
    )
    a2a.add_argument("--url", help="the gateway's public URL, if it is behind a proxy")
    a2a.add_argument("--node", help="the node to connect to")
    a2a.add_argument(
        "--as",
        dest="agent",
        default="a2a",
        help="the gateway's agent name (default: the name in its token, or %(default)s)",
    )
    return parser


def main(words: list[str] | None = None) -> int:
    given = _parser().parse_args(words)
    if given.command == "new":
        return _new(given.path, given.test)
    try:
        if given.command == "a2a":
            return _a2a(given)
        if given.command == "replay":
            return replay.run(given)
        if given.reload:
            return _reload(given.target, given.node)
        return _run(given.target, given.node, given.channel)
    except Error as error:
        _print_error(error)
        return 1
    except KeyboardInterrupt:  # during the import
        return 130


if __name__ == "__main__":
    sys.exit(main())
