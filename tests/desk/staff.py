#!/usr/bin/env python3
"""Checks the staff pane of examples/support_desk in Chromium. It needs what faults.py needs.

The pane must list only the desk's questions, and report an answer that the mesh refuses.
"""

import json
import subprocess
from contextlib import closing

import httpx
from faults import HERE, PATIENCE, Desk, PrivateMesh

QUESTION = "Refund 12.50 EUR for order A-17?"


def main() -> None:
    with PrivateMesh(nodes=1) as mesh, closing(Desk(mesh)) as desk:
        client = mesh.connect_sync("support-desk", timeout=60)
        client.set_limit("refunds", "487.5")
        client.ask_human(QUESTION, ["yes", "no"], to="manager", wait=False)
        deployer = mesh.connect_sync("deployer", timeout=60)
        foreign = deployer.ask_human("Drop the database?", ["yes", "no"], wait=False)
        desk.start("web")
        url = f"http://127.0.0.1:{desk.port}/"
        with httpx.Client(transport=httpx.HTTPTransport(retries=8), timeout=PATIENCE) as web:
            assert web.put(f"{url}staff/{foreign.id}", json="yes").status_code == 400
        assert client.question(foreign.id).state == "open"
        seen = json.loads(subprocess.check_output(["node", HERE / "staff.js", url]))
    assert seen["questions"] == [QUESTION], seen
    assert QUESTION in seen["refusal"], seen
    assert "manager" in seen["refusal"], seen
    assert seen["budget"] == "487.50 EUR left for refunds today", seen
    print("the staff pane lists only refunds, and reports a refused answer")


if __name__ == "__main__":
    main()
