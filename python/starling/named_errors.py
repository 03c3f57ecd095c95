"""The errors of a node, a class for each name.

The node's catalogue has the same names, and a test compares the two.
"""

from __future__ import annotations

from .errors import (
    Conflict,
    Error,
    Failed,
    Invalid,
    Lost,
    NoQuorum,
    NotFound,
    Overloaded,
    Refused,
    Unknown,
)


class JsonMalformed(Invalid):
    """The input is not valid JSON."""


class NumberInexact(Invalid):
    """A JSON number cannot be represented exactly as a 64-bit integer or a double."""


class TextNotUtf8(Invalid):
    """A string is not valid UTF-8."""


class NoNode(Failed):
    """Neither node= nor STARLING_NODE is set, and none of your nodes is running on this machine."""


class NodeUnreachable(Failed):
    """No node is listening on the socket, or at any address of the connection string."""


class TimedOut(Unknown, TimeoutError):
    """The request timed out. A write may still take effect."""


class SocketPathTooLong(Invalid):
    """The Unix socket path exceeds the system's length limit."""


class AddressUnsupported(Invalid):
    """node= must be a node name, a node id prefix, unix:PATH or a path."""


class ServerUntrusted(Invalid):
    """No node has a certificate that the connection string accepts. The token was not sent."""


class TlsRequired(Invalid):
    """A plain HTTP request was sent to the port of --api."""


class NodeClosed(Failed):
    """The node was closed while the request was pending."""


class AnswerMalformed(Failed):
    """The response is not from a Starling node, or uses another API version."""


class DevNotRunning(Failed):
    """No starling dev mesh is running, or there is no running node for node= to select."""


class NodeNotFound(NotFound):
    """The node does not exist."""


class SeveralNodes(Invalid):
    """Several of your nodes are running on this machine, and the call does not select
    exactly one.
    """


class WouldDeadlock(Error):
    """A handler made a blocking call, which would deadlock."""


class ConnectionLost(Unknown):
    """The node closed the connection before it responded."""


class CallsWaiting(Overloaded):
    """Too many requests are pending on this node."""


class KeyTooLong(Invalid):
    """The key is longer than 256 bytes."""


class KeyInvalid(Invalid):
    """The key has an empty segment between slashes, or a control character."""


class KeyMissing(NotFound):
    """The key does not exist on this node, or the key file does not exist."""


class ValueTooLong(Invalid):
    """A value exceeds 16 MiB, or 64 KiB where large values are not supported."""


class ValueUnavailable(Failed):
    """This node could not fetch a large value from any reachable node."""


class LargeValuesFull(Overloaded):
    """The node's pool of large values is full."""


class TextTooLong(Invalid):
    """An agent name, reason or trace id is longer than 256 bytes."""


class TypeMismatch(Invalid):
    """The key has a different type, or its type does not support this operation."""


class CounterNotDeletable(Invalid):
    """A counter cannot be deleted, because increments in flight would recreate it."""


class CounterOverflow(Invalid):
    """The counter would overflow a 64-bit integer."""


class ElementMissing(NotFound):
    """The element is not in the set on this node."""


class NoOperations(Invalid):
    """The batch has no operations."""


class TooManyOperations(Invalid):
    """A batch has more than 256 operations."""


class TooManyElements(Invalid):
    """One operation would remove more values than fit in a batch."""


class BatchTooLarge(Invalid):
    """The batch exceeds 128 KiB."""


class EntryTooLarge(Invalid):
    """The concurrent values of this key do not fit in one response."""


class TooManyCopies(Invalid):
    """The write requests more replicas than a mesh can have."""


class TooManyWaiting(Overloaded):
    """Too many writes are waiting for replication on this node. Nothing changed."""


class CopiesMissing(Unknown, TimeoutError):
    """The write is durable on this node, but too few replicas acknowledged it in time."""


class LogFull(Overloaded):
    """The change log of a node that runs an older version is full. Nothing changed."""


class OriginReused(Failed):
    """Another process writes with this node's identity: its data directory was copied or rolled
    back.
    """


