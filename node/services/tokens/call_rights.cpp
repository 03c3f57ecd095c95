#include "node/services/tokens/call_rights.hpp"

#include "features/asking/rights.hpp"
#include "features/causes/rights.hpp"
#include "features/claims/rights.hpp"
#include "features/consults/rights.hpp"
#include "features/derived/rights.hpp"
#include "features/ladder/rights.hpp"
#include "features/marks/rights.hpp"
#include "features/output/rights.hpp"
#include "features/overview/rights.hpp"
#include "features/questions/rights.hpp"
#include "features/scan/rights.hpp"
#include "features/schedules/rights.hpp"
#include "features/search/rights.hpp"
#include "node/calls/agreement.hpp"
#include "node/calls/builds.hpp"
#include "node/calls/contracts.hpp"
#include "node/calls/costs.hpp"
#include "node/calls/diagnosis.hpp"
#include "node/calls/limits.hpp"
#include "node/calls/listings.hpp"
#include "node/calls/locks.hpp"
#include "node/calls/mail.hpp"
#include "node/calls/pauses.hpp"
#include "node/calls/policy.hpp"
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
#include "node/services/tokens/rights_table.hpp"
#include "node/services/tokens/state_rights.hpp"
#include "node/services/tokens/wait_rights.hpp"

#include <algorithm>
#include <utility>

namespace starling::node {

// The rules are in no unnamed namespace, where the templates of rights_table.hpp would miss them.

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

// ---- decisions and limits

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

void token_rule(CallCheck& check, ReserveAsk& ask) {
    check.needs(scope::work);
    check.acts_as(ask.options.agent);
}

// ---- tasks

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

void token_rule(CallCheck& check, TaskCancelAsk& ask) {
    check.needs(scope::work);
    check.presents({Presented::offered_task, ask.task});
}

void token_rule(CallCheck& check, TaskServeAsk& ask) {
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

void token_rule(CallCheck& check, WorkersDrainAsk& ask) {
    check.needs(scope::work);
    check.names_session(ask.session);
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

// ---- the table

std::vector<RightsRow> all_rights_rows() {
    std::vector<RightsRow> rows;
    add_scoped<StatusAsk, ReadyAsk, MembersAsk, ContractFindAsk, ContractListAsk>(rows, scope::any);
    add_scoped<MemberEventsAsk, TaskListAsk, DeadLetterListAsk, DeadLetterShowAsk, DecideListAsk>(
        rows, scope::read);
    add_scoped<AgentsAsk, TaskShowAsk, TaskWatchAsk, DecideShowAsk, LimitShowAsk, LimitListAsk>(
        rows, scope::read | scope::work);
    add_scoped<TaskSearchAsk, TaskStepAsk, TaskReplayAsk, FindAsk>(rows, scope::read);
    add_ruled<PrefixesAsk, KeyRuleAsk, GetManyAsk>(rows);
    add_ruled<TaskLocksAsk>(rows);
    add_scoped<TaskCostAsk>(rows, scope::read | scope::work);
    add_scoped<SettleAsk>(rows, scope::work);
    add_scoped<DiagnoseAsk, UpgradeStatusAsk>(rows, scope::read | scope::metrics);
    add_scoped<MetricsAsk>(rows, scope::metrics);
    add_scoped<GroupsAsk>(rows, scope::read | scope::events | scope::metrics);
    add_scoped<DeadEventsAsk>(rows, scope::read | scope::events);
    add_ruled<GetAsk, LatestAsk, HistoryAsk, ListAsk, WatchAsk, ContestsAsk, WriteAsk,
              PolicyCheckAsk, ContractPushAsk>(rows);
    add_ruled<RegisterGetAsk, RegisterWatchAsk, RegisterCasAsk, RegisterSettleAsk, RegisterListAsk,
              LeaseListAsk, LeaseShowAsk, LeaseWatchAsk, LeaseAcquireAsk, LeaseHoldAsk,
              LeaseRenewAsk, LeaseReleaseAsk, ActAsk, ActEndAsk>(rows);
    add_ruled<DecideProposeAsk, DecideVoteAsk, VoteAsk, ReserveAsk>(rows);
    add_ruled<AgentAttachAsk, TaskOfferAsk, BidsAsk, TaskCancelAsk, TaskServeAsk, TaskFinishAsk,
              TaskFailAsk, TaskProgressAsk, TaskDeclineAsk, TaskHandBackAsk, BidAnswerAsk,
              BidAnswersAsk, WorkersDrainAsk>(rows);
    add_ruled<StepRecordAsk, TaskSaveAsk, WaitOpenAsk, WaitsAwaitAsk, TaskSuspendAsk, CallsBeginAsk,
              CallsAdmitAsk, UsageReportAsk, TaskChargeAsk, StoppedSettleAsk>(rows);
    add_ruled<TaskFailAndPauseAsk, PermitYieldAsk, SkillPauseAsk, TaskWakeAsk>(rows);
    add_scoped<SkillPausesAsk, StrandedTasksAsk>(rows, scope::read | scope::work);
    add_ruled<EventsAsk, GroupServeAsk, GroupReportAsk, GroupDrainAsk, MailSendAsk, MailFindAsk,
              MailListAsk, MailReceiveAsk, MailReportAsk, MailReadAsk>(rows);
    add_ask_rights(rows);
    add_cause_rights(rows);
    add_claim_rights(rows);
    add_consult_rights(rows);
    add_feature_rights(rows);
    add_conflict_rights(rows);
    add_mark_rights(rows);
    add_output_rights(rows);
    add_overview_rights(rows);
    add_question_rights(rows);
    add_scan_rights(rows);
    add_schedule_rights(rows);
    add_search_rights(rows);
    return rows;
}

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
