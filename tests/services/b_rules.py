"""B. Rules as data, and act: asking, holding, doing and writing are one call."""

import asyncio
import json
import os
from pathlib import Path

import starling
from support import Trial, check, refused, same, true, until

POLICY = {
    "records": {
        "customer/": {
            "strict": True,
            "owners": {
                "deal_stage": "sales",
                "status": "support",
                "ticket": "support",
                "features": "product",
                "override": "human",
            },
            "defer": [
                {"agents": "*", "to": "human", "while": ".override"},
                {"agents": ["sales"], "to": "support", "while": ".ticket"},
            ],
            "conflicts": {"merge": "latest", "escalate": "human"},
        }
    },
    "agents": {"auditor": {"nodes": ["dev-1"]}},
}


async def write(mesh, key: str, **fields) -> None:
    await mesh.update(key, lambda record: {**(record or {}), **fields})


async def upsell(mesh, key: str, sent: list) -> None:
    async with mesh.act(key, "upsell", timeout=30) as act:
        sent.append(act.record)
        act.set(last_upsell="2025-01-15")


@check(
    "B1", "acts of four agents on one customer never overlap, and each sees what the last one wrote"
)
async def one_at_a_time(t: Trial) -> None:
    inside, most, seen = 0, 0, []

    async def act_often(mesh) -> None:
        nonlocal inside, most
        for _ in range(4):
            async with mesh.act("customer/b1", "call", timeout=30) as act:
                inside += 1
                most = max(most, inside)
                seen.append((act.record or {}).get("calls", 0))
                await asyncio.sleep(0.01)
                act.set(calls=seen[-1] + 1)
                inside -= 1

    async with t.agents("marketing", "success", "renewals", "events") as meshes:
        await asyncio.gather(*(act_often(mesh) for mesh in meshes))
    same("acts at the same time", most, 1)
    same("calls that each act found", seen, list(range(16)))


@check("B2", "sales waits for support while a ticket is open, and goes on when it is closed")
async def deferral(t: Trial) -> None:
    sent: list = []
    async with t.agents("sales", "support") as (sales, support):
        await upsell(sales, "customer/b2", sent)
        async with support.act("customer/b2", "open ticket", timeout=30) as act:
            act.set(ticket=0, status="at_risk")  # 0 is a ticket, too: neither null nor false
        why = await refused(
            starling.Deferred,
            upsell(sales, "customer/b2", sent),
            "an upsell while a ticket is open",
        )
        same("to whom", why.to, "support")
        true(f"the rule is named: {why.rule!r}", "ticket" in str(why.rule))
        same("mails sent before the ticket was closed", len(sent), 1)
        await write(support, "customer/b2", ticket=None)
        await upsell(sales, "customer/b2", sent)
        same("mails sent", len(sent), 2)


@check("B3", "a human's override stops every agent, at every node, at once")
async def override(t: Trial) -> None:
    sent: list = []
    async with t.agents("human", "sales", "support", "product") as (human, *agents):
        await write(human, "customer/b3", override="no outreach this week")
        for mesh in agents:
            why = await refused(
                starling.Deferred, upsell(mesh, "customer/b3", sent), "an act against the override"
            )
            same("to whom", why.to, "human")
        same("mails sent", sent, [])


@check("B4", "a foreign write changes nothing at any node, and its author is told who the owner is")
async def foreign_write(t: Trial) -> None:
    async with t.agents("sales", "support", "product", "reader", "reader") as meshes:
        sales, _, product = meshes[:3]
        await write(sales, "customer/b4", deal_stage="won")
        why = await refused(
            starling.NotOwner,
            write(product, "customer/b4", deal_stage="lost"),
            "product writes deal_stage",
        )
        same("the owner", why.owner, "sales")
        why = await refused(
            starling.NotOwner, product.set("customer/b4", {}), "product removes deal_stage"
        )
        await write(product, "customer/b4", features=["sso"])
        for mesh in meshes:
            same(
                "the record",
                (await mesh.get("customer/b4", latest=True)).value,
                {"deal_stage": "won", "features": ["sso"]},
            )
    (await t.starling("set", "customer/b4", '{"deal_stage":"lost"}', "--as", "product")).exits(5)


@check(
    "B5",
    "an agent killed between effect and end leaves an unfinished act; the next one sees it once",
)
async def unfinished(t: Trial) -> None:
    seller = await t.process(
        "sales",
        2,
        """
        async with mesh.act("customer/b5", "upsell", timeout=600) as act:
            say("sent")
            await asyncio.sleep(600)
        """,
    )
    await seller.said("sent")
    await seller.kill()
    async with t.connect("marketing", 3) as mesh:
        # the dead one had 600 s: only the end of its session frees the customer
        async with asyncio.timeout(20), mesh.act("customer/b5", "newsletter", timeout=30) as act:
            same("unfinished acts", len(act.unfinished), 1)
            text = told(act.unfinished[0])
            true(f"the upsell by sales is told: {text}", "sales" in text and "upsell" in text)
            act.set(newsletter=True)
        async with mesh.act("customer/b5", "newsletter", timeout=30) as act:
            same("unfinished acts after somebody decided", list(act.unfinished), [])


