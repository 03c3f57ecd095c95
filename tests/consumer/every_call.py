"""Names every function of the public headers that no program in this folder uses.

tests/consumer links them against the installed library, static and shared: a call that is declared,
but not exported or not there, does not link.
"""
import re
import sys
from pathlib import Path

HERE = Path(__file__).parent
HEADERS = HERE.parents[1] / "include" / "starling"
FUNCTION = re.compile(r"""
    (?: \[\[nodiscard\]\] | virtual | STARLING_EXPORT
      | ^\s* (?:static\ )? (?: [A-Z]\w* (?:<[^()]*>)? &? | void | bool | int | std::\w+ ) )
    [^()=]*? \b ([a-z_][a-z0-9_]*) \s* \(""", re.M | re.X)
# No functions, or none that a program calls by name.
OTHERS = {"requires", "decltype", "sizeof", "noexcept", "if", "return", "defined", "operator",
          "visibility", "__attribute__", "static_cast", "throw", "function"}


def declared():
    """Functions by name, each with its header."""
    names = {}
    for path in sorted(HEADERS.glob("*.hpp")):
        text = re.sub(r"//[^\n]*", "", path.read_text())
        text = re.sub(r"namespace detail \{.*?\}  ?\n", "", text, flags=re.S)
        text = re.sub(r"^private:.*?^\};", "", text, flags=re.S | re.M)
        for line in re.split(r"[;{}]", text):
            if "#define" in line or "friend" in line or "private:" in line:
                continue
            match = FUNCTION.search(line)
            if match and match.group(1) not in OTHERS:
                names.setdefault(match.group(1), path.name)
    return names


def main():
    used = set()
    for path in HERE.rglob("*.?pp"):
        used.update(re.findall(r"\b[a-z_][a-z0-9_]*\b", path.read_text()))
    missing = [f"{header}: {name}" for name, header in declared().items() if name not in used]
    print("\n".join(missing))
    if missing:
        sys.exit("use these in a file of tests/consumer/calls")


if __name__ == "__main__":
    main()
