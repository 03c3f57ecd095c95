"""Scripted models with OpenAI's API, so that the team runs without an account.

    python scripted.py PORT

A question's first word decides what happens. Both models are certain of "What". Only the dear
one is certain of "Why", until the prompt has a finding. Neither is certain of any other question,
and in a vote they disagree about "Should".
"""

import json
import re
import sys
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer


def reply_of(model: str, instructions: str, prompt: str) -> str:
    if "yes or no" in instructions:
        objects = model == "dear" and prompt.startswith("Should")
        return "No, that is a matter of opinion." if objects else "Yes, that is plausible."
    *findings, question = prompt.split("\n\n")
    knows_why = model == "dear" or any(each.startswith(question) for each in findings)
    is_certain = question.startswith("What") or (question.startswith("Why") and knows_why)
    return f"A made-up answer of the {model} model." + (" CERTAIN" if is_certain else "")


def completion_of(request: dict) -> dict:
    """It counts each word as a token."""
    instructions, prompt = (message["content"] for message in request["messages"])
    reply = reply_of(request["model"], instructions, prompt)
    read, written = len(f"{instructions} {prompt}".split()), len(reply.split())
    usage = {"prompt_tokens": read, "completion_tokens": written, "total_tokens": read + written}
    choice = {"index": 0, "message": {"role": "assistant", "content": reply}}
    return {"model": request["model"], "choices": [choice], "usage": usage}


def events_of(completion: dict) -> str:
    """The same response as a stream, word by word."""
    words = re.findall(r"\S+\s*", completion["choices"][0]["message"]["content"])
    chunks: list[dict] = [{"choices": [{"delta": {"content": word}}]} for word in words]
    chunks.append(completion | {"choices": [{"delta": {}, "finish_reason": "stop"}]})
    return "".join(f"data: {json.dumps(chunk)}\n\n" for chunk in chunks)


class Handler(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        request = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        status, response = self.respond(request)
        streams = status == 200 and request.get("stream")
        body = (events_of(response) if streams else json.dumps(response)).encode()
        self.send_response_only(status)
        self.send_header("Content-Type", "text/event-stream" if streams else "application/json")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def respond(self, request: dict) -> tuple[int, dict]:
        return 200, completion_of(request)


class Server(ThreadingHTTPServer):
    request_queue_size = 128


if __name__ == "__main__":
    Server(("127.0.0.1", int(sys.argv[1])), Handler).serve_forever()