def told(thing) -> str:
    return json.dumps(thing if isinstance(thing, (dict, str)) else vars(thing), default=str)


@check("B6", "an act that fails writes nothing and holds nobody up")
async def failed_act(t: Trial) -> None:
    async def fail(mesh) -> None:
        async with mesh.act("customer/b6", "call", timeout=600) as act:
            act.set(called=True)
            raise ValueError("no line")

    async with t.agents("marketing", "success") as (marketing, success):
        await refused(ValueError, fail(marketing), "the agent's own error")
        async with asyncio.timeout(20), success.act("customer/b6", "call", timeout=30) as act:
            same("what the failed act wrote", (act.record or {}).get("called"), None)


@check(
    "B7",
    "an act whose node is killed is written, or told to its agent or the next one: never silence",
)
async def node_killed(t: Trial) -> None:
    async def call(mesh) -> str:
        try:
            async with mesh.act("customer/b7", "call", timeout=60) as act:
                act.set(called=True)
                await t.restart(4)
            return ""
        except starling.Error as error:
            return str(error)

    async with t.connect("marketing", 4) as marketing, t.connect("success", 1) as success:
        error = await call(marketing)
        async with asyncio.timeout(20), success.act("customer/b7", "call", timeout=30) as act:
            written, unfinished = (act.record or {}).get("called"), list(act.unfinished)
        true(f"written {written}, error {error!r}, unfinished {unfinished}", written or unfinished)
        true(f"no error though nothing was written; unfinished {unfinished}", written or error)


@check(
    "B8",
    "values of a shared key written at the same time are a conflict, alike at all nodes, "
    "until one is taken",
)
async def conflicts(t: Trial) -> None:
    async with t.agents("ann", "bob") as meshes:
        for i in range(20):  # no rule merges these
            await asyncio.gather(
                *(
                    mesh.set(f"draft/b8-{i}", f"{name} {i}")
                    for name, mesh in zip(("ann", "bob"), meshes, strict=True)
                )
            )

    async def listed(node: int) -> dict:
        items = (
            (await t.starling("conflict", "ls", "--json", "--node", f"dev-{node}")).exits(0).items()
        )
        return {
            item["key"]: item["values"] for item in items if item["key"].startswith("draft/b8-")
        }

    async def alike() -> dict:
        one, three, five = [await listed(node) for node in (1, 3, 5)]
        return one if one.keys() == three.keys() == five.keys() else {}

    key, values = next(
        iter(
            (
                await until(
                    "three nodes show the same conflicts, and at least one of twenty", alike
                )
            ).items()
        )
    )
    same(f"values in conflict: {values}", len(values), 2)
    (
        await t.starling(
            "conflict", "resolve", key, "--take", str(values[1]["version"]), "--as", "eva"
        )
    ).exits(0)
    async with t.agents("x", "y", "z", "reader") as meshes:

        async def ended() -> bool:
            return (
                key not in await listed(4)
                and [(await mesh.get(key)).value for mesh in meshes] == [values[1]["value"]] * 4
            )

        await until(f"every node has {values[1]}, and no conflict", ended)


@check(
    "B9",
    "command line: act runs the program only when no rule defers it (exit 5), and activity "
    "shows it",
)
async def act_command(t: Trial) -> None:
    mail = Path(os.environ["TMPDIR"]) / "sent"
    script = ("--", "sh", "-c", f"echo mail >> {mail}")
    act = ("act", "customer/b9", "upsell", "--as", "sales", "--set", "last_upsell=2025-01-15")
    (await t.starling(*act, *script)).exits(0)
    async with t.connect("support", 2) as support:
        same(
            "written by the command",
            (await support.get("customer/b9", latest=True)).value,
            {"last_upsell": "2025-01-15"},
        )
        await write(support, "customer/b9", ticket=456)
    (await t.starling(*act, *script)).exits(5)
    same("mails", mail.read_text(), "mail\n")
    acts = (await t.starling("activity", "customer/b9", "--since", "5m", "--json")).exits(0).items()
    true(
        f"the upsell by sales is there: {acts}",
        any("upsell" in told(item) and "sales" in told(item) for item in acts),
    )


@check(
    "B10",
    "an agent speaks only from the nodes that the policy names; looking at another policy "
    "changes no rule",
)
async def nodes_of_agents(t: Trial) -> None:
    async def speak(node: int) -> None:
        async with t.connect("auditor", node) as auditor:
            await write(auditor, "customer/b10", audited=True)

    await refused(starling.Error, speak(2), "the auditor at dev-2")
    path = Path(os.environ["TMPDIR"]) / "other.json"
    path.write_text(
        json.dumps(
            {"records": {"customer/": {"strict": True, "owners": {"deal_stage": "product"}}}}
        )
    )
    seen = await t.starling("policy", "diff", "-f", str(path))
    true(f"the difference is told: {seen.out + seen.err}", "deal_stage" in seen.out)
    await speak(1)
    async with t.connect("product", 3) as product:
        await refused(
            starling.NotOwner,
            write(product, "customer/b10", deal_stage="lost"),
            "a write that only the other policy allows",
        )
        record = await product.get("customer/b10", latest=True)
        same("the record", record.value, {"audited": True})
