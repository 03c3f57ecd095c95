"""The desk's scripted model, made unreliable: `uvicorn unreliable:app`.

It refuses a tenth of the requests. It appends a tag to each word, which differs between responses,
so a reply that mixes two responses is noticed. MODEL_LOG gets a line for each request.
"""

import os
import random
import re

import scripted
from fastapi.responses import JSONResponse


async def app(scope, receive, send):
    is_refused, tag = random.random() < 0.1, b"~%06d" % random.randrange(10**6)
    with open(os.environ["MODEL_LOG"], "a") as log:
        print(429 if is_refused else 200, file=log)

    async def send_tagged(message):
        if "body" in message:
            message["body"] = re.sub(rb'"content": ?"[^" ]+', lambda x: x[0] + tag, message["body"])
        await send(message)

    refusal = JSONResponse({"error": {"message": "slow down"}}, 429, {"Retry-After": "1"})
    await (refusal if is_refused else scripted.app)(scope, receive, send_tagged)
