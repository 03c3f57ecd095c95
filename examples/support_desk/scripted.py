"""A scripted model with OpenAI's API, so that the desk runs without an account."""

import asyncio
import json
import re

from fastapi import FastAPI
from fastapi.sse import EventSourceResponse

app = FastAPI()


@app.post("/chat/completions", response_class=EventSourceResponse)
async def complete(request: dict):
    messages, deltas = request["messages"], []
    number, last = sum(each["role"] == "user" for each in messages), messages[-1]["content"]
    text = f"Thank you for message {number}. For a refund, tell me the amount and the order."
    if messages[-1]["role"] == "tool":
        text = f"{last} Is there anything else that I can do for you?"
    elif asked := re.search(r"(?<![\d.,-])(\d+(?:[.,]\d\d?)?) EUR.* order ([\w-]+)", last):
        text = "I am sorry about that. Let me ask a colleague to approve your refund."
        arguments = {"euros": float(asked[1].replace(",", ".")), "order": asked[2]}
        call = {"name": "refund", "arguments": json.dumps(arguments)}
        deltas = [{"tool_calls": [{"index": 0, "id": f"call-{number}", "function": call}]}]
    for delta in [*({"content": word} for word in re.findall(r"\S+ ?", text)), *deltas]:
        await asyncio.sleep(0.05)
        yield {"model": "scripted", "choices": [{"index": 0, "delta": delta}]}
    read, written = len(json.dumps(messages)) // 4, len(text) // 4
    usage = {"prompt_tokens": read, "completion_tokens": written, "total_tokens": read + written}
    yield {"choices": [{"index": 0, "delta": {}, "finish_reason": "stop"}], "usage": usage}
