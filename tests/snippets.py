"""Checks that the C++ snippets of the manual compile: snippets.py COMPILER [FOLDER:FOLDER...].

All snippets form one translation unit, in the order of their pages, and only its syntax and types
are checked. A snippet that defines a type or a function is placed at namespace scope, and any other
becomes the body of a function. Errors name the line of the page.
"""

import re
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
SNIPPET = re.compile(r"^```cpp\n(.*?)^```", re.S | re.M)
INCLUDE = re.compile(r"^#include .*", re.M)
DEFINITION = re.compile(r"^(struct|class|template|STARLING_SIM_TEST|[\w:<>]+ \w+\(.*\) \{$)", re.M)

# The names that the snippets use without declaring them.
CONTEXT = """
using namespace std::chrono_literals;
extern starling::Result<starling::Node> node;
extern starling::Ctx& c;
extern starling::Agent& shop;
extern starling::RunOptions options;
extern starling::sim::World& world;
extern starling::Value order;
extern std::string text;
starling::Result<starling::Value> call_model(const starling::Value&);
std::int64_t fake_price(const starling::Value&);
void alert(const std::string&);
void follow();
"""


def translation_unit(pages):
    includes = ["#include <starling/sim.hpp>", "#include <starling/starling.hpp>"]
    parts = []
    for page in pages:
        text = page.read_text()
        for snippet in SNIPPET.finditer(text):
            name = f"snippet_{len(parts)}"
            line = text.count("\n", 0, snippet.start(1)) + 1
            includes += INCLUDE.findall(snippet[1])
            code = INCLUDE.sub("", snippet[1]).replace("int main(", f"int {name}(")
            code = f'#line {line} "{page.relative_to(ROOT)}"\n{code}'
            parts.append(code if DEFINITION.search(code) else f"int {name}() {{\n{code}}}")
    if not parts:
        sys.exit("the manual has no C++ snippet")
    print(f"{len(parts)} snippets")
    return "\n".join([*includes, CONTEXT, *parts])


if __name__ == "__main__":
    unit = translation_unit([ROOT / "README.md", *sorted(ROOT.glob("docs/**/*.md"))])
    folders = [ROOT / "include", *filter(None, ":".join(sys.argv[2:]).split(":"))]
    command = [sys.argv[1], "-std=c++20", "-fsyntax-only", "-w", *(f"-I{x}" for x in folders)]
    sys.exit(subprocess.run([*command, "-x", "c++", "-"], input=unit, text=True).returncode)
