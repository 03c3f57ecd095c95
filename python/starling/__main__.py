"""python -m starling new agent.py: writes an agent that runs."""

from __future__ import annotations

import argparse
import json
import sys
from pathlib import Path

AGENT = Path(__file__).with_name("new_agent.txt")  # `starling new` has the same text


def write_agent(path: Path) -> None:
    """Raises FileExistsError when there is a file: it is never overwritten."""
    name = json.dumps(path.stem, ensure_ascii=False)
    text = AGENT.read_bytes().replace(b"NAME", name.encode())
    with path.open("xb") as file:
        file.write(text)


def main(words: list[str] | None = None) -> int:
    parser = argparse.ArgumentParser(prog="python -m starling", description=__doc__)
    commands = parser.add_subparsers(dest="command", required=True, metavar="COMMAND")
    new = commands.add_parser("new", help="create a runnable agent")
    new.add_argument("path", type=Path, help="the file to write, such as agent.py")
    path: Path = parser.parse_args(words).path
    try:
        write_agent(path)
    except OSError as cause:
        print(f"error: {path}: {cause.strerror}", file=sys.stderr)
        print("  try: choose another name; files are never overwritten", file=sys.stderr)
        return 1
    print(f"wrote {path}")
    print(f"next: starling dev, in another terminal; then python {path}")
    return 0


if __name__ == "__main__":
    sys.exit(main())