class VersionNeedsRegister(Invalid):
    """A shared key does not support version checks, because nodes can write it concurrently."""


class IdDiffers(Conflict):
    """The idempotency key was already used for a different write to this key. Nothing changed."""


class ConditionFalse(Conflict):
    """The condition is false for the current value. Nothing changed."""


class ConditionMalformed(Invalid):
    """The condition is not valid."""


class VolatileKey(Invalid):
    """A volatile key is in memory only and cannot be committed together with a checkpoint."""


class StrictKey(Invalid):
    """A strict key holds a single value and cannot be written together with other keys."""


class VersionMalformed(Invalid):
    """The version is not a valid strict key version."""


class PolicyMalformed(Invalid):
    """The policy has an invalid field, or a field that this version does not support."""


class PrefixInUse(Conflict):
    """A prefix can switch between strict and shared only while it is empty."""


class Deferred(Refused):
    """A policy rule gives another agent priority. Nothing changed."""


class NotOwner(Refused):
    """The write changes data that another agent owns. Nothing changed."""


class ActOver(Lost):
    """The act has ended, or it expired while its agent was unreachable."""


class ActMalformed(Invalid):
    """An act id must be 1 to 200 bytes long."""


class KeyNotStrict(Invalid):
    """Acts and latest=True require a strict key; shared keys do not use a quorum."""


class AgentElsewhere(Refused):
    """The policy allows this agent to connect only through other nodes."""


class Claimed(Conflict):
    """Another agent has claimed some of these paths. Nothing was claimed."""


class ClaimOver(Lost):
    """The claim has ended and is no longer held."""


class PatternMalformed(Invalid):
    """A claim pattern must be a name or a directory tree, such as src/db/schema.sql or
    src/db/**.
    """


class EventMalformed(Invalid):
    """The event is not valid."""


class GroupMalformed(Invalid):
    """An option of the consumer group is not valid."""


class GroupMissing(NotFound):
    """The consumer group does not exist."""


class GroupDiffers(Conflict):
    """The consumer group has another event type or ordering, or the delivery is of another
    group."""


class MailMalformed(Invalid):
    """A message needs a sender and a recipient."""


class MessageMissing(NotFound):
    """The message does not exist or has expired."""


class EventGone(NotFound):
    """The event is no longer retained."""


class CursorInvalid(NotFound):
    """The node was restored from a backup that is older than the subscription's offset."""


class NotSeen(Unknown, TimeoutError):
    """The event was published, but some consumer groups have not handled it yet."""


class GroupInUse(Conflict):
    """The consumer group still has consumers."""


class ContractMalformed(Invalid):
    """The JSON Schema is invalid, or contracts do not support it."""


class ContractMissing(NotFound):
    """The contract does not exist on this node."""


class BreakingChange(Conflict):
    """The schema is incompatible with the previous version of the contract."""


class VectorMalformed(Invalid):
    """A vector has the wrong length, or an element that is not a finite number."""


class VectorIndexMissing(Invalid):
    """The policy has no vector rule for the prefix."""


class BrokenContract(Invalid):
    """The value violates its contract and was rejected."""


class ValueTooDeep(Invalid):
    """The value has more than 15 levels of nested lists and maps."""


class SqlInvalid(Invalid):
    """The query is not one valid SELECT, or its parameters do not fit it."""


class SqlLimit(Invalid):
    """The query exceeded its limit on time, rows, bytes or memory, and was stopped."""


class NotApplied(Conflict):
    """Something else is there: another version, another holder, a closed decision. Nothing
    changed."""


class RegisterTableFull(Overloaded):
    """A pool of the voters is full: that of registers and strict keys, or that of coordination."""


class Expired(Unknown):
    """The operation is too old for its outcome to be looked up."""


class WrongContent(Invalid):
    """The name is in use by a different kind of object: a register, a lease or a decision."""


class BadName(Invalid):
    """A name must be 1 to 256 bytes long."""


