"""The clients http, mcp, cli and redis-cli. Of a command, only its own CPU time counts."""

import json
import resource
import subprocess
import sys
import time
from collections.abc import Callable
from typing import Any
from urllib.parse import quote

import common
from mesh import UnixConnection

from .client_loop import SQL_SCAN, VECTOR, Table, serve, value


def encoded(document: Any) -> bytes:
    return json.dumps(document).encode()


def values_of(items: list[Any]) -> list[Any]:
    return [item["value"] for item in items]


def serve_http(address: str) -> None:
    connection = UnixConnection(address.removeprefix("unix:"), timeout=120)

    def call(method: str, path: str, **body: Any) -> Any:
        connection.request(method, f"/v1/{path}", encoded(body) if body else None)
        response = connection.getresponse()
        document = json.loads(response.read())
        if response.status >= 300:
            raise RuntimeError(document)
        return document

    def pages(path: str) -> list[Any]:
        page = call("GET", path)
        items: list[Any] = page["items"]
        while page["more"]:
            page = call("GET", f"{path}{'&' if '?' in path else '?'}after={quote(page['last'])}")
            items += page["items"]
        return items

    def offer(size: str, number: int) -> Any:
        return call("POST", "tasks", skill="echo", payload=value(size, number), wait=True)["result"]

    table: Table = {
        "get": lambda s, n: call("GET", f"state/value/{quote(s)}")["items"][0]["value"],
        "set": lambda s, n: call("PUT", f"state/value/{quote(s)}", value=value(s, n)),
        "patch": lambda s, n: call("PATCH", f"state/value/{s}", value={"n": n}),
        "ls": lambda c, n: values_of(pages(f"state?prefix={c}/")),
        "members": lambda c, n: call("GET", f"state/set/{c}")["items"][0]["value"],
        "history": lambda s, n: pages(f"history/history/{s}"),
        "publish": lambda s, n: call("POST", "events", type="note", data=value(s, n)),
        "send": lambda s, n: call("POST", "mail", to="absent", agent="http", data=value(s, n)),
        "offer": offer,
        "why": lambda _, n: call("GET", "why/story")["items"],
        "sql-scan": lambda _, n: call("POST", "sql", query=SQL_SCAN)["rows"],
        "search": lambda _, n: call("POST", "search", prefix="vector/", vector=VECTOR)["items"],
    }
    serve(table)


def serve_mcp(address: str) -> None:
    command = [common.PROGRAM, "mcp", "--tools", "all", "--node", address]
    server = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)

    def request(method: str, **parameters: Any) -> Any:
        message = {"jsonrpc": "2.0", "id": 1, "method": method, "params": parameters}
        print(json.dumps(message), file=server.stdin, flush=True)
        return json.loads(next(iter(server.stdout or ())))["result"]

    def call(tool: str, **arguments: Any) -> Any:
        result = request("tools/call", name=tool, arguments=arguments)
        if result["isError"]:
            raise RuntimeError(result)
        return result["structuredContent"]

    client = {"name": "mcp", "version": "1"}
    request("initialize", protocolVersion="2025-06-18", capabilities={}, clientInfo=client)
    table: Table = {
        "get": lambda s, n: call("state_get", key=f"value/{s}")["value"],
        "set": lambda s, n: call("state_set", key=f"value/{s}", value=value(s, n)),
        "patch": lambda s, n: call("state_patch", key=f"value/{s}", changes={"n": n}),
        "ls": lambda c, n: values_of(call("state_list", prefix=f"{c}/")["items"]),
        "publish": lambda s, n: call("event_publish", type="note", data=value(s, n)),
        "send": lambda s, n: call("mail_send", to="absent", value=value(s, n)),
        "offer": lambda s, n: call("task_offer", skill="echo", data=value(s, n))["result"],
        "why": lambda _, n: call("why", thing="story")["steps"],
        "sql-scan": lambda _, n: call("sql", query=SQL_SCAN)["rows"],
        "search": lambda _, n: call("search", prefix="vector/", vector=VECTOR)["items"],
    }
    serve(table, lambda: time.process_time() + common.cpu_seconds(server.pid))


def cpu_of_commands() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def output_of(*command: str, text: bytes = b"") -> bytes:
    done = subprocess.run(command, input=text, capture_output=True, check=False)
    if done.returncode:
        raise RuntimeError(done.stderr.decode())
    return done.stdout


def serve_cli(address: str) -> None:
    def run(words: str, *more: str, data: Any = None) -> bytes:
        options = "--node", address, "--timeout", "60s"
        return output_of(common.PROGRAM, *words.split(), *options, *more, text=encoded(data))

    def call(words: str, *more: str, data: Any = None) -> Any:
        return json.loads(run(words, *more, data=data))

    table: Table = {
        "get": lambda s, n: call(f"get value/{s}"),
        "set": lambda s, n: run(f"set value/{s} -", data=value(s, n)),
        "patch": lambda s, n: run(f"update value/{s} -", data={"n": n}),
        "ls": lambda c, n: values_of(call(f"ls {c}/ --json")["items"]),
        "export": lambda c, n: values_of([*map(json.loads, run(f"export {c}/").splitlines())]),
        "members": lambda c, n: call(f"get set/{c} --json")["items"][0]["value"],
        "publish": lambda s, n: run("event publish note -", data=value(s, n)),
        "send": lambda s, n: run("send absent - --as cli", data=value(s, n)),
        "offer": lambda s, n: call("task offer echo - --wait", data=value(s, n)),
        "lease": lambda _, n: run("lease run lease/cli", "--", "echo", "held"),
        "why": lambda _, n: call("why story --json")["items"],
        "sql-scan": lambda _, n: call("sql --json", SQL_SCAN)["rows"],
        "search": lambda _, n: call("search vector/ --json", json.dumps(VECTOR))["items"],
        "version": lambda _, n: output_of(common.PROGRAM, "--version"),
    }
    serve(table, cpu_of_commands)


def serve_redis_cli(address: str) -> None:
    def run(*words: str, text: bytes = b"") -> bytes:
        return output_of("redis-cli", "-e", "-s", address, *words, text=text)

    table: Table = {
        "get": lambda s, n: json.loads(run("get", f"value/{s}")),
        "set": lambda s, n: run("-x", "set", f"value/{s}", text=encoded(value(s, n))),
        "version": lambda _, n: output_of("redis-cli", "--version"),
    }
    serve(table, cpu_of_commands)


CLIENTS: dict[str, Callable[[str], None]] = {
    "http": serve_http,
    "mcp": serve_mcp,
    "cli": serve_cli,
    "redis-cli": serve_redis_cli,
}

if __name__ == "__main__":
    CLIENTS[sys.argv[1]](sys.argv[2])
