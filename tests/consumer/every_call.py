"""Names every function of the public headers that no program in this folder uses.

tests/consumer links them against the installed library, static and shared: a call that is declared,
but not exported or not there, does not link.
"""
import re
import sys
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parent))

from tidy_source import strip  # noqa: E402  (the path above)

HEADERS = HERE.parents[1] / "include" / "starling"
FUNCTION = re.compile(r"""
    (?: \[\[nodiscard\]\] | virtual | STARLING_EXPORT
      | ^\s* (?:static\ )? (?: [A-Z]\w* (?:<[^()]*>)? &? | void | bool | int | std::\w+ ) )
    [^()=]*? \b ([a-z_][a-z0-9_]*) \s* \(""", re.M | re.X)
# No functions, or none that a program calls by name.
OTHERS = {"requires", "decltype", "sizeof", "noexcept", "if", "return", "defined", "operator",
          "visibility", "__attribute__", "static_cast", "throw", "function", "void", "bool"}
CALLS = re.compile(r"^namespace ((?:starling::)?calls) \{(.*?)^\}  // namespace \1", re.S | re.M)
CALL = re.compile(r"\b((?:calls::)?\w+)(?=\s*(?:<[^;(){}]*>)?\()")


def functions_in(text):
    text = re.sub(r"^namespace detail\b.*?^\}  // namespace detail", "", text, flags=re.S | re.M)
    text = re.sub(r"^private:.*?^\};", "", strip(text), flags=re.S | re.M)
    for line in re.split(r"[;{}]", text):
        if "#define" in line or "friend" in line or "private:" in line:
            continue
        match = FUNCTION.search(line)
        if match and match.group(1) not in OTHERS:
            yield match.group(1)


def unused(header, used):
    """Many functions of starling::calls share their name with a method, so they are qualified."""
    names = set(functions_in(CALLS.sub("", header)))
    names |= {f"calls::{name}" for _, body in CALLS.findall(header) for name in functions_in(body)}
    return sorted(names - used)


def called_in(source):
    return set(CALL.findall(strip(source)))


def check_that_only_calls_count():
    header = "namespace calls {\nSTARLING_EXPORT Request<int> send();\n}  // namespace calls"
    assert not unused(header, called_in("use(starling::calls::send());"))
    for source in ("// calls::send()", "/* calls::send() */", '"calls::send()"', "int send;",
                   "node.send();"):
        assert unused(header, called_in(source)) == ["calls::send"], source


def main():
    check_that_only_calls_count()
    built = re.findall(r"[\w/]+\.cpp", re.sub("#.*", "", (HERE / "CMakeLists.txt").read_text()))
    sources = [*(HERE / name for name in built), *HERE.rglob("*.hpp")]
    used = called_in("\n".join(path.read_text() for path in sources))
    headers = sorted(HEADERS.glob("*.hpp"))
    assert headers, HEADERS
    missing = [f"{path.name}: {name}" for path in headers
               for name in unused(path.read_text(), used)]
    print("\n".join(missing))
    if missing:
        sys.exit("call these in a file of tests/consumer/calls that its CMakeLists.txt lists")


if __name__ == "__main__":
    main()
