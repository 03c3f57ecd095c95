"""One Zenoh router of bench/ring/run, which starts it with a Python that has eclipse-zenoh.

    zenoh_router.py ROLE ENDPOINT NEXT_ENDPOINT LEASE_MS PERIOD

It prints "ready" once it has both neighbours, and ends with its input. A sender then reads a
number, and sends so many samples and queries. It prints "response TIME" for each response, and a
receiver prints "sample NUMBER TIME". A lease of 0 stands for the default.
"""

import importlib
import json
import sys
import time
from typing import Any

zenoh: Any = importlib.import_module("zenoh")  # the type checker's Python lacks it


def say(*words: object) -> None:
    sys.stdout.write(" ".join(map(str, words)) + "\n")  # one write, because threads call it
    sys.stdout.flush()


def on_reply(reply: Any) -> None:
    if reply.ok:
        say("response", time.monotonic())


def send(session: Any, count: int, period: float) -> None:
    publisher = session.declare_publisher("ring/sample")
    began = time.monotonic()
    for number in range(count):
        time.sleep(max(0, began + number * period - time.monotonic()))
        publisher.put(str(number))
        # Otherwise a response would wait for the end of its query.
        session.get("ring/echo", on_reply, consolidation=zenoh.ConsolidationMode.NONE)


def main() -> None:
    role, endpoint, following, lease_ms, period = sys.argv[1:]
    config: dict[str, Any] = {
        "mode": "router",
        "listen": {"endpoints": [endpoint]},
        "connect": {"endpoints": [following]},
        "scouting": {"multicast": {"enabled": False}},
    }
    if int(lease_ms):
        config["transport"] = {"link": {"tx": {"lease": int(lease_ms)}}}
    with zenoh.open(zenoh.Config.from_json5(json.dumps(config))) as session:
        if role == "receiver":
            session.declare_subscriber(
                "ring/sample",
                lambda each: say("sample", each.payload.to_string(), time.monotonic()),
            )
            session.declare_queryable("ring/echo", lambda query: query.reply("ring/echo", "ok"))
        while len(session.info.routers_zid()) < 2:
            time.sleep(0.05)
        say("ready")
        for line in sys.stdin:
            send(session, int(line), float(period))


if __name__ == "__main__":
    main()
