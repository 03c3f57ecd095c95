#include "node/services/tokens/call_rights.hpp"

#include "node/calls/agreement.hpp"
#include "node/calls/asking.hpp"
#include "node/calls/builds.hpp"
#include "node/calls/causes.hpp"
#include "node/calls/conflicts.hpp"
#include "node/calls/consults.hpp"
#include "node/calls/contracts.hpp"
#include "node/calls/costs.hpp"
#include "node/calls/diagnosis.hpp"
#include "node/calls/features.hpp"
#include "node/calls/limits.hpp"
#include "node/calls/listings.hpp"
#include "node/calls/locks.hpp"
#include "node/calls/mail.hpp"
#include "node/calls/marks.hpp"
#include "node/calls/output.hpp"
#include "node/calls/overview.hpp"
#include "node/calls/pauses.hpp"
#include "node/calls/policy.hpp"
#include "node/calls/questions.hpp"
#include "node/calls/scan.hpp"
#include "node/calls/schedules.hpp"
#include "node/calls/search.hpp"
#include "node/calls/steps.hpp"
#include "node/calls/upgrade.hpp"
#include "node/calls/votes.hpp"
#include "node/calls/work.hpp"
#include "node/kit/reserved.hpp"
#include "node/kit/step_context.hpp"
#include "node/kit/token_grant.hpp"
#include "node/services/agreement/lock_ids.hpp"
#include "node/services/tokens/call_check.hpp"
#include "node/services/tokens/console_rights.hpp"
#include "node/services/tokens/response_rights.hpp"
#include "node/services/tokens/state_rights.hpp"
#include "node/services/tokens/wait_rights.hpp"

#include <algorithm>
#include <utility>

