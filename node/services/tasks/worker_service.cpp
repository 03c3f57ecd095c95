#include "node/services/tasks/worker_service.hpp"

#include "auction/bidding/bid_values.hpp"
#include "auction/task/retry.hpp"
#include "base/limits.hpp"
#include "base/mutant.hpp"
#include "node/blobs/blobs.hpp"
#include "node/calls/steps.hpp"
#include "node/kit/carried_causes.hpp"
#include "node/kit/public_values.hpp"
#include "node/kit/service_type.hpp"
#include "node/services/tasks/log_values.hpp"
#include "node/services/tasks/task_values.hpp"
#include "node/services/tasks/worker_bids.hpp"

#include <algorithm>
#include <utility>

namespace starling::node {
namespace {

constexpr Duration contract_comes_within = std::chrono::seconds{1};
constexpr Duration review_poll_period = std::chrono::milliseconds{250};
constexpr std::size_t described_result_bytes = 1024;

// A result that is neither accepted nor refused by then goes on being offered, unheard.  Its
// custodians have to fetch a long one.
Duration settle_within(const Bytes& result) {
    constexpr std::size_t fetched_a_second = 1024 * 1024;
    return std::chrono::seconds{5 + result.size() / fetched_a_second};
}

Failed unsettled_result(const TaskId& task) {
    return task_failure(
        ErrorCode::unknown, "finish_unknown",
        "the task replicas have not yet accepted or refused the result of task " + task.hex(),
        "the node has stored the result and keeps sending it; see starling task show",
        Changed::unknown);
}

// The custodians have the large values of a task.
void hint_blobs(Blobs& blobs, const auction::Assignment& assignment) {
    const auto hint = [&](const Bytes& value) {
        const auto blob = BlobRef::from_encoded(value);
        if (!blob) return;
        for (const NodeId& node : assignment.record.custodians) blobs.downloads.hint(*blob, node);
    };
    hint(assignment.record.spec.payload);
    if (assignment.head != nullptr) hint(assignment.head->saved);
    if (assignment.log == nullptr) return;
    for (const auction::LogEntry& entry : *assignment.log) hint(entry.value);
}

std::string lane_of_award(const Award& award) {
    return award.task + '/' + award.epoch;
}

// I6. A stop notice must not overtake its own assignment.
std::string lane_of_news(ByteView item) {
    Decoder decoder;
    const auto news = answer_from<AssignmentNews>(decoder, item);
    if (!news) return {};
    return news->bid_request ? "bid " + news->bid_request->id
                             : lane_of_award(news->assignment.award);
}

// The task may be suspended all the same. If it is not, it runs again.
Failed unsettled_suspension(const TaskId& task) {
    return task_failure(ErrorCode::unknown, "finish_unknown",
                        "the voters have not confirmed that task " + task.hex() + " is suspended",
                        "do not repeat the call: the task continues in either case",
                        Changed::unknown);
}

TaskStop stop_of(auction::StopReason reason) {
    switch (reason) {
        case auction::StopReason::cancelled:
            return TaskStop::cancelled;
        case auction::StopReason::lost:
            return TaskStop::lost;
        case auction::StopReason::run_limit:
            return TaskStop::run_limit;
        case auction::StopReason::leaving:
            return TaskStop::leaving;
    }
    return TaskStop::lost;
}

std::string_view stop_in_words(auction::StopReason reason) {
    if (reason == auction::StopReason::cancelled) return "the task was cancelled or dead-lettered";
    if (reason == auction::StopReason::run_limit) return "the attempt timed out";
    return reason == auction::StopReason::leaving ? "its node is leaving" : "the award was lost";
}

}  // namespace

void WorkerService::on(CallId call, const TaskServeAsk& ask, const Turn& turn) {
    const std::uint64_t now_ms = wall_ms(turn.now.wall);
    auto profile = worker_profile(
        ask.options, node_name_,
        node_name_ + '/' + std::to_string(call.value) + '/' + std::to_string(now_ms));
    if (!profile) return turn.out.answer(call, Failed{profile.error()});
    profile->attached_ms = now_ms;
    if (slots_.add_server(call, ask.options, std::move(*profile), turn))
        return blobs_.answers.use_lanes(call, lane_of_news);
    turn.out.answer(call, task_failure(ErrorCode::invalid, "worker_refused",
                                       "the node rejected the worker's skills or slots",
                                       "use skill names of 1 to 256 bytes; a node serves at "
                                       "most 64 skills with 4,096 slots"));
}

void WorkerService::on(CallId call, const WorkersDrainAsk& ask, const Turn& turn) {
    turn.out.answer(call, Ok{TaskReport{slots_.drain_session(ask, turn.now)}});
}

// The call stays open while the slot is lent.
void WorkerService::on(CallId call, const SlotLendAsk& ask, const Turn& turn) {
    const auto task = TaskId::from_hex(ask.task);
    if (!task || !slots_.lend(call, *task, turn)) turn.out.answer(call, Ok{Done{}});
}

void WorkerService::await_report(const Award& award, BootTime now) {
    if (const auto given = award_of(award)) slots_.await_report(*given, now);
}

void WorkerService::on(CallId call, const BidAnswerAsk& ask, const Turn& turn) {
    const auto submitted = submit_worker_bid(workers_, {ask.request, ask.bid, ask.failed}, turn);
    if (!submitted) return turn.out.answer(call, Failed{submitted.error()});
    turn.out.answer(call, Ok{*submitted});
}

void WorkerService::on(CallId call, const BidAnswersAsk& ask, const Turn& turn) {
    BidReceipts receipts;
    for (const BidAnswer& answer : ask.answers) {
        const auto submitted = submit_worker_bid(workers_, answer, turn);
        receipts.items.push_back(submitted ? BidReceipt{submitted->counts}
                                           : BidReceipt{false, submitted.error().message});
    }
    turn.out.answer(call, Ok{std::move(receipts)});
}

void WorkerService::on(CallId call, const TaskFinishAsk& ask, const Turn& turn) {
    const auto award = award_of(ask.award);
    if (!award) return turn.out.answer(call, Failed{award.error()});
    // A result that is too long ends nothing.
    const auto result = detail::packed(ask.result, TaskFinishAsk::value_max);
    if (!result) return turn.out.answer(call, Failed{result.error()});
    if (refuses_result(call, *award, ask.result, turn)) return;
    count_run(*award, false, turn.now.boot_time);
    AttemptStep attempt = record_result(*award, ask.result, result->size(), turn);
    if (begins_review(call, *award, ask.result, turn)) return;
    const auto verdict = workers_.finish(
        *award, with_position(*result, here_.here(turn), hooks_.output_of(award->task)),
        slots_.release(*award), turn.now, turn.out);
    if (verdict != auction::ReportVerdict::taken) return report(call, verdict, turn);
    await_settlement(
        {call, *award, turn.now.boot_time + settle_within(*result), std::move(attempt)});
}

void WorkerService::await_settlement(Finish finish) {
    const auto later = std::ranges::upper_bound(finishes_, finish.until, {}, &Finish::until);
    finishes_.insert(later, std::move(finish));
}

void WorkerService::on(CallId call, const TaskFailAsk& ask, const Turn& turn) {
    auction::Fault fault{ask.reason, ask.retry, ask.retry_after};
    fault.outage_for = std::min(ask.retry_for, Duration{limits::task_duration_max});
    if (fault.retry_after) {
        fault.retry_after =
            std::clamp(*fault.retry_after, Duration{0}, Duration{limits::task_duration_max});
    }
    end_attempt(call, ask.award, fault, turn);
}

void WorkerService::on(CallId call, const TaskDeclineAsk& ask, const Turn& turn) {
    using auction::FailureReason;
    const FailureReason kind = ask.is_final ? FailureReason::unable : FailureReason::unwanted;
    end_attempt(call, ask.award, {.reason = ask.reason, .kind = kind, .tag = ask.tag}, turn);
}

void WorkerService::on(CallId call, const TaskHandBackAsk& ask, const Turn& turn) {
    end_attempt(call, ask.award,
                {.reason = "the worker stopped", .kind = auction::FailureReason::stopped}, turn);
}

void WorkerService::end_attempt(CallId call, const Award& text, const auction::Fault& fault,
                                const Turn& turn) {
    const auto award = award_of(text);
    if (!award) return turn.out.answer(call, Failed{award.error()});
    if (fault.kind == auction::FailureReason::failed) count_run(*award, true, turn.now.boot_time);
    record_failure(*award, fault.reason, turn);
    if (fault.kind == auction::FailureReason::stopped) slots_.drain_worker_of(*award, turn.now);
    report(call, workers_.fail(*award, fault, slots_.release(*award), turn.now, turn.out), turn);
}

void WorkerService::on(CallId call, const TaskProgressAsk& ask, const Turn& turn) {
    const auto award = award_of(ask.award);
    if (!award) return turn.out.answer(call, Failed{award.error()});
    report(call, workers_.progress(*award, 0, ask.note), turn);
}

void WorkerService::count_run(const auction::Award& award, bool has_failed, BootTime now) {
    const auto started = slots_.end_timing(award);
    if (!started) return;
    activity_.advance(now);
    activity_.skill(*slots_.skill_of(award)).count(now - *started, has_failed);
}

void WorkerService::record_failure(const auction::Award& award, std::string_view reason,
                                   const Turn& turn) {
    const AttemptStep* attempt = causes_.is_on() ? slots_.attempt_of(award) : nullptr;
    if (attempt == nullptr) return;
    record_attempt_end(causes_, *attempt,
                       {StepKind::failure, award.task, *slots_.skill_of(award), reason}, turn);
}

AttemptStep WorkerService::record_result(const auction::Award& award, const Value& result,
                                         std::size_t bytes, const Turn& turn) {
    const AttemptStep* attempt = causes_.is_on() ? slots_.attempt_of(award) : nullptr;
    if (attempt == nullptr) return {};
    const std::string detail =
        bytes > described_result_bytes ? std::to_string(bytes) + " bytes" : value_in_brief(result);
    record_attempt_end(causes_, *attempt,
                       {StepKind::result, award.task, *slots_.skill_of(award), {}, detail}, turn);
    return *attempt;
}

void WorkerService::report(CallId call, auction::ReportVerdict verdict, const Turn& turn) {
    if (verdict == auction::ReportVerdict::too_large) {
        turn.out.answer(call,
                        task_failure(ErrorCode::invalid, "value_too_long",
                                     "the result is longer than " +
                                         std::to_string(limits::long_result_value_bytes) + " bytes",
                                     "store it elsewhere and return a reference to it"));
        return;
    }
    turn.out.answer(call, Ok{TaskReport{verdict == auction::ReportVerdict::taken}});
}

void WorkerService::on_call_ended(CallId call) {
    slots_.remove_server(call);
    slots_.end_loan(call);
    rejoining_.erase(call);
    std::erase_if(finishes_, [&](const Finish& each) { return each.call == call; });
}

void WorkerService::on_tick(const Turn& turn) {
    slots_.report_removed(turn);
    slots_.yield_reporting(turn);
    fail_without_payload(turn);
    tell_assignments(turn);
    send_bid_requests(workers_, slots_, turn);
    tell_settled(turn);
    tell_stopped(turn);
    read_for_reviews(turn);
    publish_stuck();
    if (!permitted_.empty()) follow_permits(turn);
}

std::optional<BootTime> WorkerService::next_deadline() const {
    std::optional<BootTime> next = earlier(assignments_.next_deadline(), slots_.next_deadline());
    if (!finishes_.empty()) next = earlier(next, finishes_.front().until);
    if (!reviews_.empty()) next = earlier(next, reviews_.front().looked + review_poll_period);
    return next;
}

bool WorkerService::is_busy() const {
    const auction::Gauges work = auctions_.gauges();
    return work.tasks_running > 0 || work.results_offered > 0;
}

std::optional<Duration> WorkerService::budget_under(const std::string& task, BootTime now) const {
    constexpr Duration reserve_max = std::chrono::seconds{1};
    const auto id = TaskId::from_hex(task);
    const auto deadline = id ? slots_.deadline_of(*id) : std::nullopt;
    if (STARLING_MUTANT(330, false, true) || !deadline) return std::nullopt;
    const Duration left = std::max(Duration{0}, *deadline - now);
    return left - std::min(left / 10, reserve_max);
}

void WorkerService::tell_settled(const Turn& turn) {
    for (const auction::Settled& settled : workers_.take_settled()) {
        const auction::Award award{settled.task, settled.epoch};
        const auto finish = std::find_if(finishes_.begin(), finishes_.end(),
                                         [&](const Finish& each) { return each.award == award; });
        if (finish == finishes_.end()) continue;
        if (!settled.accepted && finish->attempt.own.step != 0) {
            record_attempt_end(causes_, finish->attempt,
                               {StepKind::failure, settled.task, {}, "its result came too late"},
                               turn);
        }
        // A worker that is told that its result came too late may submit it again.
        if (finish->is_review && !settled.accepted) {
            turn.out.answer(finish->call, unsettled_suspension(settled.task));
        } else {
            turn.out.answer(finish->call, Ok{TaskReport{settled.accepted}});
        }
        finishes_.erase(finish);
    }
    while (!finishes_.empty() && turn.now.boot_time >= finishes_.front().until) {
        const Finish finish = finishes_.front();
        finishes_.erase(finishes_.begin());
        const TaskId& task = finish.award.task;
        turn.out.answer(finish.call,
                        finish.is_suspension ? unsettled_suspension(task) : unsettled_result(task));
    }
}

void WorkerService::tell_assignments(const Turn& turn) {
    for (const auction::Assignment& assignment : workers_.take_assignments()) {
        assignments_.add({assignment, turn.now.boot_time},
                         position_for(assignment.record, assignment.head),
                         assignment.record.announcer, turn.now.boot_time);
    }
    assignments_.tell(here_, turn,
                      [&](const Arrival& arrival, bool behind) { admit(arrival, behind, turn); });
}

void WorkerService::tell_assignment(const Arrival& arrival, bool behind, const Turn& turn) {
    const auction::Assignment& assignment = arrival.assignment;
    const auto server = slots_.server_of(assignment.worker);
    if (!server) return;
    const auction::Record& task = assignment.record;
    const Duration left =
        assignment.deadline_left > Duration{0} ? assignment.deadline_left : task.spec.deadline;
    const AttemptStep& attempt =
        slots_.occupy(assignment.worker, {task.id, assignment.epoch}, task.spec.skill,
                      left > Duration{0} ? std::optional(arrival.at + left) : std::nullopt,
                      step_of_attempt(assignment));
    record_attempt(
        causes_, assignment, attempt,
        behind ? here_.lacked(position_for(task, assignment.head)) : std::vector<crdt::Dot>(),
        turn);
    const auction::Retries retries =
        auction::preferred(rules_.policy().retries_of(task.spec.skill), slots_.retries_of(*server));
    if (retries != auction::Retries{}) workers_.set_retries({task.id, assignment.epoch}, retries);
    slots_.start_timing({task.id, assignment.epoch}, turn.now.boot_time);
    if (refuses_assignment(assignment, turn)) return;
    hint_blobs(blobs_, assignment);
    workers_.expect_progress({task.id, assignment.epoch},
                             rules_.policy().stuck_after(task.spec.skill), turn.now.boot_time);
    AssignmentNews told;
    told.assignment = plain_assignment(assignment);
    told.assignment.behind = behind;
    told.assignment.traceparent = traceparent_of(attempt.own);
    if (assignment.price) told.assignment.bid = auction::public_bid(*assignment.price);
    add_history(told.assignment, assignment, turn.now);
    // The custodians have stored the task, so this need not wait for the local disk.
    turn.out.stream(*server, Ok{std::move(told)}, Gate::open);
}

void WorkerService::add_history(Assignment& told, const auction::Assignment& awarded, Moment now) {
    const auction::Record& task = awarded.record;
    CallHistory history = history_of(awarded.log, awarded.epoch);
    if (task.spec.key.empty()) return add_log(told, awarded, history);
    history.take_second_rules();
    told.replay = history.replay(task.id, task.key_scope());
    told.replay->mesh = mesh_;
    add_log(told, awarded, history);
    begin_takeover(*told.replay, awarded, history, now.boot_time);
    const bool has_discarded = awarded.head != nullptr && awarded.head->ownership.fresh_starts > 0;
    if (history.has_releases() || has_discarded) {
        calls_.ask(CallsBeginAsk{told.award});  // the first request of a run repeats them
    } else if (workers_.standing_of({task.id, awarded.epoch}, now.boot_time).has_lease) {
        told.replay->sent_ms = wall_ms(now.wall);
    }
}

// The assignment has not reached its worker. Another node may be able to fetch the payload.
void WorkerService::fail_without_payload(const Turn& turn) {
    for (const auto& [call, item] : blobs_.answers.take_dropped()) {
        if (!slots_.is_serving(call)) continue;
        Decoder decoder;
        const auto news = answer_from<AssignmentNews>(decoder, item);
        if (!news || news->bid_request) continue;
        const auto award = award_of(news->assignment.award);
        if (!award) continue;
        const std::string reason = "the worker's node could not fetch the payload or a step";
        record_failure(*award, reason, turn);
        workers_.fail(*award, {reason, true, std::nullopt}, slots_.release(*award), turn.now,
                      turn.out);
    }
}

// I3. Its node did not check it, or had other rules.
bool WorkerService::refuses_assignment(const auction::Assignment& assignment, const Turn& turn) {
    const auction::Record& task = assignment.record;
    if (rules_.policy().contract_of(Governed::tasks, task.spec.skill) == nullptr) return false;
    const auto fault =
        rules_.fault_in(Governed::tasks, task.spec.skill, detail::unpacked(task.spec.payload));
    if (!fault) return false;
    count_run({task.id, assignment.epoch}, true, turn.now.boot_time);
    record_failure({task.id, assignment.epoch}, fault->message, turn);
    auction::Fault why{fault->message, false, std::nullopt};
    if (fault->name == "contract_missing") why.retry_after = contract_comes_within;
    workers_.fail({task.id, assignment.epoch}, why, slots_.release({task.id, assignment.epoch}),
                  turn.now, turn.out);
    return true;
}

std::optional<Error> WorkerService::fault_in_result(const auction::Award& award,
                                                    const Value& result) const {
    const std::string* skill = slots_.skill_of(award);
    return skill == nullptr ? std::nullopt : rules_.fault_in(Governed::results, *skill, result);
}

// I3. Another attempt may do better.
bool WorkerService::refuses_result(CallId call, const auction::Award& award, const Value& result,
                                   const Turn& turn) {
    auto fault = fault_in_result(award, result);
    if (!fault) return false;
    count_run(award, true, turn.now.boot_time);
    record_failure(award, fault->message, turn);
    workers_.fail(award, {fault->message, true, std::nullopt}, slots_.release(award), turn.now,
                  turn.out);
    fault->changed = Changed::yes;
    turn.out.answer(call, Failed{std::move(*fault)});
    return true;
}

void WorkerService::tell_stopped(const Turn& turn) {
    for (const auction::Stopped& stopped : workers_.take_stopped()) {
        const auto server = slots_.server_of(stopped.worker);
        if (!server || withdraws_unstarted(stopped, turn)) continue;
        const auto early = assignments_.take(
            [&](const Arrival& each) { return each.assignment.worker == stopped.worker; });
        for (const Arrival& each : early) tell_assignment(each, true, turn);
        const auction::Award award{stopped.task, stopped.epoch};
        if (stopped.reason == auction::StopReason::run_limit)
            count_run(award, true, turn.now.boot_time);
        slots_.end_timing(award);  // the report of a stopped run is not counted
        record_failure(award, stop_in_words(stopped.reason), turn);
        if (blobs_.answers.withdraw(*server, lane_of_award(award_text(award.task, award.epoch)))) {
            turn_back(award, "it was stopped before its payload arrived", turn);
        } else {
            tell_stop(*server, award, stop_of(stopped.reason), turn);
        }
    }
}

void WorkerService::tell_stop(CallId server, const auction::Award& award, TaskStop why,
                              const Turn& turn) {
    AssignmentNews told;
    told.assignment.award = award_text(award.task, award.epoch);
    told.stop = why;
    turn.out.stream(server, Ok{std::move(told)}, Gate::open);
}

STARLING_REGISTER_SERVICE(WorkerService)

}  // namespace starling::node