class OperationMalformed(Invalid):
    """An operation name must be 1 to 64 bytes long."""


class NoSuchOption(Invalid):
    """The vote or the status quo is not one of the decision's options."""


class NotElector(Invalid):
    """Neither this node nor the agent is an elector of the decision."""


class TooLarge(Invalid):
    """The register value exceeds 64 KiB."""


class LeaseLost(Lost):
    """The lease was lost while the block that holds it was running."""


class SessionMalformed(Invalid):
    """A session id must be 32 hexadecimal digits."""


class ScheduleMalformed(Invalid):
    """The name, cron expression, interval or payload of a schedule is invalid."""


class ScheduleMissing(NotFound):
    """There is no schedule with this name."""


class ScheduleBusy(Conflict):
    """The schedule's previous task is unfinished, so no further one was offered."""


class SchedulesFull(Invalid):
    """The mesh has its maximum number of schedules."""


class ZoneUnknown(Invalid):
    """The machine's database lacks the time zone, or its clock changes fit no yearly rule."""


class QuestionMalformed(Invalid):
    """A question for a human, or its answer, is invalid or too large."""


class QuestionMissing(NotFound):
    """The inbox has no question with this id."""


class QuestionClosed(Conflict):
    """The question was already answered, has expired or was withdrawn. Nothing changed."""


class NotAddressee(Refused):
    """The question is for another person. Nothing changed."""


class AnswerUndecided(NoQuorum):
    """No quorum confirmed the answer. It is saved as a draft."""


class TaskNotFound(NotFound):
    """None of the task replicas that responded has this task."""


class WorkerRefused(Invalid):
    """The node rejected the worker."""


class OfferUnknown(Unknown):
    """Too few task replicas responded. The task may have been stored."""


class SkillEmpty(Invalid):
    """A task needs a skill."""


class SkillTooLong(Invalid):
    """The skill name is longer than 256 bytes."""


class PayloadTooLarge(Invalid):
    """The payload exceeds 16 MiB."""


class PriorityTooHigh(Invalid):
    """The priority is out of range."""


class AttemptsOutOfRange(Invalid):
    """The number of attempts is out of range."""


class DeadLettered(Failed):
    """The task failed permanently and was dead-lettered."""


class TaskCancelled(Failed):
    """The task was cancelled."""


class TaskEnded(Invalid):
    """The worker has already finished this task."""


class TaskMalformed(Invalid):
    """A task id must be 32 hexadecimal digits."""


class AwardMalformed(Invalid):
    """The task epoch is not valid."""


class FinishUnknown(Unknown):
    """It is not yet known whether the task's result was accepted. The node keeps submitting it."""


class NeedsKey(Invalid):
    """Only a task with a key can have steps, waits, predecessors, a start time or a check."""


class StepMalformed(Invalid):
    """The name of a step is invalid, or the arguments of a wait are."""


class StepNotFound(NotFound):
    """The task has no step or wait of this name."""


class StepRepeated(Conflict):
    """The task already has a step or wait of this name."""


class StepsFull(Invalid):
    """The task has reached 10,000 steps, or 64 MiB of steps, saved value and payload."""


class OutputFull(Invalid):
    """The output of the task has reached 4 MiB."""


class OutputGone(NotFound):
    """The task is done, but no voter has its output any more."""


class VoteSealed(Conflict):
    """The key holds a sealed vote whose electors have not finished."""


class SecretMasked(Invalid):
    """The secret was sent as asterisks, so this process does not have its value."""


class KeyRepeated(Invalid):
    """A transaction names one key in two steps."""


class WaitUnknown(Invalid):
    """The task has no step of this name, and this attempt has opened no such wait."""


class LockQueueFull(Conflict):
    """1,000 tasks already hold or wait for this lock."""


class LockInterrupted(Conflict):
    """Another task has held the lock since this task was interrupted inside the lock's block."""


class CallChanged(Conflict):
    """Other code has made a call on the same keys in this step, so the task stops."""


class OfferedElsewhere(Conflict):
    """An earlier try of the step has offered this task at another node, without a quorum."""


