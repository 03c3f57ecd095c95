// The public interface of the package.

export { Agent, type AgentOptions, type SkillHandler } from "./agent.js";
export type { BatchOptions, CommitStep, VectorIndexOptions, WriteStep } from "./client/batches.js";
export type { Accepted, AcceptOptions } from "./client/builds.js";
export {
  CALLER, type DecideOptions, type HumanAnswer, type QuestionOptions, type VoteOptions,
} from "./client/decisions.js";
export type { Event, EventsOptions, From, PublishOptions } from "./client/events.js";
export type { Held } from "./client/holds.js";
export type {
  Entry, ListOptions, PolicyOptions, ReadOptions, SetOptions, Transaction, UpdateOptions,
} from "./client/keys.js";
export type { OfferOptions, ResultOptions, Skill, SubmitOptions } from "./client/offers.js";
export { type Chunk, OutputCollector } from "./client/output.js";
export type { CallOptions, PlainRoute, RouteRequest } from "./client/routes.js";
export type {
  Act, ActOptions, ClaimOptions, LeaseOptions, ReservationOptions,
} from "./client/sections.js";
export type { ConnectOptions, WriteOptions } from "./client/session.js";
export type { AskAllOptions, AskHumanOptions, AskOptions, Question } from "./client/waits.js";
export type { Change } from "./client/watched_keys.js";
export type { Remedy } from "./deploys/build.js";
export { Decline, Reject, Retry } from "./errors.js";
export * from "./generated/errors.js";
export type * as api from "./generated/routes.js";
export { connect, Mesh } from "./mesh.js";
export type { Abortable, Duration, Returns, Schema, Valued } from "./options.js";
export { type ErrorDetails, StarlingError } from "./starling_error.js";
export type { HeldLock, Hold } from "./steps/blocks.js";
export type { StepContext, StepFunction } from "./steps/executor.js";
export type { ErrorClass, ErrorClasses } from "./steps/stored_errors.js";
export type { NotStorable, Stored } from "./stored.js";
export {
  type LockOptions, type ReserveOptions, type StepOptions, type SubtaskOptions, Task,
  type Usage, type WaitEventOptions,
} from "./task.js";
export type { EventHandler, EventOptions } from "./workers/consumers.js";
export type {
  Ballot, ConflictHandler, ConflictRequest, VoteHandler, VoteRequest,
} from "./workers/elector.js";
export type { FeatureHandler, FeatureOptions } from "./workers/features.js";
export type { MailHandler, MailOptions, Message } from "./workers/mailbox.js";
export type { HandlerContext } from "./workers/serving.js";
export type { Bid, SkillOptions } from "./workers/skill.js";
