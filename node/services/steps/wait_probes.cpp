#include "node/services/steps/wait_probes.hpp"

#include "base/characters.hpp"
#include "base/value_codec.hpp"
#include "node/kit/carried_causes.hpp"
#include "node/kit/voter_clock.hpp"
#include "node/services/tasks/log_values.hpp"

#include <algorithm>
#include <utility>

namespace starling::node {
namespace {

constexpr Duration probe_retried_after = std::chrono::seconds{1};
constexpr std::uint64_t overdue_per_retry = 16;
constexpr std::size_t feedback_bytes = 16 * 1024;

Probed probe_to_retry() {
    return {.left = probe_retried_after, .is_retry = true};
}

// A time that only an absent voter can confirm is tested again, less often the longer that takes.
Probed pending_until(std::uint64_t until_ms, std::uint64_t now_ms, std::uint64_t doubt_ms) {
    if (until_ms == 0) return {};
    const auto most = static_cast<std::uint64_t>(count_ms(limits::task_wait_max));
    const auto least = static_cast<std::uint64_t>(count_ms(probe_retried_after));
    const std::uint64_t left = until_ms - now_ms;
    const std::uint64_t next =
        left > doubt_ms ? left - doubt_ms : std::max(least, (doubt_ms - left) / overdue_per_retry);
    return {.left = std::chrono::milliseconds{std::min({next, left, most})}};
}

Probed ended_wait(const auction::Wait& wait, bool has_succeeded, const Value& details, Moment now) {
    Probed probed{has_succeeded ? Probed::State::succeeded : Probed::State::failed,
                  {.name = wait.name, .kind = wait.kind, .recorded_ms = wall_ms(now.wall)}};
    if (!details.is_null()) probed.entry.details = value_bytes(details);
    return probed;
}

// Its reason is cut between two characters, so that it needs no blob.
Value short_verdict(const Value& verdict) {
    const Value& given = verdict["reason"];
    const auto* text = given.as<std::string>();
    const std::string reason = text != nullptr   ? *text
                               : given.is_null() ? ""
                                                 : value_in_brief(given);
    const auto* accepts = verdict["accept"].as<bool>();
    return Value::Map{{"accept", accepts == nullptr ? Value() : Value(*accepts)},
                      {"reason", std::string(text_start(reason, feedback_bytes))}};
}

Probed taken_event(const auction::Wait& wait, const EventTopics::Found& found, Moment now) {
    const CloudEvent& event = found.event;
    const Value details =
        Value::Map{{"type", event.type},
                   {"subject", event.subject},
                   {"id", event.id},
                   {"attributes", event.attributes},
                   {"node", event.node},
                   {"agent", event.agent},
                   {"reason", event.reason},
                   {"trace", event.trace},
                   {"published_ms", static_cast<std::int64_t>(event.published_ms)},
                   {"traceparent", event.traceparent}};
    Probed probed = ended_wait(wait, true, details, now);
    probed.entry.value = value_bytes(event.data);
    probed.entry.event = found.identity;
    return probed;
}

}  // namespace

std::string question_prefix_of(const auction::Parent& task) {
    return "task-" + task.task.hex() + '-' + std::to_string(task.life) + '-';
}

WaitProbes::WaitProbes(const Cores& cores)
    : events(cores),
      duties_(cores.auctions.duties()),
      store_(cores.store),
      calls_(cores.calls),
      blobs_(cores.blobs),
      clock_(cores.clock) {}

void WaitProbes::probe(const auction::Wait& wait, const Then& then, const Turn& turn) {
    if (!wait.task.is_zero()) return probe_task(wait, false, then, turn);
    if (wait.kind == TaskStepKind::human) {
        calls_.ask(QuestionFindAsk{wait.subject},
                   [wait, then](const Result<HumanQuestion>& question, const Turn& later) {
                       then(of_question(wait, question, later.now), later);
                   });
        return;
    }
    if (wait.kind == TaskStepKind::event && wait.until_ms == 0) return probe_event(wait, 0, then);
    const auto on_time = [this, wait, then](const Result<std::uint64_t>& now_ms,
                                            const Turn& later) {
        if (!now_ms) return then(probe_to_retry(), later);
        if (wait.kind == TaskStepKind::event) return probe_event(wait, *now_ms, then);
        if (*now_ms >= wait.until_ms) return then(ended_wait(wait, true, {}, later.now), later);
        then(pending_until(wait.until_ms, *now_ms, clock_.doubt_ms()), later);
    };
    clock_.read(on_time, turn);
}

void WaitProbes::probe_event(const auction::Wait& wait, std::uint64_t now_ms, const Then& then) {
    const bool is_over = wait.until_ms != 0 && now_ms >= wait.until_ms;
    const bool has_all = store_.has_caught_up();
    const auto on_searched = [wait, now_ms, doubt_ms = clock_.doubt_ms(), then, is_over, has_all](
                                 const std::optional<EventTopics::Found>& found, const Turn& turn) {
        if (found) return then(taken_event(wait, *found, turn.now), turn);
        if (!is_over) return then(pending_until(wait.until_ms, now_ms, doubt_ms), turn);
        then(has_all ? ended_wait(wait, true, {}, turn.now) : probe_to_retry(), turn);
    };
    events.find(wait, is_over ? wait.until_ms : UINT64_MAX, on_searched);
}

// A voter hears of the end of each task that it has as unfinished, so it copies the others.
void WaitProbes::probe_task(const auction::Wait& wait, bool awaits_handlers, const Then& then,
                            const Turn& turn) {
    if (duties_.custodian().has_unfinished(wait.task)) return then({}, turn);
    calls_.ask(TaskPeekAsk{wait.task, awaits_handlers},
               [this, wait, then](const Result<TaskInfo>& task, const Turn& later) {
                   Probed probed = of_task(wait, task, later);
                   if (task && probed.state == Probed::State::pending && !probed.is_retry) {
                       duties_.copy_task(wait.task, later.now, later.out);
                       probed = probe_to_retry();
                   }
                   then(std::move(probed), later);
               });
}

Probed WaitProbes::of_task(const auction::Wait& wait, const Result<TaskInfo>& task,
                           const Turn& turn) {
    Value::Map details{{"id", wait.task.hex()}, {"state", "dead"}, {"worker", ""}};
    if (!task && task.error().name == "task_not_found") return {Probed::State::missing};
    if (!task && task.error().name != "result_gone") return probe_to_retry();
    if (!task) {
        details["why"] = task.error().message;
        if (wait.kind == TaskStepKind::dependency) details["state"] = "done";
        return ended_wait(wait, false, details, turn.now);
    }
    if (!auction::is_final(task->state)) return {};
    if (task->resumable && wait.kind == TaskStepKind::subtask) {
        return {.state = Probed::State::missing, .is_shelved = true};
    }
    details["state"] = std::string(name_of(task->state));
    details["why"] = task->why;
    details["worker"] = task->worker;
    Probed probed = ended_wait(wait, task->state == TaskState::done, details, turn.now);
    // A handler gets the outcomes of its calls in the order in which they happened.
    if (wait.kind == TaskStepKind::subtask && task->finished_ms != 0) {
        probed.entry.recorded_ms = task->finished_ms;
    }
    if (wait.kind == TaskStepKind::dependency) probed.entry.name = task->key;
    if (!task->result) return probed;
    auto result = stored_value(
        blobs_, wait.kind == TaskStepKind::check ? short_verdict(*task->result) : *task->result,
        limits::value_bytes, turn);
    if (!result) return probe_to_retry();
    probed.entry.value = std::move(*result);
    return probed;
}

Probed WaitProbes::of_question(const auction::Wait& wait, const Result<HumanQuestion>& question,
                               Moment now) {
    if (!question && question.error().name == "question_missing") return {Probed::State::missing};
    if (!question) return probe_to_retry();
    if (question->state == QuestionState::open) return {};
    const Value details = Value::Map{{"id", question->id},
                                     {"state", std::string(name_of(question->state))},
                                     {"by", question->by},
                                     {"reason", question->reason},
                                     {"ended_ms", static_cast<std::int64_t>(question->ended_ms)}};
    Probed probed = ended_wait(wait, question->state != QuestionState::withdrawn, details, now);
    probed.entry.value = value_bytes(question->answer);
    return probed;
}

}  // namespace starling::node
