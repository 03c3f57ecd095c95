// Runs that end in a suspension: on the handler's waits, or on the acceptance check of its result.
// And the terms under which a run takes over its task, and the events about handlers that are stuck
// or have diverged.
#include "base/hash.hpp"
#include "base/value_codec.hpp"
#include "node/calls/state.hpp"
#include "node/kit/public_values.hpp"
#include "node/kit/reserved.hpp"
#include "node/services/tasks/declarations.hpp"
#include "node/services/tasks/divergence.hpp"
#include "node/services/tasks/log_values.hpp"
#include "node/services/tasks/task_values.hpp"
#include "node/services/tasks/worker_service.hpp"

#include <algorithm>
#include <utility>

namespace starling::node {
namespace {

constexpr Duration suspension_settles_within = std::chrono::seconds{30};
constexpr Duration review_retried_after = std::chrono::seconds{1};

WriteAsk event_about_run(std::string_view prefix, const std::string& skill, const TaskId& task,
                         const Value& data) {
    std::string type = auction::cut_text(std::string(prefix) + skill);
    std::ranges::replace(type, '*', '_');
    return {{WriteStep::publish({type, data, task.hex()})}, {.agent = std::string(mesh_agent)}};
}

// A condition that every agent but this one meets.
std::string any_agent_but(std::string_view agent) {
    std::string condition = R"(.agent != ")";
    for (const char each : agent) {
        const auto byte = static_cast<unsigned char>(each);
        if (byte < 0x20U) {
            condition.append("\\u00").append(to_hex({&byte, 1}));
            continue;
        }
        if (each == '"' || each == '\\') condition += '\\';
        condition += each;
    }
    return condition + '"';
}

}  // namespace

const auction::Profile* WorkerService::profile_of(const auction::Award& award) const {
    const auto server = slots_.server_of(award);
    const std::string* skill = slots_.skill_of(award);
    if (!server || skill == nullptr) return nullptr;
    const auto* worker = workers_.roster().find(*skill, auction::AgentId{server->value});
    return worker == nullptr ? nullptr : &worker->profile;
}

void WorkerService::begin_takeover(TaskReplay& replay, const auction::Assignment& awarded,
                                   const CallHistory& history, BootTime now) {
    const auction::Award award{awarded.record.id, awarded.epoch};
    const auction::Profile* profile = profile_of(award);
    auction::Takeover* takeover = workers_.takeover_of(award);
    if (profile == nullptr || takeover == nullptr) return;
    const auction::Acceptances& acceptances = auctions_.acceptances_of(awarded.record.spec.skill);
    takeover->accepted = acceptances.number;
    if (!profile->owns_tasks) return;
    *takeover = take_over(replay, awarded, history, {acceptances, profile->code, profile->changed});
    takeover->has_repeatable_skill = profile->has_repeatable_skills;
    // The owner gets an acceptance only while the task is stopped, so it cannot wait for a record.
    if (takeover->owner.build == takeover->worker.build && !takeover->unwritten.empty())
        workers_.write_log(award, {.position = {}, .binds = true, .is_repeatable = true}, now);
}

void WorkerService::suspend(CallId call, const auction::Award& award,
                            std::vector<auction::Wait> waits, const Turn& turn, bool stops) {
    const bool is_review = waits.front().kind == TaskStepKind::check;
    const auto server = slots_.server_of(award);
    auction::LogChange change{.position = here_.here(turn), .waits = std::move(waits)};
    const auction::Profile* profile = stops ? profile_of(award) : nullptr;
    if (profile != nullptr) {
        change.stopped_by = profile->build;
        change.stopping_agent = profile->code.agent;
    }
    // A task that was open to several builds must not stay so while it sleeps.
    const auction::Takeover* takeover = workers_.takeover_of(award);
    const auto binds = [](const auction::Wait& wait) { return binds_task(wait.name, wait.kind); };
    change.is_repeatable = std::ranges::all_of(change.waits, [](const auction::Wait& wait) {
        return is_repeatable_wait(wait.name, wait.kind, wait.owned);
    });
    change.binds = takeover != nullptr &&
                   (takeover->is_requeued || takeover->owner.build.empty() ||
                    (takeover->is_repeatable && !change.is_repeatable)) &&
                   takeover->is_exact() && !is_review && std::ranges::any_of(change.waits, binds);
    const auto verdict =
        workers_.suspend(award, std::move(change), slots_.release(award), turn.now, turn.out);
    if (verdict != auction::ReportVerdict::taken) return report(call, verdict, turn);
    await_settlement(
        {call, award, turn.now.boot_time + suspension_settles_within, {}, true, is_review});
    // Another process of the worker may have made the call.
    if (server && !is_review) tell_stop(*server, award, TaskStop::lost, turn);
}

void WorkerService::refuse_run(CallId call, const auction::Award& award, Error error,
                               const Turn& turn) {
    auction::Fault fault{error.message, error.name != "needs_key"};
    if (may_pass(error)) fault.retry_after = review_retried_after;
    count_run(award, true, turn.now.boot_time);
    record_failure(award, error.message, turn);
    workers_.fail(award, fault, slots_.release(award), turn.now, turn.out);
    error.changed = Changed::yes;
    turn.out.answer(call, Failed{std::move(error)});
}

// ------------------------------------------------------------------------------ acceptance checks

