// Every request that a node serves. A new request comes last, because the hash of the calls' layout
// (layouts.hpp) depends on the order.
//
// Types only, thread safe.
#pragma once

#include "features/asking/calls.hpp"
#include "features/causes/calls.hpp"
#include "features/claims/calls.hpp"
#include "features/consults/calls.hpp"
#include "features/derived/calls.hpp"
#include "features/ladder/calls.hpp"
#include "features/marks/calls.hpp"
#include "features/output/calls.hpp"
#include "features/overview/calls.hpp"
#include "features/questions/calls.hpp"
#include "features/scan/calls.hpp"
#include "features/schedules/calls.hpp"
#include "features/search/calls.hpp"
#include "node/calls/addresses.hpp"
#include "node/calls/agreement.hpp"
#include "node/calls/api_certificate.hpp"
#include "node/calls/builds.hpp"
#include "node/calls/cluster_options.hpp"
#include "node/calls/contracts.hpp"
#include "node/calls/costs.hpp"
#include "node/calls/diagnosis.hpp"
#include "node/calls/events.hpp"
#include "node/calls/groups.hpp"
#include "node/calls/limits.hpp"
#include "node/calls/listings.hpp"
#include "node/calls/locks.hpp"
#include "node/calls/mail.hpp"
#include "node/calls/members.hpp"
#include "node/calls/pauses.hpp"
#include "node/calls/policy.hpp"
#include "node/calls/recovery.hpp"
#include "node/calls/removals.hpp"
#include "node/calls/state.hpp"
#include "node/calls/steps.hpp"
#include "node/calls/tokens.hpp"
#include "node/calls/transfer.hpp"
#include "node/calls/upgrade.hpp"
#include "node/calls/votes.hpp"
#include "node/calls/work.hpp"

namespace starling::node {

// A list of types. A std::tuple of all requests would take long to compile.
template <class... Asks>
struct AskList {};

using AllAsks = AskList<
    StatusAsk, MembersAsk, MemberEventsAsk, LeaveAsk, AdmitAsk, MeshAsk, MetricsAsk, ReadyAsk,
    DrainAsk, StopAsk, RecoverAsk, BackupPrepareAsk, WriteAsk, GetAsk, LatestAsk, ListAsk, WatchAsk,
    ContestsAsk, PolicyCheckAsk, PrefixesAsk, KeyRuleAsk, GetManyAsk, HistoryAsk, ContractPushAsk,
    ContractFindAsk, ContractListAsk, TokenCreateAsk, TokenRecordAsk, TokenListAsk, TokenRevokeAsk,
    TokenUseAsk, ExportAsk, ImportAsk, EventsAsk, SearchAsk, GroupServeAsk, GroupReportAsk,
    GroupDrainAsk, GroupResetAsk, GroupRemoveAsk, GroupRequeueAsk, DeadEventAsk, GroupFinishAsk,
    GroupSeenAsk, GroupsAsk, DeadEventsAsk, MailSendAsk, MailFindAsk, MailListAsk, MailReceiveAsk,
    MailReportAsk, MailReadAsk, RegisterGetAsk, RegisterCasAsk, RegisterSettleAsk, LeaseAcquireAsk,
    LeaseRenewAsk, LeaseReleaseAsk, LeaseShowAsk, DecideProposeAsk, DecideVoteAsk, DecideShowAsk,
    LeaseHoldAsk, RegisterWatchAsk, LeaseWatchAsk, RegisterListAsk, LeaseListAsk, DecideListAsk,
    TaskOfferAsk, TaskListAsk, TaskShowAsk, TaskCancelAsk, DeadLetterListAsk, DeadLetterShowAsk,
    DeadLetterRequeueAsk, DeadLetterDropAsk, BidsAsk, TaskWatchAsk, TaskPeekAsk, TaskStepAsk,
    TaskReplayAsk, SubtaskResumeAsk, OutputPlaceAsk, TaskSearchAsk, FindAsk, ScanAsk, TaskServeAsk,
    TaskFinishAsk, TaskFailAsk, TaskProgressAsk, BidAnswerAsk, BidAnswersAsk, TaskDeclineAsk,
    TaskHandBackAsk, WorkersDrainAsk, SlotLendAsk, TaskFailAndPauseAsk, PermitYieldAsk,
    SkillPauseAsk, SkillResumeAsk, SkillPausesAsk, OneAnswerAsk, AllAnswersAsk, AgentAttachAsk,
    AgentsAsk, ActAsk, ActEndAsk, ClaimAsk, ClaimAddAsk, ClaimEndAsk, ClaimListAsk, AuthorityAsk,
    RemoveMemberAsk, RotateAuthorityAsk, LeaveForeverAsk, FeatureServeAsk, FeatureReportAsk,
    FeatureDrainAsk, FeatureGetAsk, FeatureListAsk, FeatureValuesAsk, FeatureRemoveAsk, MarkAddAsk,
    MarkListAsk, QuestionOpenAsk, QuestionWaitAsk, QuestionAnswerAsk, QuestionWithdrawAsk,
    QuestionFindAsk, QuestionListAsk, ConsultAsk, ConsultServeAsk, ConsultAnswerAsk,
    ConsultDrainAsk, VoteAsk, LimitSetAsk, LimitShowAsk, LimitListAsk, LimitRemoveAsk,
    LimitReconcileAsk, ReserveAsk, SettleAsk, TaskChargeAsk, StoppedSettleAsk, ScheduleSetAsk,
    ScheduleFindAsk, ScheduleListAsk, SchedulePauseAsk, ScheduleRunAsk, ScheduleRemoveAsk,
    StepRecordAsk, TaskSaveAsk, WaitOpenAsk, WaitsAwaitAsk, TaskSuspendAsk, CallsBeginAsk,
    TaskLocksAsk, GraphRequeueAsk, DiagnoseAsk, ApiCertificateAsk, ClusterOptionsAsk, OverviewAsk,
    FeedAsk, EscalationsAsk, ConflictResolveAsk, TraceBeginAsk, WhyAsk, CauseMapAsk, AuditAsk,
    UpgradeStatusAsk, UpgradeFinishAsk, UpgradeCancelAsk, OwnAddressesAsk, PeerHintAsk, EmitAsk,
    OutputAsk, TaskWakeAsk, BackupFetchAsk, TasksAcceptAsk, StrandedTasksAsk, CallsAdmitAsk,
    UsageReportAsk, TaskCostAsk, SpendingAsk>;

}  // namespace starling::node
