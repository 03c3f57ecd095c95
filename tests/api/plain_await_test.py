"""With GCC 12, plain co_await compiles only where its operand can have no temporary struct.

plain_await_test.py COMPILER [FLAG...]
"""

import subprocess
import sys

REFUSED = (
    "co::sleep(pause_for({.place = name}))",
    "co::sleep(std::max(pause, pause_for({.place = name})))",
    "job_for({.place = name})",
    "mutex_for({.place = name}).lock()",
    "items_for({.place = name}).next()",
    "calls::set(name, 1, {.agent = name})",
)
PREAMBLE = """
#include <starling/calls.hpp>
#include <starling/co.hpp>
using namespace starling;
using namespace std::chrono_literals;
struct Backoff { std::string place; };
std::chrono::milliseconds pause_for(const Backoff&);
co::Job<>& job_for(const Backoff&);
co::Mutex& mutex_for(const Backoff&);
co::Items<StateChange>& items_for(const Backoff&);
std::string name;
#define pause std::chrono::milliseconds(5)
co::Async<> constant() { co_await co::sleep(2 * 100ms); }
"""


def errors_of(statements: list[str]) -> str:
    source = PREAMBLE + "".join(
        f'#line 1 "form{number}"\nco::Async<> form{number}() {{ {statement}; }}\n'
        for number, statement in enumerate(statements)
    )
    command = [*sys.argv[1:], "-std=c++20", "-fsyntax-only", "-w", "-x", "c++", "-"]
    return subprocess.run(command, input=source, text=True, capture_output=True, check=False).stderr


def main() -> None:
    assert errors_of([f"STARLING_AWAIT({form})" for form in REFUSED]) == ""
    errors = errors_of([f"co_await {form}" for form in REFUSED])
    for number, form in enumerate(REFUSED):
        assert f"form{number}:1:" in errors, form
    assert errors.count("write STARLING_AWAIT(") >= len(REFUSED), errors


if __name__ == "__main__":
    main()