bool WorkerService::begins_review(CallId call, const auction::Award& award, const Value& result,
                                  const Turn& turn) {
    if (!workers_.has_check(award)) return false;
    const auto run = workers_.follow_run(award);
    if (!run || slots_.attempt_of(award) == nullptr) {
        end_attempt_late(call, award, turn);
        return true;
    }
    Review review{call,
                  award,
                  result,
                  BlobRef::from_encoded(*run->checked_payload),
                  turn.now.boot_time,
                  turn.now.boot_time};
    if (!review.payload) {
        offer_review(review, detail::unpacked(*run->checked_payload), turn);
        return true;
    }
    blobs_.store.begin_use(*review.payload);
    reviews_.push_back(std::move(review));
    return true;
}

// The check gets the payload inside its own, so a large one has to be read first.
void WorkerService::read_for_reviews(const Turn& turn) {
    const BootTime now = turn.now.boot_time;
    std::erase_if(reviews_, [&](Review& review) {
        const BlobRef& blob = *review.payload;
        review.looked = now;
        const bool is_here = blobs_.downloads.await(blob, now) || blobs_.store.is_writing(blob);
        const auto payload = is_here ? blobs_.store.read(blob, turn.out) : nullptr;
        if (payload != nullptr) {
            offer_review(review, detail::unpacked(*payload), turn);
        } else if (!is_here && blobs_.downloads.is_unavailable(blob, review.since, now)) {
            refuse_run(review.call, review.award,
                       {ErrorCode::failed,
                        "value_unavailable",
                        "the node could not fetch the payload for the acceptance check",
                        {},
                        {}},
                       turn);
        } else {
            return false;
        }
        blobs_.store.end_use(blob);
        return true;
    });
}

void WorkerService::offer_review(const Review& review, Value payload, const Turn& turn) {
    const auto run = workers_.follow_run(review.award);
    const AttemptStep* attempt = slots_.attempt_of(review.award);
    if (!run || attempt == nullptr) return end_attempt_late(review.call, review.award, turn);
    const auction::TaskSpec& spec = run->record->spec;
    const Value work = Value::Map{
        {"data", std::move(payload)}, {"result", review.result}, {"worker", attempt->agent}};
    const auto stored = stored_value(blobs_, work, limits::value_bytes, turn);
    const auto result =
        stored ? stored_value(blobs_, review.result, limits::saved_in_head, turn) : stored;
    if (!result) return refuse_check(review.call, review.award, result.error(), turn);
    const std::string suffix = Hasher("starling/v1/check").add(encoded(run->epoch)).finish().hex();
    const TaskOffer check{
        .skill = spec.check,
        .payload = detail::unpacked(*stored),
        .key = auction::subtask_key({review.award.task, run->epoch.life()}, suffix.substr(0, 12)),
        .priority = spec.priority,
        .agent = spec.agent,
        .trace = spec.trace,
        .within = review.award.task.hex(),
        .require = any_agent_but(attempt->agent)};
    const Bytes output = hooks_.output_of(review.award.task);
    const auction::Outcome outcome{.ending = auction::Ending::done,
                                   .result = with_position(*result, here_.here(turn), output),
                                   .reason = {},
                                   .executor = auctions_.members().self(),
                                   .origin = run->epoch,
                                   .worker = attempt->agent};
    const auction::Wait wait{.name = "check",
                             .kind = TaskStepKind::check,
                             .task = auction::keyed_id(check.key),
                             .outcome = encoded(outcome)};
    calls_.ask(TaskOfferAsk{check}, [this, call = review.call, award = review.award, wait](
                                        const Result<TaskInfo>& offered, const Turn& later) {
        if (!offered) return refuse_check(call, award, offered.error(), later);
        suspend(call, award, {wait}, later);
    });
}

void WorkerService::refuse_check(CallId call, const auction::Award& award, Error error,
                                 const Turn& turn) {
    error.message = "the acceptance check cannot be offered: " + error.message;
    refuse_run(call, award, std::move(error), turn);
}

// It frees the slot of a run that no longer counts.
void WorkerService::end_attempt_late(CallId call, const auction::Award& award, const Turn& turn) {
    workers_.fail(award, {.reason = "the award was lost", .kind = auction::FailureReason::stopped},
                  slots_.release(award), turn.now, turn.out);
    turn.out.answer(call, Ok{TaskReport{false}});
}

// ------------------------------------------------------------------------------------------ events

void WorkerService::publish_stuck() {
    for (const auction::StuckRun& run : workers_.take_stuck()) {
        const Value data = Value::Map{{"task", run.award.task.hex()},
                                      {"key", run.key},
                                      {"skill", run.skill},
                                      {"worker", run.worker},
                                      {"stuck_after_ms", count_ms(run.after)}};
        calls_.ask(event_about_run(stuck_types, run.skill, run.award.task, data));
    }
}

void WorkerService::publish_diverged(const auction::Award& award, const Divergence& divergence) {
    const auto run = workers_.follow_run(award);
    const AttemptStep* attempt = slots_.attempt_of(award);
    if (!run || attempt == nullptr) return;
    calls_.ask(event_about_run(diverged_types, run->record->spec.skill, award.task,
                               diverged_event_data(*run->record, attempt->agent, divergence)));
}

}  // namespace starling::node
