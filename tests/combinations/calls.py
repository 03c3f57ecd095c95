"""The rows of the other calls that change something, and that any client can make."""

from __future__ import annotations

import asyncio
import contextlib
import secrets
from typing import TYPE_CHECKING, Any

import starling
from operation import Operation, Repeat, Site

if TYPE_CHECKING:
    from column import Column

DAY = 86400
BUDGET = 1000
WHOLE_SHARE = BUDGET  # stands for the size of the share, which the voters choose
OPTIONS = ["yes", "no"]


class Publish(Operation):
    name, requests = "publish", "WriteAsk"

    async def do(self, site: Site) -> None:
        await site.mesh.publish("published", 1, id=site.id or "")

    async def read(self, mesh: starling.Mesh) -> Any:
        page = await mesh.request("GET", "/v1/events/list?type=published&from=start")
        return len(page["items"])

    async def read_otherwise(self, mesh: starling.Mesh) -> dict[str, Any]:
        return {
            "sql": (await mesh.sql("select count(*) from events where type = 'published'"))[0][0]
        }


class Send(Operation):
    """The office reads the message at node 1. A reader at another node must not get it again."""

    name, requests = "send", "MailSendAsk"

    def serve(self, office: starling.Mesh) -> None:
        office.on_mail(self._receive)

    async def _receive(self, message: Any) -> None:
        self.effects.append(message.data)

    async def do(self, site: Site) -> None:
        await site.mesh.send("office", 1, id=site.id)

    async def read(self, mesh: starling.Mesh) -> Any:
        return len(self.effects) + len(await mesh.messages(unread=True))

    async def read_otherwise(self, mesh: starling.Mesh) -> dict[str, Any]:
        mesh.on_mail(self._receive, replace=True)
        await asyncio.sleep(3)
        return {"handler": len(self.effects)}


class Mark(Operation):
    name, requests, needs_peers = "mark", "MarkAddAsk", False

    async def do(self, site: Site) -> None:
        await site.mesh.mark("marked", half_life=30 * DAY, id=site.id)

    async def read(self, mesh: starling.Mesh) -> Any:
        return round(sum(mark.strength for mark in await mesh.marks("marked")))


class Served(Operation):
    """Its effects are the runs of a skill that has the operation's name."""

    def serve(self, office: starling.Mesh) -> None:
        office.skill(self.name)(self._run)

    async def _run(self, data: Any) -> None:
        self.effects.append(data)


class Offer(Served):
    name, requests = "offer", "TaskOfferAsk"

    async def do(self, site: Site) -> None:
        await site.mesh.offer(self.name, id=site.id, wait=False)

    async def read_otherwise(self, mesh: starling.Mesh) -> dict[str, Any]:
        rows = await mesh.sql("select count(*) from tasks where skill = ?", self.name)
        return {"ls": len(await mesh.tasks(skill=self.name)), "sql": rows[0][0]}


class OfferInOrder(Offer):
    """No two of its tasks may run at once, and none may keep its turn after its end."""

    name, requests = "offer-in-order", ""
    _is_running = False

    def serve(self, office: starling.Mesh) -> None:
        office.skill(self.name, slots=4)(self._run)

    async def _run(self, data: Any) -> None:
        if self._is_running:
            self.flaws.append("two tasks with one order key ran at the same time")
        self._is_running = True
        await asyncio.sleep(0.5)
        self._is_running = False
        self.effects.append(data)

    async def do(self, site: Site) -> None:
        await site.mesh.offer(self.name, id=site.id, order_key="conversation", wait=False)


class OfferWithoutQuorum(Served):
    name, requests, needs_peers = "offer-without-quorum", "TaskOfferAsk", False

    async def do(self, site: Site) -> None:
        await site.mesh.offer(self.name, id=site.id, quorum=False, wait=False)


class Cancel(Operation):
    name, requests, repeat = "cancel", "TaskCancelAsk", Repeat.SETTLES

    async def prepare(self, column: Column) -> None:
        await column.office.offer("unserved", id="unserved", within=DAY, wait=False)

    async def do(self, site: Site) -> None:
        await site.mesh.cancel("unserved")

    async def read(self, mesh: starling.Mesh) -> Any:
        return (await mesh.task("unserved")).state == "cancelled"


