#include "auction/announcer/replies.hpp"

#include <utility>

namespace starling::auction {
namespace {

std::string_view loss_in_words(AttemptEnd end) {
    if (end == AttemptEnd::crashed) return "its node crashed";
    if (end == AttemptEnd::lease_lost) return "its node fell silent";
    if (end == AttemptEnd::run_limit) return "the attempt timed out";
    return end == AttemptEnd::stopped ? "the worker stopped" : "the worker or its node left";
}

}  // namespace

void Replies::answer_offers(Work& work, AckVerdict verdict) {
    for (const CallId call : std::exchange(work.offers, {})) {
        acknowledged.push_back({call, work.record.id, verdict, work.has_seen_outcome});
    }
}

// Callers do not wait for a majority for ever; the task does.
void Replies::expire_calls(Work& work) {
    for (const CallId call : std::exchange(work.offers, {})) {
        acknowledged.push_back({call, work.record.id, AckVerdict::unknown});
    }
    for (const CallId call : std::exchange(work.cancels, {})) {
        cancelled.push_back({call, work.record.id, CancelVerdict::no_quorum, {}});
    }
}

void Replies::answer_calls(const Work& work, const Outcome& outcome) {
    const TaskId task = work.record.id;
    for (const CallId call : work.offers) {
        acknowledged.push_back({call, task, AckVerdict::recorded, true});
    }
    const auto& custodians = work.record.custodians;
    for (const CallId call : work.waits) finished.push_back({call, task, outcome, custodians});
    const bool is_cancelled = state_of(outcome) == TaskState::cancelled;
    for (const CallId call : work.cancels) {
        const auto verdict = is_cancelled ? CancelVerdict::cancelled : CancelVerdict::too_late;
        const TaskSpec& spec = work.record.spec;
        cancelled.push_back({call, task, verdict, outcome, custodians, spec.skill,
                             spec.local_key.value_or(spec.key)});
    }
}

void Replies::report_lost(const Work& work, const Attempt& attempt) {
    std::string reason = attempt.reason;
    if (reason == name_of(attempt.end)) reason = loss_in_words(attempt.end);
    setbacks.push_back({SetbackKind::attempt_lost, work.record.id, attempt.epoch, attempt.node,
                        work.record.spec.skill, work.record.spec.trace, std::move(reason)});
}

void Replies::report_end(const Work& work, const Outcome& outcome, const NodeId& self) {
    if (outcome.ending == Ending::done) return;
    SetbackKind kind = outcome.dropped ? SetbackKind::dropped : SetbackKind::dead_lettered;
    if (state_of(outcome) == TaskState::cancelled) {
        kind = work.intent == Intent::bury ? SetbackKind::given_up : SetbackKind::cancelled;
    }
    setbacks.push_back({kind, work.record.id, outcome.origin, self, work.record.spec.skill,
                        work.record.spec.trace, outcome.reason});
}

}  // namespace starling::auction
