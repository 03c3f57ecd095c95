"""H. A model as the agent: tools with schemas, errors as results. No model is needed: a script
plays it."""

import asyncio
import json
import os
import re
from pathlib import Path
from types import SimpleNamespace as Object

from support import Trial, check, same, true, until

POLICY = {
    "records": {
        "customer/": {
            "strict": True,
            "owners": {"ticket": "support"},
            "defer": [{"agents": ["sales"], "to": "support", "while": ".ticket"}],
        }
    }
}


class Player:
    """Calls tools as a model does, by their schemas."""

    def __init__(self, mesh) -> None:
        self.mesh, self.calls = mesh, 0
        self.tools = {tool["name"]: tool for tool in mesh.tools("anthropic")}

    async def call(self, name: str, **facts) -> tuple[bool, str]:
        """Whether it went well, and the text that the model reads."""
        schema = self.tools[name]["input_schema"]
        true(
            f"{name} takes {sorted(facts)} and requires no more: {schema}",
            set(schema.get("required", [])) <= set(facts) <= set(schema["properties"]),
        )
        return await self.raw(name, facts)

    async def raw(self, name: str, given: dict) -> tuple[bool, str]:
        self.calls += 1
        block = {"type": "tool_use", "id": f"toolu_{self.calls}", "name": name, "input": given}
        result = await self.mesh.call_tool(block)
        same(
            "kind and id of the result",
            (result["type"], result["tool_use_id"]),
            ("tool_result", block["id"]),
        )
        content = result["content"]
        text = content if isinstance(content, str) else "".join(part["text"] for part in content)
        return not result.get("is_error", False), text


def handle_in(text: str) -> str:
    """The handle that act_begin gave."""
    return json.loads(text)["handle"]


@check("H1", "the tools of both forms have names, descriptions and schemas that the providers take")
async def schemas(t: Trial) -> None:
    async with t.connect("sales") as mesh:
        one, other = mesh.tools("anthropic"), mesh.tools("openai")
    same(
        "the same tools",
        [tool["name"] for tool in one],
        [tool["function"]["name"] for tool in other],
    )
    same("names are unique", len({tool["name"] for tool in one}), len(one))
    true(
        "act_begin and act_end are there",
        {"act_begin", "act_end"} <= {tool["name"] for tool in one},
    )
    for tool, twin in zip(one, other, strict=True):
        true(f"name {tool['name']}", re.fullmatch(r"[a-zA-Z0-9_-]{1,64}", tool["name"]))
        schema = tool["input_schema"]
        same(
            f"schema of {tool['name']}",
            (schema["type"], schema, twin["type"]),
            ("object", twin["function"]["parameters"], "function"),
        )
        true(
            f"{tool['name']} requires what it describes",
            set(schema.get("required", [])) <= set(schema["properties"]),
        )
        true(
            f"{tool['name']} and its fields are described",
            len(tool["description"]) > 20
            and all(field.get("description") for field in schema["properties"].values()),
        )
    json.dumps([one, other])


@check(
    "H2",
    "a model acts: it gets the record and a handle, nobody else acts meanwhile, the end writes",
)
async def acts(t: Trial) -> None:
    async with t.agents("marketing", "success") as (marketing, success):
        await marketing.update("customer/h2", lambda _: {"name": "Acme"})
        model = Player(marketing)
        good, text = await model.call("act_begin", key="customer/h2", action="newsletter")
        true(f"the record is there: {text}", good and "Acme" in text)
        order: list = []

        async def other() -> None:
            async with success.act("customer/h2", "call", timeout=30) as act:
                order.append(act.record)

        job = asyncio.create_task(other())
        await asyncio.sleep(0.5)
        same("others while the model thinks", order, [])
        good, text = await model.call("act_end", handle=handle_in(text), set={"newsletter": True})
        true(f"the end went well: {text}", good)
        await asyncio.wait_for(job, 15)
        same("what the next one sees", order, [{"name": "Acme", "newsletter": True}])


@check(
    "H3", "a rule that defers is a result with the error's name and what is there now, no exception"
)
async def deferred(t: Trial) -> None:
    async with t.agents("sales", "support") as (sales, support):
        await support.update("customer/h3", lambda _: {"ticket": 456})
        good, text = await Player(sales).call("act_begin", key="customer/h3", action="upsell")
        true(f"refused: {text}", not good)
        for part in ("deferred", "support", "456"):
            true(f"{part} is told: {text}", part in text)


@check("H4", "a model's mistakes are results that say how to go on")
async def mistakes(t: Trial) -> None:
    async with t.connect("sales") as mesh:
        model = Player(mesh)
        for name, given in (
            ("act_begin", {}),
            ("act_begin", {"key": 5, "action": []}),
            ("act_end", {"handle": "no such handle"}),
            ("fly", {"to": "Rome"}),
        ):
            good, text = await model.raw(name, given)
            true(f"{name} {given} is an error with a text: {text!r}", not good and len(text) > 20)
        _, text = await model.raw("fly", {})
        true(f"an unknown tool is answered with those that are there: {text}", "act_begin" in text)