class RunSchedule(Served):
    name, requests, takes_id = "run-schedule", "ScheduleRunAsk", False

    async def prepare(self, column: Column) -> None:
        await column.office.schedule("yearly", self.name, cron="0 0 1 7 *", overlap="allow")

    async def do(self, site: Site) -> None:
        await site.mesh.run_schedule("yearly")


class Ask(Served):
    name, requests, repeat = "ask", "OneAnswerAsk", Repeat.AGAIN

    async def do(self, site: Site) -> None:
        await site.mesh.ask(self.name, within=10, id=site.id)


class AskAll(Served):
    name, requests, repeat = "ask-all", "AllAnswersAsk", Repeat.AGAIN

    async def do(self, site: Site) -> None:
        got = await site.mesh.ask_all(self.name, agents=["office"], within=10, id=site.id)
        if not got.answers:
            raise starling.Unknown("the office has not responded", changed="unknown")


class Decide(Operation):
    name, requests, repeat = "decide", "VoteAsk", Repeat.AGAIN

    def serve(self, office: starling.Mesh) -> None:
        office.vote(self._vote)

    async def _vote(self, request: Any) -> str:
        self.effects.append(request.decision)
        return "yes"

    async def do(self, site: Site) -> None:
        await site.mesh.decide("Go?", OPTIONS, electors=["office"], within=10, id=site.id)

    async def read(self, mesh: starling.Mesh) -> Any:
        return len(set(self.effects))


class Propose(Operation):
    name, requests, repeat = "propose", "DecideProposeAsk", Repeat.SETTLES
    done_already = "not_applied"

    async def do(self, site: Site) -> None:
        await site.mesh.propose("proposed", "Go?", OPTIONS, status_quo="no", within=DAY)

    async def read(self, mesh: starling.Mesh) -> Any:
        return len(await mesh.decisions("proposed", all=True))


class Vote(Operation):
    name, requests, repeat = "vote", "DecideVoteAsk", Repeat.SETTLES
    done_already = "not_applied"

    async def prepare(self, column: Column) -> None:
        electors = ["worker", "absent", "away"]
        await column.office.propose(
            "voted", "Go?", OPTIONS, status_quo="no", electors=electors, within=DAY
        )

    async def do(self, site: Site) -> None:
        await site.mesh.vote("voted", "yes")

    async def read(self, mesh: starling.Mesh) -> Any:
        return len((await mesh.decision("voted")).votes)


class AskHuman(Operation):
    name, requests = "ask-human", "QuestionOpenAsk"

    async def do(self, site: Site) -> None:
        await site.mesh.ask_human("Asked?", OPTIONS, id=site.id, wait=False)

    async def read(self, mesh: starling.Mesh) -> Any:
        return [each.question for each in await mesh.questions(all=True)].count("Asked?")


class Withdraw(Operation):
    name, requests, repeat = "withdraw", "QuestionWithdrawAsk", Repeat.SETTLES

    async def prepare(self, column: Column) -> None:
        await column.office.ask_human("Obsolete?", OPTIONS, id="obsolete", wait=False)

    async def do(self, site: Site) -> None:
        await site.mesh.withdraw_question("obsolete")

    async def read(self, mesh: starling.Mesh) -> Any:
        return (await mesh.question("obsolete")).state == "withdrawn"


class Spending(Operation):
    """Its effects are what a limit with the operation's name has spent."""

    async def prepare(self, column: Column) -> None:
        await column.office.set_limit(self.name, BUDGET)

    async def read(self, mesh: starling.Mesh) -> Any:
        """A share that nobody can report must count in full, and the doctor must name it."""
        limit = await mesh.limit(self.name)
        if not limit.unreported:
            return int(limit.spent) if limit.spent + limit.free == BUDGET else -1
        is_named = f"'{self.name}'" in str(await mesh.request("GET", "/v1/doctor"))
        return WHOLE_SHARE if is_named else -1

    async def read_restored(self, mesh: starling.Mesh, before: Any) -> Any:
        """A restore leaves all shares unreported, but must not free what they have spent."""
        limit = await mesh.limit(self.name)
        spent = 1 if before == WHOLE_SHARE else before
        return before if limit.spent <= spent <= BUDGET - limit.free else int(limit.spent)


