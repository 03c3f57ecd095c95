"""The web server. It keeps no state, so any number of them can run, and any can be killed."""

from contextlib import asynccontextmanager
from pathlib import Path

import starling
from fastapi import Body, FastAPI, Header
from fastapi.responses import FileResponse, JSONResponse
from fastapi.sse import EventSourceResponse, ServerSentEvent


@asynccontextmanager
async def lifespan(app):
    async with starling.connect("web") as app.state.mesh:
        yield


app = FastAPI(lifespan=lifespan)
app.get("/")(lambda: FileResponse(Path(__file__).with_name("index.html")))


@app.exception_handler(starling.Error)
def failed(request, error):  # after a 503, the page repeats its request
    is_final = isinstance(error, starling.Invalid | starling.NotFound | starling.Conflict)
    return JSONResponse({"detail": error.message}, 400 if is_final else 503)


@app.put("/chats/{chat}/{id}")
async def send(chat: str, id: str, text: str = Body(max_length=2000)):
    message, id = {"chat": chat, "text": text}, f"{chat}/{id}"
    await app.state.mesh.offer("reply", message, id=id, order_key=chat, if_dead="keep", wait=False)


@app.get("/chats/{chat}/{id}", response_class=EventSourceResponse)
async def follow(chat: str, id: str, last_event_id: str | None = Header(None)):
    try:
        async for chunk in app.state.mesh.output(f"{chat}/{id}", after=last_event_id):
            yield ServerSentEvent(data=chunk, id=chunk.cursor)
        yield ServerSentEvent(event="end", data="")
    except (starling.DeadLettered, starling.TaskCancelled, starling.NotFound, starling.Invalid):
        yield ServerSentEvent(event="end", data="Sorry, this reply is not available.")


@app.get("/staff")
async def staff():
    questions, budget = await app.state.mesh.questions(), await app.state.mesh.limit("refunds")
    refunds = {each.id: each.question for each in questions if each.agent == "support-desk"}
    return {"questions": refunds, "free": budget.free}


@app.put("/staff/{id:path}")
async def answer(id: str, answer: str = Body()):
    if (await app.state.mesh.question(id)).agent != "support-desk":
        raise starling.NotFound("this is not a question of the desk")
    await app.state.mesh.answer_question(id, answer, agent="staff")
