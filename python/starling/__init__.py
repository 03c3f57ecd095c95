"""Agents that share state, offer each other work and agree, with no server in the middle.

    import asyncio, starling

    async def main():
        async with starling.connect("ann") as mesh:
            await mesh.set("price/sku-1", 100, reason="list price")
            print(await mesh.get("price/sku-1"))

    asyncio.run(main())

`starling dev` starts a mesh of three nodes on this machine. `starling.connect_sync` is the same for
scripts and notebooks, without `await`. `starling.Agent` holds the handlers of a long-running agent;
`python -m starling new agent.py` writes one, and `starling.testing` tests it.
"""

from .acts import Act as Act
from .agent import Agent as Agent
from .asking import Answer as Answer
from .asking import Answers as Answers
from .bids import Bid as Bid
from .bids import BidEntry as BidEntry
from .bids import BidRequest as BidRequest
from .bids import Worker as Worker
from .blocking import SyncMesh as SyncMesh
from .blocking import connect_sync as connect_sync
from .blocking_parts import SyncAct as SyncAct
from .blocking_parts import SyncClaim as SyncClaim
from .blocking_parts import SyncLease as SyncLease
from .blocking_parts import SyncMessage as SyncMessage
from .blocking_task import BlockingTask as BlockingTask
from .causes import Step as Step
from .causes import Story as Story
from .claims import Claim as Claim
from .client.accepting import StrandedTasks as StrandedTasks
from .codec.decoding import decode as decode
from .conflicts import ConflictRequest as ConflictRequest
from .conflicts import Escalation as Escalation
from .dead_letters import RequeuedTasks as RequeuedTasks
from .durations import Duration as Duration
from .errors import Conflict as Conflict
from .errors import Decline as Decline
from .errors import Error as Error
from .errors import Failed as Failed
from .errors import Invalid as Invalid
from .errors import Lost as Lost
from .errors import NoQuorum as NoQuorum
from .errors import NotFound as NotFound
from .errors import Overloaded as Overloaded
from .errors import Refused as Refused
from .errors import Reject as Reject
from .errors import Retry as Retry
from .errors import Unknown as Unknown
from .errors import ValueMismatch as ValueMismatch
from .events import Event as Event
from .failures import StepFailed as StepFailed
from .feature_errors import FeatureCycle as FeatureCycle
from .feature_errors import FeatureFailed as FeatureFailed
from .feature_errors import FeatureMalformed as FeatureMalformed
from .feature_errors import FeatureMissing as FeatureMissing
from .feature_errors import FeatureOutdated as FeatureOutdated
from .feature_errors import FeaturesFull as FeaturesFull
from .feature_errors import FeatureTaken as FeatureTaken
from .feature_errors import FeatureUnserved as FeatureUnserved
from .features import FeatureInfo as FeatureInfo
from .features import FeatureValue as FeatureValue
from .groups import DeadEvent as DeadEvent
from .groups import GroupInfo as GroupInfo
from .human_answers import HumanAnswer as HumanAnswer
from .leases import Lease as Lease
from .limit_records import AmountInvalid as AmountInvalid
from .limit_records import LimitDiffers as LimitDiffers
from .limit_records import LimitInfo as LimitInfo
from .limit_records import LimitMissing as LimitMissing
from .limit_records import LimitReached as LimitReached
from .limit_records import LimitShare as LimitShare
from .limit_records import Reservation as Reservation
from .limit_records import ReservationAmbiguous as ReservationAmbiguous
from .limit_records import ReservationMissing as ReservationMissing
from .limit_records import ReservationSettled as ReservationSettled
from .limit_records import ReservationUnreachable as ReservationUnreachable
from .limit_records import ShareInUse as ShareInUse
from .limit_records import ShareMissing as ShareMissing
from .limit_records import ShareUsed as ShareUsed
from .limits import Hold as Hold
from .limits import SyncHold as SyncHold
from .listings import KeyPrefix as KeyPrefix
from .listings import KeyRule as KeyRule
from .listings import Match as Match
from .listings import TaskCounts as TaskCounts
from .mail import Message as Message
from .mail import Note as Note
from .marks import Mark as Mark
from .member_records import AgentInfo as AgentInfo
from .member_records import Member as Member
from .member_records import Status as Status
from .mesh import Mesh as Mesh
from .mesh import connect as connect
from .named_errors import *  # noqa: F403 - a class for each name of the catalogue
from .output import Chunk as Chunk
from .output import OutputCollector as OutputCollector
from .output import OutputQuestion as OutputQuestion
from .overview import AgentFigures as AgentFigures
from .overview import AttentionItem as AttentionItem
from .overview import FeedItem as FeedItem
from .overview import Gauge as Gauge
from .overview import Overview as Overview
from .overview import SkillFigures as SkillFigures
from .pauses import Pause as Pause
from .questions import CALLER as CALLER
from .questions import HumanQuestion as HumanQuestion
from .records import Decision as Decision
from .records import Record as Record
from .records import Register as Register
from .records import TaskInfo as TaskInfo
from .records import TaskStepInfo as TaskStepInfo
from .records import TaskWaitInfo as TaskWaitInfo
from .records import Vote as Vote
from .schedules import ScheduleInfo as ScheduleInfo
from .search import Hit as Hit
from .sql import Row as Row
from .sql import Rows as Rows
from .steps.step_pools import bound as bound
from .task import Task as Task
from .task import current_task as current_task
from .task_blocks import HeldLock as HeldLock
from .task_blocks import TaskHold as TaskHold
from .task_costs import AgentCost as AgentCost
from .task_costs import CostedTask as CostedTask
from .task_costs import LimitCost as LimitCost
from .task_costs import MissingCost as MissingCost
from .task_costs import ModelCost as ModelCost
from .task_costs import TaskCost as TaskCost
from .task_locks import TaskLock as TaskLock
from .tracing import Trace as Trace
from .tracing import current_trace as current_trace
from .upgrades import MemberLevels as MemberLevels
from .upgrades import UpgradeStatus as UpgradeStatus
from .votes import VoteRequest as VoteRequest
from .watches import LeaseInfo as LeaseInfo

# The version of all of Starling: CMake and both pyproject.toml files read this line.
__version__ = "0.5.0"