class Reserve(Spending):
    name, requests, repeat = "reserve", "ReserveAsk SettleAsk", Repeat.AGAIN

    async def do(self, site: Site) -> None:
        with contextlib.suppress(starling.ReservationSettled):  # by an earlier execution
            async with site.mesh.reserve(self.name, 10, id=site.id) as held:
                held.settle(1)


class ReturnAmount(Spending):
    name, requests = "return-amount", "SettleAsk"

    async def prepare(self, column: Column) -> None:
        await super().prepare(column)
        async with column.office.reserve(self.name, 10, id="bought") as held:
            held.settle(10)

    async def do(self, site: Site) -> None:
        await site.mesh.return_amount("bought", 1, limit=self.name, id=site.id)

    def count(self, result: Any) -> int:
        return 10 - int(result)


class RegisterCas(Operation):
    name, requests, repeat = "register-cas", "RegisterCasAsk", Repeat.OVERWRITES

    async def do(self, site: Site) -> None:
        """A repetition has the same arguments, and an id has at most 64 bytes."""
        version = (await site.mesh.register_get("counted")).version if site.round else 0
        id = site.id and site.id[-64:]
        await site.mesh.register_cas("counted", site.round + 1, if_version=version, id=id)

    async def read(self, mesh: starling.Mesh) -> Any:
        return (await mesh.register_get("counted")).value or 0


class RegisterSettle(Operation):
    name, requests, repeat = "register-settle", "RegisterSettleAsk", Repeat.SETTLES

    async def prepare(self, column: Column) -> None:
        await column.office.register_cas("settled", 1, if_version=0, id="in-doubt")

    async def do(self, site: Site) -> None:
        self.effects.append((await site.mesh.register_settle("settled", "in-doubt")).version)

    async def read(self, mesh: starling.Mesh) -> Any:
        return len(set(self.effects))


class Holding(Operation):
    """Its effects are the times that it has held something, which must be free in the end."""

    repeat, takes_id = Repeat.AGAIN, False

    async def is_held(self, mesh: starling.Mesh) -> bool:
        return bool(await mesh.lease_info(self.name))

    async def read(self, mesh: starling.Mesh) -> Any:
        return -1 if await self.is_held(mesh) else len(set(self.effects))


class Lease(Holding):
    name, requests = "lease", "LeaseHoldAsk"

    async def do(self, site: Site) -> None:
        async with site.mesh.lease(self.name, timeout=15) as lease:
            self.effects.append(lease.fence)


class LeaseByRequests(Holding):
    name, requests = "lease-by-requests", "LeaseAcquireAsk LeaseRenewAsk LeaseReleaseAsk"

    async def do(self, site: Site) -> None:
        path = f"/v1/leases/{self.name}"
        fence = (await site.mesh.request("POST", f"{path}/acquire", {}))["fence"]
        self.effects.append(fence)
        for verb in "renew", "release":
            await site.mesh.request("POST", f"{path}/{verb}", {"fence": fence})


class Claim(Holding):
    name, requests = "claim", "ClaimAsk"

    async def do(self, site: Site) -> None:
        async with site.mesh.claim(self.name):
            self.effects.append(self.executions)

    async def is_held(self, mesh: starling.Mesh) -> bool:
        return any(self.name in claim["patterns"] for claim in await mesh.claims())


class ClaimByRequests(Claim):
    name, requests = "claim-by-requests", "ClaimAddAsk ClaimEndAsk"

    async def do(self, site: Site) -> None:
        claim = secrets.token_hex(16)
        async with site.mesh.lease(f"claim/{claim}"):
            await site.mesh.request("POST", "/v1/claims", {"id": claim, "patterns": [self.name]})
            self.effects.append(claim)
            await site.mesh.request("DELETE", f"/v1/claims/{claim}")


CALLS: list[Operation] = [
    call()
    for call in (
        *(Publish, Send, Mark, Offer, OfferWithoutQuorum, Cancel, RunSchedule, Ask, AskAll),
        *(Decide, Propose, Vote, AskHuman, Withdraw, Reserve, ReturnAmount, RegisterCas),
        *(OfferInOrder, RegisterSettle, Lease, LeaseByRequests, Claim, ClaimByRequests),
    )
]
