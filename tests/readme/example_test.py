"""The README's C++ example prints the text after each `// ->`, and nothing else.

example_test.py extract SOURCE    writes the example to a file, unless the file is up to date
example_test.py run EXAMPLE       runs the compiled example on three nodes of `starling dev`
"""

import re
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "tests/support"))

from dev import Dev  # noqa: E402 - the path above
from mesh import PATIENCE  # noqa: E402


def example() -> str:
    blocks = re.findall(r"^```cpp\n(.*?)^```$", (ROOT / "README.md").read_text(), re.M | re.S)
    assert len(blocks) == 1, f"the README has {len(blocks)} C++ examples, expected 1"
    return str(blocks[0])


def extract(source: Path) -> None:
    if not source.exists() or source.read_text() != example():
        source.write_text(example())


def run(program: Path) -> None:
    expected = re.findall(r"// -> (.+)", example())
    assert expected, "the example documents no output"
    with Dev(3) as mesh:
        for attempt in "first", "second":  # the second finds the state of the first
            output = subprocess.check_output(
                [program], env=mesh.environment, text=True, timeout=PATIENCE
            )
            assert output.splitlines() == expected, f"the {attempt} run printed {output!r}"


if __name__ == "__main__":
    {"extract": extract, "run": run}[sys.argv[1]](Path(sys.argv[2]))