@check(
    "H5", "the other form, and objects as the providers' libraries hand them over, work the same"
)
async def other_form(t: Trial) -> None:
    async with t.connect("marketing") as mesh:

        def call_of(ident: str, arguments: str) -> Object:
            return Object(
                id=ident, type="function", function=Object(name="act_begin", arguments=arguments)
            )

        call = call_of("call_1", json.dumps({"key": "customer/h5", "action": "call"}))
        answer = await mesh.call_tool(call)
        same("role and id", (answer["role"], answer["tool_call_id"]), ("tool", "call_1"))
        true(f"a handle: {answer['content']}", handle_in(answer["content"]))
        broken = await mesh.call_tool(call_of("call_2", '{"key": '))
        true(f"broken JSON is answered: {broken}", "error" in broken["content"].lower())
        block = Object(
            type="tool_use",
            id="toolu_1",
            name="act_begin",
            input={"key": "customer/h5-other", "action": "call"},
        )
        same("the result's id", (await mesh.call_tool(block))["tool_use_id"], "toolu_1")


@check("H6", "a model's process is killed after act_begin: the next agent is told")
async def killed(t: Trial) -> None:
    model = await t.process(
        "marketing",
        2,
        """
        r = await mesh.call_tool({
                "type": "tool_use",
                "id": "1",
                "name": "act_begin",
                "input": {"key": "customer/h6", "action": "newsletter"},
            })
        say("began", r)
        await asyncio.sleep(600)
        """,
    )
    await model.said("began")
    await model.kill()
    async with t.connect("success", 3) as mesh:
        good, text = await asyncio.wait_for(
            Player(mesh).call("act_begin", key="customer/h6", action="call"), 20
        )
        true(
            f"the unfinished newsletter is told: {text}",
            good and "newsletter" in text and "unfinished" in text,
        )


@check("H7", "command line: starling mcp offers the same tools and answers calls")
async def mcp(t: Trial) -> None:
    process = await asyncio.create_subprocess_exec(
        t.program,
        "mcp",
        "--as",
        "marketing",
        stdin=asyncio.subprocess.PIPE,
        stdout=asyncio.subprocess.PIPE,
        limit=1 << 22,
    )

    async def request(number: int, method: str, **params) -> dict:
        process.stdin.write(
            json.dumps(
                {"jsonrpc": "2.0", "id": number, "method": method, "params": params}
            ).encode()
            + b"\n"
        )
        while True:
            answer = json.loads(await asyncio.wait_for(process.stdout.readline(), 15) or "null")
            true("the server answers", answer)
            if answer.get("id") == number:
                return answer["result"]

    try:
        hello = await request(
            1,
            "initialize",
            protocolVersion="2025-06-18",
            capabilities={},
            clientInfo={"name": "scenario", "version": "1"},
        )
        true(f"it has tools: {hello}", "tools" in hello["capabilities"])
        process.stdin.write(b'{"jsonrpc": "2.0", "method": "notifications/initialized"}\n')
        tools = (await request(2, "tools/list"))["tools"]
        async with t.connect("marketing") as mesh:
            same(
                "its tools",
                sorted(tool["name"] for tool in tools),
                sorted(tool["name"] for tool in mesh.tools("anthropic")),
            )
        begun = await request(
            3, "tools/call", name="act_begin", arguments={"key": "customer/h7", "action": "call"}
        )
        handle = handle_in(begun["content"][0]["text"])
        ended = await request(
            4, "tools/call", name="act_end", arguments={"handle": handle, "set": {"called": True}}
        )
        true(f"the act ended well: {ended}", not ended.get("isError"))
        async with t.connect("reader", 4) as mesh:
            same("the record", (await mesh.get("customer/h7", latest=True)).value, {"called": True})
    finally:
        process.kill()
        await process.wait()


@check("H8", "command line: starling new writes an agent that runs")
async def new_agent(t: Trial) -> None:
    path = Path(os.environ["TMPDIR"]) / "agent.py"
    (await t.starling("new", str(path))).exits(0)
    lines = path.read_text().splitlines()
    true(f"about ten lines, not {len(lines)}", 5 <= len(lines) <= 15)
    agent = await t.start_python(str(path))

    async def attached() -> bool:
        true(f"the agent still runs; it said {agent.lines}", agent.process.returncode is None)
        return bool((await t.starling("agents", "--json")).exits(0).items())

    await until("the agent is attached", attached)


@check("H9", "command line: agents lists who is attached where, with skills; a killed one is gone")
async def attached(t: Trial) -> None:
    agent = await t.process(
        "painter",
        3,
        """
        @mesh.skill("h9-paint")
        async def paint(data): return data
        await asyncio.sleep(600)
        """,
    )

    async def line() -> list:
        items = (await t.starling("agents", "--json")).exits(0).items()
        return [
            item for item in items if item["agent"] == "painter" and "h9-paint" in item["skills"]
        ]

    found = await until("the painter is listed with its skill", line)
    nodes = (await t.starling("dev", "nodes", "--json")).exits(0).items()
    true(
        f"where: {found}",
        found[0]["node"]
        in next((node["name"], node["id"]) for node in nodes if node["name"] == "dev-3"),
    )
    await agent.kill()

    async def gone() -> bool:
        return not await line()

    await until("the killed painter is gone", gone)
