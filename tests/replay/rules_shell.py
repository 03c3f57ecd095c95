"""Turns the handlers of rules.json into scripts for `starling run`.

A script performs the function that its first argument names, or else the handler. The failure of a
step is exit code 75, which also has the task retried if it escapes. Only a signal uses one of the
task's attempts, so a case that counts them ends with one instead.
"""

from __future__ import annotations

import shlex
from collections.abc import Iterator
from pathlib import Path

from rules_table import ATTEMPTS, Case, Operation

HEADER = """
count() { echo "$1" >> "$ledger"; grep -cxF -- "$1" "$ledger"; }
hang() { echo "$1" >> "$ledger"; exec tail -s 0.2 --pid="$worker" -f /dev/null; }
task() { "$STARLING_PROGRAM" task "$@"; }
cancel() {
    if [ "$(count "#$1")" -gt "$2" ]; then shift 2; task "$@"; return; fi
    shift 2
    "$STARLING_PROGRAM" task "$@" > /dev/null &
    sleep 2
    until grep -qx '#hangs' "$ledger"; do sleep 0.05; done
    kill $!; wait; return 75
}
value() {
    "$STARLING_PROGRAM" get "$1" --json-value 2> /dev/null | sed -E 's/.*"v": ?"?([^",}]*).*/\\1/'
}
version() { "$STARLING_PROGRAM" get "$1" --json | sed -nE 's/.*"version": ?"([^"]*)".*/\\1/p'; }
refused() { echo refused >> "$ledger"; exit 75; }
export worker=${worker:-$PPID} turn
seen=
"""
EXITS = {"fail": "exit 75", "reraise": 'task raise "$caught"; exit', "dead": "exit 1",
         "decline": "exit 69", "retry": "exit 75", "crash": "hang '#crash'"}


def script_of(case: Case, ledger: Path, release: int) -> str:
    functions: list[str] = []
    handler = list(block(case.operations(ledger, release), functions))
    if case.attempts != ATTEMPTS:
        handler.insert(0, "trap '[ $? != 75 ] || kill -KILL $$' EXIT")
    lines = [f"ledger={shlex.quote(str(ledger))}", HEADER, *functions]
    return "\n".join([*lines, 'if [ $# -gt 0 ]; then "$@"; exit; fi', *handler, 'echo "$seen"'])


def block(operations: list[Operation], functions: list[str], caught: str = "") -> Iterator[str]:
    for op in operations:
        name = op["name"] + {"": "", "turn": "$turn", "draft": "$draft"}[op["per"]]
        if op["per"] == "draft":
            yield "draft=$(task feedback | wc -l)"
        if op["op"] == "step":
            yield from step(op, name, functions)
        elif op["op"] == "sleep":  # a suspension would race with the end of the sleep
            yield f"task sleep {name} 1ms || exit"
            yield f"[ $(count '#{op['id']}') -gt 1 ] || {EXITS['crash']}"
        elif op["op"] == "event":
            yield f"task wait-event {name} go --subject ${{ledger##*/}} > /dev/null || exit"
        elif op["op"] == "day":
            yield f"task sleep {name} 1d || exit"
        elif op["op"] == "lock":
            yield f'task lock {name} "$STARLING_TASK_ID" > /dev/null || exit'
            yield from block(op["do"], functions)
            yield f"task unlock {name} > /dev/null || exit"
        elif op["op"] == "reserve":
            yield f"task reserve {name} rules 1 > /dev/null || exit"
            yield from block(op["do"], functions)
        elif op["op"] == "loop":
            yield "saved=$(task saved --raw); turn=0"
            yield '[ -z "$saved" ] || { turn=${saved%%,*}; seen=${saved#*,}; }'
            yield f"while [ $turn -lt {op['turns']} ]; do"
            yield from block(op["do"], functions)
            yield r'turn=$((turn + 1)); task save "\"$turn,$seen\"" || exit; done'
        else:
            passes = "|".join(map(str, op["at"])) or "*"
            action = write(op) if op["op"] == "write" else EXITS[op["how"]]
            yield f"pass=$(count '#{op['id']}') caught={caught}"
            yield f"case $pass in {passes}) {action};; esac"


def write(op: Operation) -> str:
    key, verb = op["key"], op["verb"]
    number = f"$(($(value {key}) + {op['plus']}))"
    text = f'{{"v": {number}}}' if op["plus"] else op["value"]
    value = '"' + text.replace('"', r'\"') + '"'
    options = {"--id": op["given_id"], "--if": op["when"], "--ttl": op["ttl"] and f"{op['ttl']}s"}
    flags = shlex.join(word for each in options.items() if each[1] for word in each)
    flags += {"": "", "absent": " --if-version ''", "read": f' --if-version "$(version {key})"'}[
        op["if"]]
    derived = rf'"[{{\"key\": \"{key}\", \"derived\": true, \"value\": "{value}"}}]"'
    words = {
        "patch": f"update {key} {value} {flags}", "delete": f"del {key}",
        "update": f"transact {derived}", "publish": f"event publish {key} {value} {flags}",
        "act": f"act {key} test --set v={number if op['plus'] else 1} {flags} -- true",
    }.get(verb, f"{verb} {key} {value} {flags}")
    notes = {"note": f'echo {key} >> "$ledger"', "read": f'value {key} | grep . >> "$ledger"'}
    command = notes.get(verb, f'"$STARLING_PROGRAM" {words} > /dev/null')
    return f"[ -n \"$(value {op['unless']})\" ] || " * bool(op["unless"]) + f"{command} || refused"


def step(op: Operation, name: str, functions: list[str]) -> Iterator[str]:
    body = list(block(op["do"], functions))
    functions += [f"{op['id']}() {{", 'echo "${STARLING_STEP_KEY#*/}" >> "$ledger"']
    functions += ['number=$(count "#$STARLING_STEP_NAME")', *body]
    functions += ["[ $number -gt 1 ] || hang '#hangs'"] * bool(op["cancel"])
    functions += [f"[ $number -gt {op['fails']} ] || exit 75"]
    functions += ['printf %s "$STARLING_STEP_NAME:$number $seen"', "}"]
    options = f" --attempts {op['attempts']} --backoff 1ms..1ms" if op["attempts"] else ""
    options += " --repeatable" * op["repeatable"]
    command = f"cancel {op['id']} {op['cancel']}" if op["cancel"] else "task"
    yield f'if got=$({command} step {name}{options} -- sh "$0" {op["id"]}); then seen=$seen$got'
    if op["catch"] is None:
        yield "else exit; fi"
    else:
        yield f'else code=$?; [ $code = 75 ] || exit $code; seen="${{seen}}{name}! "'
        yield from block(op["catch"], functions, name)
        yield "fi"