namespace starling::node {
namespace {

using Presented = Handle::Kind;

// ---- registers, leases and locks

template <AnyOfAsks<RegisterGetAsk, RegisterWatchAsk> Ask>
void token_rule(CallCheck& check, Ask& ask) {
    check.reads(ask.name);
}

template <AnyOfAsks<RegisterCasAsk, RegisterSettleAsk> Ask>
void token_rule(CallCheck& check, Ask& ask) {
    check.writes(ask.name);
    if (ask.name.starts_with(reserved_prefix)) check.needs(scope::admin, "a reserved register");
    // A register would block the lease of the same name.
    check.writes_lease(ask.name);
}

template <AnyOfAsks<RegisterListAsk, LeaseListAsk> Ask>
void token_rule(CallCheck& check, Ask& ask) {
    check.reads(ask.query.prefix);
}

void token_rule(CallCheck& check, TaskLocksAsk& ask) {
    check.reads(ask.prefix);
}

template <AnyOfAsks<LeaseShowAsk, LeaseWatchAsk> Ask>
void token_rule(CallCheck& check, Ask& ask) {
    check.reads_lease(ask.name);
}

// Anybody can read the session of a lease, and its holder is known by it.
void present_lease_session(CallCheck& check, const std::string& lease, const std::string& session,
                           Duration timeout) {
    if (!session.empty()) check.presents({Presented::lease_session, lease, session, 0, timeout});
}

void token_rule(CallCheck& check, LeaseAcquireAsk& ask) {
    check.writes_lease(ask.name);
    check.acts_as(ask.holder);
    present_lease_session(check, ask.name, ask.session, ask.timeout);
}

void token_rule(CallCheck& check, LeaseHoldAsk& ask) {
    check.writes_lease(ask.name);
    check.acts_as(ask.options.holder);
    present_lease_session(check, ask.name, ask.options.session, ask.options.timeout);
}

template <AnyOfAsks<LeaseRenewAsk, LeaseReleaseAsk> Ask>
void token_rule(CallCheck& check, Ask& ask) {
    check.writes_lease(ask.name);
    check.presents({Presented::lease_fence, ask.name, {}, ask.fence, ask.timeout});
}

void token_rule(CallCheck& check, ActAsk& ask) {
    check.writes_lease("act/" + ask.key);
    check.acts_as(ask.options.agent);
    if (ask.options.id.empty()) return;
    present_lease_session(check, "act/" + ask.key, lock_session(ask.options.id),
                          ask.options.timeout);
}

void token_rule(CallCheck& check, ActEndAsk& ask) {
    check.writes_lease("act/" + ask.key);
    present_lease_session(check, "act/" + ask.key, lock_session(ask.id), ask.end.timeout);
}

void present_claim(CallCheck& check, const std::string& id) {
    if (!id.empty()) check.presents({Presented::lease, Claim{id}.lease()});
}

template <AnyOfAsks<ClaimAsk, ClaimAddAsk> Ask>
void token_rule(CallCheck& check, Ask& ask) {
    check.needs(scope::work);
    check.acts_as(ask.wish.agent);
    present_claim(check, ask.wish.id);
    present_claim(check, ask.wish.under);  // a nested claim may overlap its parent
}

void token_rule(CallCheck& check, ClaimEndAsk& ask) {
    check.needs(scope::work);
    present_claim(check, ask.id);
}

// ---- decisions, questions and limits

bool is_hex_name(std::string_view name, std::size_t digits) {
    return name.size() == digits && from_hex(name).has_value();
}

void token_rule(CallCheck& check, DecideVoteAsk& ask) {
    check.needs(scope::work);
    check.acts_as(ask.ballot.agent);
    check.presents({Presented::ballot, ask.name, {}, 0, ask.timeout});
}

// A vote takes its id away from decisions. Clients make up a random id if their caller gives none.
void token_rule(CallCheck& check, VoteAsk& ask) {
    check.needs(scope::work);
    check.acts_as(ask.motion.agent);
    const std::string& id = ask.motion.id;
    if (id.empty() || is_hex_name(id, 16) || is_hex_name(id, 32) || is_provisional_id(id)) return;
    on_behalf(check, DecideProposeAsk{{id}});
}

void token_rule(CallCheck& check, QuestionOpenAsk& ask) {
    check.needs(scope::work);
    check_question(check, ask.request);
    // The node would take such a question for its own, and resolve the conflict by its answer.
    constexpr std::string_view of_conflict = "conflict/";
    const std::string_view id = ask.request.id;
    if (id.starts_with(of_conflict) && is_hex_name(id.substr(of_conflict.size()), 12)) {
        check.needs(scope::admin, "the id of a conflict's question");
    }
}

template <AnyOfAsks<QuestionFindAsk, QuestionWaitAsk> Ask>
void token_rule(CallCheck& check, Ask& /*ask*/) {
    check.needs(scope::read | scope::work);
}

void token_rule(CallCheck& check, QuestionListAsk& /*ask*/) {
    check.needs(scope::read);
}

// An agent that may ask for an approval must not be able to give it.
void token_rule(CallCheck& check, QuestionAnswerAsk& ask) {
    check.writes(question_scope_prefix);
    check.acts_as(ask.reply.agent);
}

void token_rule(CallCheck& check, QuestionWithdrawAsk& ask) {
    check.needs(scope::work);
    check.acts_as(ask.agent);
    check.presents({Presented::question, ask.id});
}

void token_rule(CallCheck& check, ReserveAsk& ask) {
    check.needs(scope::work);
    check.acts_as(ask.options.agent);
}

// ---- tasks, consultations and features

void token_rule(CallCheck& check, AgentAttachAsk& ask) {
    check.acts_as(ask.agent);
    check.begins_session(ask.session);
}

template <AnyOfAsks<TaskOfferAsk, BidsAsk> Ask>
void token_rule(CallCheck& check, Ask& ask) {
    check.needs(scope::work);
    check.acts_as(ask.task.agent);
    check.presents({Presented::running_task, ask.task.within});
    if constexpr (std::same_as<Ask, TaskOfferAsk>) {
        // Offering the key of a dead letter retries it.
        const std::string& key = ask.task.key;
        ask.spares_steps = !key.empty() && !check.allows(request_bytes(DeadLetterRequeueAsk{key}));
    }
}

template <AnyOfAsks<OneAnswerAsk, AllAnswersAsk> Ask>
void token_rule(CallCheck& check, Ask& ask) {
    check.needs(scope::work);
    check.acts_as(ask.options.agent);
    check.presents({Presented::running_task, ask.options.parent});
}

void token_rule(CallCheck& check, TaskCancelAsk& ask) {
    check.needs(scope::work);
    check.presents({Presented::offered_task, ask.task});
}

template <AnyOfAsks<TaskServeAsk, ConsultServeAsk> Ask>
void token_rule(CallCheck& check, Ask& ask) {
    check.needs(scope::work);
    check.acts_as(ask.options.agent);
    check.begins_session(ask.options.session);
}

template <AnyOfAsks<TaskFinishAsk, TaskFailAsk, TaskProgressAsk, TaskDeclineAsk, TaskHandBackAsk,
                    TaskFailAndPauseAsk, PermitYieldAsk>
              Ask>
void token_rule(CallCheck& check, Ask& ask) {
    check.needs(scope::work);
    check.presents({Presented::award, ask.award.task, ask.award.epoch});
}

template <AnyOfAsks<StepRecordAsk, TaskSaveAsk, WaitsAwaitAsk, CallsAdmitAsk, UsageReportAsk,
                    TaskChargeAsk, StoppedSettleAsk>
              Ask>
void token_rule(CallCheck& check, Ask& ask) {
    check.needs(scope::work);
    check.presents({Presented::award, ask.award.task, ask.award.epoch});
}

void token_rule(CallCheck& check, EmitAsk& ask) {
    check.needs(scope::work);
    for (const Emission& run : ask.runs)
        check.presents({Presented::award, run.award.task, run.award.epoch});
}

void token_rule(CallCheck& check, WaitOpenAsk& ask) {
    check.needs(scope::work);
    check.presents({Presented::award, ask.award.task, ask.award.epoch});
    check_wait(check, ask.wait);
}

void token_rule(CallCheck& check, CallsBeginAsk& ask) {
    check.needs(scope::work);
    check.presents({Presented::award, ask.award.task, ask.award.epoch});
    for (TaskWait& wait : ask.waits) check_wait(check, wait);
}

void token_rule(CallCheck& check, TaskSuspendAsk& ask) {
    check.needs(scope::work);
    check.presents({Presented::award, ask.award.task, ask.award.epoch});
    if (ask.wait) check_wait(check, *ask.wait);
}

void token_rule(CallCheck& check, TaskWakeAsk& ask) {
    check.needs(ask.task ? scope::work : scope::admin);
    check.presents({Presented::owned_task, ask.task.value_or("")});
}

void token_rule(CallCheck& check, SkillPauseAsk& ask) {
    check.needs(scope::admin);
    check.acts_as(ask.options.agent);
}

void token_rule(CallCheck& check, BidAnswerAsk& ask) {
    check.needs(scope::work);
    check.presents({Presented::bid_request, ask.request});
}

void token_rule(CallCheck& check, BidAnswersAsk& ask) {
    check.needs(scope::work);
    for (const BidAnswer& each : ask.answers)
        check.presents({Presented::bid_request, each.request});
}

template <AnyOfAsks<WorkersDrainAsk, ConsultDrainAsk, FeatureDrainAsk> Ask>
void token_rule(CallCheck& check, Ask& ask) {
    check.needs(scope::work);
    check.names_session(ask.session);
}

void token_rule(CallCheck& check, ConsultAnswerAsk& ask) {
    check.needs(scope::work);
    check.presents({Presented::consultation, ask.id});
}

void token_rule(CallCheck& check, FeatureServeAsk& ask) {
    check.needs(scope::work);
    check.acts_as(ask.server.agent);
    check.begins_session(ask.server.session);
}

void token_rule(CallCheck& check, FeatureReportAsk& ask) {
    check.needs(scope::work);
    check.presents({Presented::computation, ask.computation});
}

void token_rule(CallCheck& check, FeatureGetAsk& ask) {
    check.needs(scope::read | scope::work);
    check.presents({Presented::computation, ask.query.parent});
}

// A schedule goes on offering tasks after its token has expired, so `work` is not enough.
void token_rule(CallCheck& check, ScheduleSetAsk& ask) {
    check.acts_as(ask.spec.agent);
    check.writes(std::string(schedule_prefix) + ask.spec.name);
}

template <AnyOfAsks<SchedulePauseAsk, ScheduleRunAsk, ScheduleRemoveAsk> Ask>
void token_rule(CallCheck& check, Ask& ask) {
    check.writes(std::string(schedule_prefix) + ask.name);
}

// ---- events and messages

// Only a pattern with the reserved prefix matches messages and their receipts.
void token_rule(CallCheck& check, EventsAsk& ask) {
    const std::string& type = ask.query.type;
    if (!type.starts_with(reserved_prefix) || type.starts_with(gap_types) ||
        type.starts_with(stuck_types) || type.starts_with(diverged_types)) {
        return check.needs(scope::read | scope::events);
    }
    const bool is_received =
        type == mail_type(check.agent()) || type == receipt_type(check.agent());
    const bool is_sent = ask.query.subject == check.agent() &&
                         (type.starts_with(mail_types) || type.starts_with(receipt_types));
    check.needs(is_received || is_sent ? scope::work : scope::admin, "reading these messages");
}

void token_rule(CallCheck& check, GroupServeAsk& ask) {
    check.needs(scope::events);
    check.acts_as(ask.options.agent);
    if (ask.options.type.starts_with(reserved_prefix)) {
        check.needs(scope::admin, "consuming reserved events");
    }
}

void token_rule(CallCheck& check, GroupReportAsk& ask) {
    check.needs(scope::events);
    check.presents({Presented::delivery, ask.report.id});
    const auto* keys = ask.report.set.as<Value::Map>();
    if (keys == nullptr) return;
    for (const auto& [key, value] : *keys) check.writes(key);
}

void token_rule(CallCheck& check, GroupDrainAsk& ask) {
    check.needs(scope::events);
    check.presents({Presented::consumer, ask.consumer});
}

void token_rule(CallCheck& check, MailSendAsk& ask) {
    check.needs(scope::work);
    check.acts_as(ask.options.agent);
}

void token_rule(CallCheck& check, MailFindAsk& ask) {
    check.needs(scope::work);
    if (ask.name.to == check.agent() || ask.name.sender == check.agent()) return;
    if (!ask.name.sender.empty() && !check.is_admin()) return check.acts_as(ask.name.sender);
    check.presents({Presented::message, ask.name.id, ask.name.to});
}

void token_rule(CallCheck& check, MailListAsk& ask) {
    check.needs(scope::work);
    if (!check.is_admin() || ask.query.agent.empty()) check.acts_as(ask.query.agent);
}

void token_rule(CallCheck& check, MailReceiveAsk& ask) {
    check.needs(scope::work);
    check.acts_as(ask.agent);
}

void token_rule(CallCheck& check, MailReportAsk& ask) {
    check.needs(scope::work);
    check.presents({Presented::mail_delivery, ask.work});
}

void token_rule(CallCheck& check, MailReadAsk& ask) {
    check.needs(scope::work);
    check.acts_as(ask.name.to);
}

// ---- causes

// A story crosses prefixes, and shows the author of a live key.
void token_rule(CallCheck& check, WhyAsk& ask) {
    check.needs(scope::read);
    check.reads(ask.query.thing);
}

void token_rule(CallCheck& check, TraceBeginAsk& ask) {
    check.needs(scope::write | scope::work | scope::events);
    check.acts_as(ask.start.agent);
}

// ---- the table

struct RightsRow {
    std::uint16_t number = 0;
    Scopes scopes = 0;  // all that a call without `apply` needs
    Result<CheckedCall> (*apply)(CallCheck& check, Decoder& decoder, ByteView request) = nullptr;
};

Result<CheckedCall> undecodable_call() {
    return failure(ErrorCode::invalid, "call_malformed", "the node cannot decode the request",
                   "use a client of the same version as the node");
}

template <class Ask>
Result<CheckedCall> apply_token_rule(CallCheck& check, Decoder& decoder, ByteView request) {
    auto ask = request_from<Ask>(decoder, request);
    if (!ask) return undecodable_call();
    token_rule(check, *ask);
    auto checked = check.result(request_bytes(*ask));
    if (checked && !check.is_admin()) checked->filter = response_filter_of(*ask);
    return checked;
}

template <class... Asks>
void add_ruled(std::vector<RightsRow>& rows) {
    (rows.push_back({Asks::call.number, 0, apply_token_rule<Asks>}), ...);
}

template <class... Asks>
void add_scoped(std::vector<RightsRow>& rows, Scopes scopes) {
    (rows.push_back({Asks::call.number, scopes}), ...);
}

std::vector<RightsRow> all_rights_rows() {
    std::vector<RightsRow> rows;
    add_scoped<StatusAsk, ReadyAsk, MembersAsk, ContractFindAsk, ContractListAsk>(rows, scope::any);
    add_scoped<MemberEventsAsk, TaskListAsk, DeadLetterListAsk, DeadLetterShowAsk, DecideListAsk,
               FeatureValuesAsk>(rows, scope::read);
    add_scoped<AgentsAsk, TaskShowAsk, TaskWatchAsk, ClaimListAsk, DecideShowAsk, FeatureListAsk,
               LimitShowAsk, LimitListAsk>(rows, scope::read | scope::work);
    add_scoped<TaskSearchAsk, TaskStepAsk, TaskReplayAsk, FindAsk>(rows, scope::read);
    add_ruled<PrefixesAsk, KeyRuleAsk, SearchAsk, GetManyAsk, EmitAsk>(rows);
    add_ruled<MarkAddAsk, MarkListAsk, TaskLocksAsk>(rows);
    add_scoped<CauseMapAsk, AuditAsk>(rows, scope::read);
    add_ruled<ScanAsk, WhyAsk, TraceBeginAsk>(rows);
    add_scoped<ScheduleListAsk>(rows, scope::read);
    add_scoped<ScheduleFindAsk, OutputAsk, TaskCostAsk>(rows, scope::read | scope::work);
    add_ruled<ScheduleSetAsk, SchedulePauseAsk, ScheduleRunAsk, ScheduleRemoveAsk>(rows);
    add_scoped<SettleAsk>(rows, scope::work);
    add_scoped<DiagnoseAsk, UpgradeStatusAsk>(rows, scope::read | scope::metrics);
    add_scoped<MetricsAsk>(rows, scope::metrics);
    add_scoped<OverviewAsk, FeedAsk>(rows, scope::read);
    add_scoped<GroupsAsk>(rows, scope::read | scope::events | scope::metrics);
    add_scoped<DeadEventsAsk>(rows, scope::read | scope::events);
    add_ruled<GetAsk, LatestAsk, HistoryAsk, ListAsk, WatchAsk, ContestsAsk, EscalationsAsk,
              WriteAsk, ConflictResolveAsk, PolicyCheckAsk, ContractPushAsk>(rows);
    add_ruled<RegisterGetAsk, RegisterWatchAsk, RegisterCasAsk, RegisterSettleAsk, RegisterListAsk,
              LeaseListAsk, LeaseShowAsk, LeaseWatchAsk, LeaseAcquireAsk, LeaseHoldAsk,
              LeaseRenewAsk, LeaseReleaseAsk, ActAsk, ActEndAsk, ClaimAsk, ClaimAddAsk,
              ClaimEndAsk>(rows);
    add_ruled<DecideProposeAsk, DecideVoteAsk, VoteAsk, QuestionOpenAsk, QuestionAnswerAsk,
              QuestionWithdrawAsk, QuestionFindAsk, QuestionWaitAsk, QuestionListAsk, ReserveAsk>(
        rows);
    add_ruled<AgentAttachAsk, TaskOfferAsk, BidsAsk, OneAnswerAsk, AllAnswersAsk, TaskCancelAsk,
              TaskServeAsk, TaskFinishAsk, TaskFailAsk, TaskProgressAsk, TaskDeclineAsk,
              TaskHandBackAsk, BidAnswerAsk, BidAnswersAsk, WorkersDrainAsk>(rows);
    add_ruled<StepRecordAsk, TaskSaveAsk, WaitOpenAsk, WaitsAwaitAsk, TaskSuspendAsk, CallsBeginAsk,
              CallsAdmitAsk, UsageReportAsk, TaskChargeAsk, StoppedSettleAsk>(rows);
    add_ruled<TaskFailAndPauseAsk, PermitYieldAsk, SkillPauseAsk, TaskWakeAsk>(rows);
    add_scoped<SkillPausesAsk, StrandedTasksAsk>(rows, scope::read | scope::work);
    add_ruled<ConsultServeAsk, ConsultAnswerAsk, ConsultDrainAsk, FeatureServeAsk, FeatureReportAsk,
              FeatureGetAsk, FeatureDrainAsk>(rows);
    add_ruled<EventsAsk, GroupServeAsk, GroupReportAsk, GroupDrainAsk, MailSendAsk, MailFindAsk,
              MailListAsk, MailReceiveAsk, MailReportAsk, MailReadAsk>(rows);
    return rows;
}

}  // namespace

Result<CheckedCall> check_call(const TokenInfo& token, Decoder& decoder, ByteView request) {
    static const std::vector<RightsRow> rows = all_rights_rows();
    const auto widened = token_for_console_action(token, number_of(request));
    CallCheck check(widened ? *widened : token);
    const auto row = std::ranges::find(rows, number_of(request), &RightsRow::number);
    if (row != rows.end() && row->apply != nullptr) return row->apply(check, decoder, request);
    check.needs(row == rows.end() ? scope::admin : row->scopes);  // I1
    return check.result(copy_of(request));
}

}  // namespace starling::node
