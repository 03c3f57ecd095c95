#!/usr/bin/env python3
"""Speaks the Agent Client Protocol like a coding agent whose model turns prompts into capitals."""

import json
import sys


def send(**message):
    print(json.dumps({"jsonrpc": "2.0", **message}), flush=True)


def say(text):
    update = {"sessionUpdate": "agent_message_chunk", "content": {"type": "text", "text": text}}
    send(method="session/update", params={"sessionId": "s", "update": update})


def may_write():
    options = [{"optionId": "yes", "name": "Allow", "kind": "allow_once"},
               {"optionId": "no", "name": "Reject", "kind": "reject_once"}]
    send(id="may-i", method="session/request_permission",
         params={"sessionId": "s", "toolCall": {"toolCallId": "1"}, "options": options})
    return json.loads(sys.stdin.readline())["result"]["outcome"]["optionId"] == "yes"


def main():
    for line in sys.stdin:
        request = json.loads(line)
        if request["method"] == "initialize":
            send(id=request["id"], result={"protocolVersion": 1, "agentCapabilities": {}})
        elif request["method"] == "session/new":
            servers = [each["name"] for each in request["params"]["mcpServers"]]
            assert servers == ["starling"], servers
            send(id=request["id"], result={"sessionId": "s"})
        else:
            prompt = request["params"]["prompt"][0]["text"]
            if prompt == "crash":
                sys.exit("the API key has expired")
            if prompt == "fail":
                send(id=request["id"], error={"message": "Internal error", "data": "over quota"})
                continue
            if prompt == "flood":
                update = {"sessionUpdate": "tool_call", "rawOutput": "x" * 17_000_000}
                send(method="session/update", params={"sessionId": "s", "update": update})
            say("I will write that")
            allowed = may_write()
            send(method="session/update",
                 params={"sessionId": "s", "update": {"sessionUpdate": "tool_call"}})
            say(prompt.upper() if allowed else "I may not write")
            send(id=request["id"], result={"stopReason": "end_turn"})


main()
