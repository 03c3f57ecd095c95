"""The headers name only errors that the code gives, and a test meets each of them."""
import os
import re
import sys
from pathlib import Path

SOURCE = Path(os.environ["STARLING_SOURCE_DIR"])
LIBRARY = ["base", "crdt", "gossip", "quorum", "auction", "node", "runtime", "journal", "sim"]
COMMENT = re.compile(r"(?:^[ ]*//.*\n)+|//.*", re.M)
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


def quoted_in(folders):
    """Whatever stands in quotes in these folders."""
    words = set()
    for folder in folders:
        for path in (SOURCE / folder).rglob("*"):
            if path.suffix in {".cpp", ".hpp", ".py"} and path.name != Path(__file__).name:
                words.update(re.findall(r"[\"'](\w+)[\"']", path.read_text()))
    return words


def main():
    names = names_in_headers()
    assert len(names) > 30, names
    catalogue = (SOURCE / "server" / "common" / "catalogue.cpp").read_text()
    known = set(re.findall(r'\{"E\d+", "(\w+)"', catalogue))
    given = quoted_in(LIBRARY)
    tested = quoted_in(["tests"])
    complaints = []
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
