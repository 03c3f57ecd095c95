"""The headers name only errors that the code gives, and a test meets each of them."""
import ast
import os
import re
import sys
from pathlib import Path

SOURCE = Path(os.environ["STARLING_SOURCE_DIR"])
sys.path.insert(0, str(SOURCE / "tests"))

from tidy_source import LITERAL, strip_comments  # noqa: E402  (the path above)

LIBRARY = ["base", "crdt", "gossip", "quorum", "auction", "node", "runtime", "journal", "sim",
           *(f"features/*/{part}" for part in ("calls", "client", "service", "rights", "load"))]
COMMENT = re.compile(r"(?:^[ ]*//.*\n)+|//.*", re.M)
# These patterns match the code before an error name that is compared or returned.
COMPARED = re.compile(r"[=!]=\s*$")
MADE = re.compile(r"(?:(?:failure\(|Error\s*\w*\{|return \{)\s*ErrorCode::\w+,|\breturn)\s*$")
# Words of such sentences that are no errors.
OTHERS = {"data_dir", "drain_within", "on_closed", "lease_hold", "lease_acquire", "log_file",
          "end_act", "use_token", "requeue_dead_letter"}
# What no test can bring about: a thread that hangs, a network that is down, data of an old version.
UNMET = {"calls_waiting", "inviter_unreachable", "payload_missing"}


def names_in_headers():
    """Each name with its header."""
    names = {}
    for path in sorted((SOURCE / "include" / "starling").glob("*.hpp")):
        for comment in COMMENT.findall(path.read_text()):
            text = re.sub(r"\n\s*//", " ", comment)
            for sentence in re.findall(r"\b[Ee]rrors?\b[^.]*", text):
                for name in re.findall(r"\b[a-z]+(?:_[a-z]+)+\b", sentence):
                    names.setdefault(name, path.name)
    return {name: header for name, header in names.items() if name not in OTHERS}


def strings_in_cpp(text, unless_after):
    code = strip_comments(text)
    return {match[0].strip('"') for match in LITERAL.finditer(code)
            if not unless_after.search(code, max(0, match.start() - 100), match.start())}


def strings_in_python(text):
    nodes = list(ast.walk(ast.parse(text)))
    docstrings = {node.value for node in nodes if isinstance(node, ast.Expr)}
    return {node.value for node in nodes
            if isinstance(node, ast.Constant) and node not in docstrings}


def quoted_in(folders, names, unless_after):
    """The names that are whole string literals in these folders, or in files of these stems."""
    missing = set(names)
    patterns = [folder + ending for folder in folders for ending in ("/**/*", ".?pp")]
    for path in (path for pattern in patterns for path in SOURCE.glob(pattern)):
        if path.suffix not in {".cpp", ".hpp", ".py"} or path.name == Path(__file__).name:
            continue
        text = path.read_text()
        if missing.intersection(re.findall(r"[\"'](\w+)", text)):  # parsing every file is slow
            missing -= (strings_in_python(text) if path.suffix == ".py"
                        else strings_in_cpp(text, unless_after))
    return set(names) - missing


def check_that_mentions_do_not_count():
    compares, makes = 'CHECK(error.name == "a_b");', 'return failure(ErrorCode::failed, "a_b");'
    assert "a_b" in strings_in_cpp(compares, MADE) - strings_in_cpp(compares, COMPARED)
    assert "a_b" in strings_in_cpp(makes, COMPARED) - strings_in_cpp(makes, MADE)
    for text in ('// "a_b"', '/* "a_b" */', "TEST_CASE(\"gives 'a_b'\")"):
        assert "a_b" not in strings_in_cpp(text, MADE), text
    assert "a_b" in strings_in_python('assert name == "a_b"')
    for text in ('# "a_b"', '"""a_b"""'):
        assert "a_b" not in strings_in_python(text), text


def main():
    check_that_mentions_do_not_count()
    names = names_in_headers()
    assert len(names) > 30, names
    catalogue = strip_comments((SOURCE / "server" / "common" / "catalogue.cpp").read_text())
    known = set(re.findall(r'\{"E\d+", "(\w+)"', catalogue))
    given = quoted_in(LIBRARY, names, unless_after=COMPARED)
    tested = quoted_in(["tests"], names, unless_after=MADE)
    complaints = [f"remove {name} from UNMET" for name in UNMET - (names.keys() - tested)]
    for name, header in names.items():
        if name not in known:
            complaints.append(f"{header}: {name} is not in server/common/catalogue.cpp")
        if name not in given:
            complaints.append(f"{header}: no code gives {name}")
        if name not in tested | UNMET:
            complaints.append(f"{header}: no test meets {name}")
    print("\n".join(complaints))
    sys.exit(1 if complaints else 0)


if __name__ == "__main__":
    main()
