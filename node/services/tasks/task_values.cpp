#include "node/services/tasks/task_values.hpp"

#include "auction/view.hpp"
#include "base/limits.hpp"
#include "base/nearest.hpp"
#include "base/value_codec.hpp"
#include "node/kit/position.hpp"
#include "node/kit/public_values.hpp"

#include <algorithm>
#include <utility>

namespace starling::node {
namespace {

std::string epoch_text(const auction::Epoch& epoch) {
    return detail::text_of({epoch.round, epoch.granter, epoch.boot, epoch.term});
}

TaskAttempt shown_attempt(const auction::Attempt& attempt) {
    TaskAttempt shown;
    shown.epoch = epoch_text(attempt.epoch);
    shown.node = attempt.node.hex();
    shown.outcome = attempt.refused ? "refused_stale" : std::string(name_of(attempt.end));
    shown.reason = attempt.reason;
    shown.executed = attempt.executed;
    shown.awarded_ms = attempt.started_ms;
    if (attempt.ended_ms > attempt.started_ms) {
        shown.took = std::chrono::milliseconds(attempt.ended_ms - attempt.started_ms);
    }
    return shown;
}

std::string why_of(const auction::TaskView& view) {
    if (!view.text.empty()) return view.text;
    if (view.reason == auction::WaitReason::none) return {};
    return std::string(name_of(view.reason));
}

// The reason why a task waits, as a sentence.
std::string reason_text(const auction::TaskView& view, const std::vector<std::string>& served) {
    const std::string skill = "\"" + view.skill + "\"";
    switch (view.reason) {
        case auction::WaitReason::none:
            return "it runs at node " + view.winner.hex().substr(0, 8);
        case auction::WaitReason::no_agent: {
            const auto near = nearest(view.skill, served);
            return "no node has a worker for " + skill +
                   (near ? "; did you mean " + *near + "?" : "");
        }
        case auction::WaitReason::no_worker:
        case auction::WaitReason::all_declined:
            return "no free worker for " + skill + ": all of them are busy";
        case auction::WaitReason::backoff:
            return "it is tried again later" +
                   (view.attempts.empty() ? "" : ", after: " + view.attempts.back().reason);
        case auction::WaitReason::recording:
        case auction::WaitReason::no_majority:
            return "too few of its custodians can be reached";
        case auction::WaitReason::settling:
            return "its custodians are being asked";
    }
    return std::string(name_of(view.reason));
}

}  // namespace

Failed task_failure(ErrorCode code, std::string name, std::string message, std::string hint,
                    Changed changed) {
    return {Error{code, std::move(name), std::move(message), std::move(hint), changed}};
}

Failed no_such_task(const TaskId& task, bool partial) {
    return task_failure(ErrorCode::not_found, "task_not_found",
                        "no custodian that answered knows task " + task.hex(),
                        partial ? "some custodians did not answer: try again when they are back"
                                : "see starling task ls; finished tasks are kept for 24 h");
}

Failed not_given_up(const TaskId& task, TaskState state) {
    return task_failure(
        ErrorCode::not_found, "task_not_found",
        "task " + task.hex() + " was not given up: it is " + std::string(name_of(state)),
        "starling task show " + task.hex());
}

Failed too_many_calls() {
    return task_failure(ErrorCode::overloaded, "overloaded",
                        "too many questions wait for custodians", "wait, then ask again");
}

Failed key_differs(const std::string& key, const TaskId& task) {
    return task_failure(
        ErrorCode::conflict, "key_differs",
        "the key \"" + key + "\" was offered for another payload or skill: task " + task.hex(),
        "one key is one piece of work: use another key for this one");
}

Failed not_ended(const auction::TaskView& view, const std::vector<std::string>& served) {
    return task_failure(ErrorCode::unknown, "timed_out",
                        "task " + view.id.hex() + " has not ended: " + reason_text(view, served),
                        "it goes on; starling task show " + view.id.hex() + " tells how it stands",
                        Changed::yes);
}

Award award_text(const TaskId& task, const auction::Epoch& epoch) {
    return {task.hex(), epoch_text(epoch)};
}

Result<auction::Award> award_of(const Award& award) {
    const auto task = detail::task_of(award.task);
    if (!task) return tl::unexpected<Error>(task.error());
    const auto epoch = detail::epoch_of(award.epoch);
    if (!epoch) return tl::unexpected<Error>(epoch.error());
    return auction::Award{*task, {epoch->round, epoch->granter, epoch->boot, epoch->term}};
}

TaskInfo info_of(const auction::TaskView& view) {
    TaskInfo info;
    info.id = view.id.hex();
    info.skill = view.skill;
    info.key = view.key;
    info.state = view.state;
    info.why = why_of(view);
    info.announcer = detail::text_or_nothing(view.announcer);
    for (const NodeId& custodian : view.custodians) info.custodians.push_back(custodian.hex());
    info.generation = view.generation;
    info.epoch = epoch_text(view.epoch);
    info.winner = detail::text_or_nothing(view.winner);
    for (const auto& attempt : view.attempts) info.attempts.push_back(shown_attempt(attempt));
    info.executions = view.executions;
    info.stale_refused = view.refused;
    info.offered_ms = view.offered_ms;
    info.agent = view.agent;
    info.trace = view.trace;
    info.deadline_left = view.deadline_left;
    return info;
}

TaskInfo info_of(const TaskId& task, TaskState state) {
    TaskInfo info;
    info.id = task.hex();
    info.state = state;
    info.epoch = epoch_text({});
    return info;
}

TaskInfo finished_info(const TaskId& task, const auction::Outcome& outcome) {
    TaskInfo info = info_of(task, auction::state_of(outcome.ending));
    info.why = outcome.reason;
    info.epoch = epoch_text(outcome.origin);
    info.winner = detail::text_or_nothing(outcome.executor);
    if (!outcome.result.empty()) info.result = result_in(outcome.result);
    return info;
}

Value result_in(const Bytes& result) {
    return detail::unpacked(copy_of(placed_in(result).value));
}

auction::TaskSpec spec_of(const TaskOffer& ask) {
    auction::TaskSpec spec;
    spec.skill = ask.skill;
    spec.payload = value_bytes(ask.payload);
    spec.estimate = ask.estimate;
    spec.deadline = ask.deadline;
    if (ask.run_limit > Duration{0}) spec.run_limit = ask.run_limit;
    spec.priority = ask.priority;
    if (ask.attempts > 0) {
        spec.attempts_max = static_cast<std::uint8_t>(std::min<std::uint32_t>(ask.attempts, 255));
    }
    spec.key = ask.key;
    spec.agent = auction::cut_text(ask.agent);
    spec.trace = auction::cut_text(ask.trace);
    spec.backoff_min = ask.backoff_min;
    spec.backoff_max = ask.backoff_max;
    spec.within = auction::cut_text(ask.within);
    return spec;
}

TaskOffer offer_of(const auction::TaskSpec& spec) {
    TaskOffer offer;
    offer.skill = spec.skill;
    if (!spec.payload.empty()) offer.payload = detail::unpacked(spec.payload);
    offer.key = spec.key;
    offer.estimate = spec.estimate;
    offer.priority = spec.priority;
    offer.deadline = spec.deadline;
    if (spec.run_limit < limits::task_duration_max) offer.run_limit = spec.run_limit;
    offer.attempts = spec.attempts_max;
    offer.agent = spec.agent;
    offer.trace = spec.trace;
    offer.backoff_min = spec.backoff_min;
    offer.backoff_max = spec.backoff_max;
    offer.within = spec.within;
    return offer;
}

}  // namespace starling::node