class Deadlock(Conflict):
    """Tasks wait for each other, and this wait was ended. `cycle` lists the ids of the tasks."""

    cycle: list[str]


class PreferMalformed(Invalid):
    """The rule that ranks the bids is not valid."""


class AskMalformed(Invalid):
    """An option of the ask is out of range, or does not fit the others. No agent was asked."""


class NoAnswer(Unknown):
    """No agent answered within the budget, and the ask has no cached or fallback value."""


class NotMergeable(Failed):
    """The answers have no majority, are tied, or do not have the form that the merge rule needs."""


class BidMalformed(Invalid):
    """The bid is not valid. It counts as failed, and the task loses no attempt."""


class KeyDiffers(Conflict):
    """The idempotency key was already used with other data or another skill."""


class PayloadMissing(Failed):
    """An earlier version dead-lettered this task without storing its payload."""


class BackoffOutOfRange(Invalid):
    """The maximum backoff must be at least the minimum, and at most 30 days."""


class ResultGone(NotFound):
    """The task completed earlier, but its result was evicted by newer results."""


class CallUnknown(Failed):
    """The node runs an older version that does not support this request."""


class JournalFailed(Failed):
    """The journal cannot be opened, read or written."""


class DiskLow(Overloaded):
    """The data directory's disk has less than 64 MiB free. Nothing changed."""


class DiskStalled(Overloaded):
    """The node has paused itself, because its disk completed no write for 5 s. Nothing changed."""


class CommitStalled(Unknown):
    """The node's disk stalled while the request was pending. The request may still take effect."""


class EventsFull(Overloaded):
    """The event log is full, and the policy refuses further events of this type."""


class MailboxFull(Overloaded):
    """Unread messages fill their space, or this recipient's share of it."""


class NotReady(Overloaded):
    """The node has not yet connected to its mesh or received its state. Nothing changed."""


class HttpMalformed(Invalid):
    """The request is not valid HTTP/1.1, or exceeds a limit."""


class RouteUnknown(NotFound):
    """The HTTP API has no route for this path."""


class MethodNotAllowed(Invalid):
    """The route does not support this method."""


class BodyTooLarge(Invalid):
    """The request body exceeds 1 MiB."""


class ConflictEnded(Refused):
    """The escalated conflict has already ended; the message says how."""


class ConsultationMalformed(Invalid):
    """The handler has no agent name, an unknown topic or an invalid number of slots."""


class ConsultationAnswered(Refused):
    """The request already has an answer, which remains in effect."""


class ConsultationOver(Refused):
    """The request was withdrawn, has timed out or never existed."""


class TooManyConnections(Overloaded):
    """The node has reached a connection limit: 256 active clients, 1024 waiting requests or 1024
    streams.
    """


class QueryMalformed(Invalid):
    """A query parameter or body field is unknown, missing or invalid."""


class TokenRefused(Invalid):
    """The token is missing, damaged or for another mesh, or its issuer was removed."""


class TokenExpired(Invalid):
    """The access token has expired."""


class TokenRevoked(Invalid):
    """The access token was revoked, or the admin token that signed it was."""


class ScopeMissing(Invalid):
    """The scopes of the access token do not allow the request."""


class AgentMismatch(Invalid):
    """The request names another agent than its access token, or something that belongs to one."""


class TokenMissing(NotFound):
    """The node has no record of this access token."""


class NodeSuperseded(Failed):
    """This node shut down because its mesh knows a newer process with the same node key."""


class CoroutineCancelled(Failed):
    """A C++ coroutine was cancelled before it ended."""


class StreamEnded(Failed):
    """A C++ coroutine read past the last item of a stream."""


class NodeStalled(Failed):
    """The node shut down because its event loop stalled for 30 s."""


class UpgradeNeeded(Failed):
    """The request needs a higher protocol level than the mesh has. Nothing changed."""


class UpgradeBlocked(Failed):
    """The level was not raised: a member is offline or not upgraded, or it was cancelled."""
