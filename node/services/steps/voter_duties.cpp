#include "node/services/steps/voter_duties.hpp"

#include "auction/task/retry.hpp"
#include "base/characters.hpp"
#include "node/services/steps/wakeup_rules.hpp"
#include "node/services/tasks/log_values.hpp"

#include <algorithm>
#include <utility>

namespace starling::node {
namespace {

constexpr std::size_t voter_looks_max = 128;
constexpr Duration duty_retried_after = std::chrono::seconds{1};

}  // namespace

// A voter that is still copying tasks or catching up could miss what has already happened.
std::size_t VoterDuties::room() const {
    const bool is_ready = duties_.votes() && store_.has_caught_up();
    return is_ready ? voter_looks_max - std::min(looks_, voter_looks_max) : 0;
}

void VoterDuties::on_tick(const Turn& turn) {
    for (auction::Custody& task : duties_.take_due(room(), turn.now, turn.out)) {
        const auto look = std::make_shared<Look>(Look{std::move(task)});
        ++looks_;
        owned_.look_at(look->task.record.id, turn.now.boot_time);
        if (look->task.accepted) {
            withdraw_questions(look);
        } else {
            look_for_parent(look, turn);
        }
    }
    decided_.tell(here_, turn, [&](const LookPtr& look, bool /*behind*/) {  // I2
        look->wakeup.position = here_.here(turn);
        duties_.wake(look->task, std::move(look->wakeup), turn.now, turn.out);
        end(*look, std::nullopt, turn);
    });
}

std::optional<BootTime> VoterDuties::next_deadline() const {
    return earlier(duties_.next_due(room()), decided_.next_deadline());
}

void VoterDuties::end(const Look& look, std::optional<Duration> retry, const Turn& turn) {
    --looks_;
    if (retry) duties_.alarms().look_at(look.task.record.id, turn.now.boot_time + *retry);
}

// --------------------------------------------------------------------------------------- subtasks

void VoterDuties::look_for_parent(const LookPtr& look, const Turn& turn) {
    const auto parent = auction::owner_of(look->task.record.spec);
    const auto has_ended = parent ? duties_.custodian().subtasks().has_ended(*parent) : false;
    if (has_ended) return *has_ended ? cancel_orphan(look) : test_waits(look, turn);
    calls_.ask(TaskPeekAsk{parent->task},
               [this, look, parent](const Result<TaskInfo>& shown, const Turn& later) {
                   if (shown) duties_.copy_task(parent->task, later.now, later.out);
                   const bool is_gone = !shown && shown.error().code == ErrorCode::not_found;
                   if (is_gone) return cancel_orphan(look);  // I3
                   test_waits(look, later);
               });
}

void VoterDuties::cancel_orphan(const LookPtr& look) {
    const bool shelves =
        duties_.custodian().subtasks().may_resume(*auction::parent_of(look->task.record.spec));
    calls_.ask(TaskCancelAsk{look->task.record.id.hex(), "its parent task has ended", shelves},
               [this, look](const Result<TaskInfo>& cancelled, const Turn& turn) {
                   end(*look, cancelled ? std::nullopt : std::optional(duty_retried_after), turn);
               });
}

// ------------------------------------------------------------------------------------------ waits

void VoterDuties::test_waits(const LookPtr& look, const Turn& turn) {
    if (!look->task.is_suspended()) return end(*look, std::nullopt, turn);
    const std::vector<auction::Wait>& waits = look->task.head->waits;
    look->probed.resize(waits.size());
    look->awaited = waits.size();
    for (std::size_t i = 0; i < waits.size(); ++i) {
        const auto on_probed = [this, look, i](Probed probed, const Turn& later) {
            look->probed[i] = std::move(probed);
            if (--look->awaited == 0) decide(look, later);
        };
        if (waits[i].has_failed) {
            on_probed({}, turn);
        } else if (waits[i].kind == TaskStepKind::owned) {
            owned_.probe(waits[i], on_probed, turn);
        } else if (waits[i].kind == TaskStepKind::dependency) {
            probes_.probe_task(waits[i], look->task.record.spec.when != TaskWhen::done, on_probed,
                               turn);
        } else {
            probes_.probe(waits[i], on_probed, turn);
        }
    }
}

std::optional<auction::Wakeup> VoterDuties::end_of_deadlock(const auction::Custody& task,
                                                            BootTime now) const {
    const std::vector<auction::Wait>& waits = task.head->waits;
    const std::string& key = task.record.spec.key;
    const auto order = std::ranges::find(waits, auction::Owned::order, &auction::Wait::owned);
    const auto dependency =
        std::ranges::find(waits, TaskStepKind::dependency, &auction::Wait::kind);
    std::vector<TaskId> cycle;
    std::string rest = ", and has to end before it";
    if (order != waits.end() && auction::may_close_cycle(key, task.highest)) {
        cycle = queues_.deadlock_of(task.record.id, order->subject, order->since_ms, now);
        rest = ", and runs first under the key '" + printable(order->subject) + "'";
    } else if (dependency != waits.end() && auction::parent_in(key)) {
        constexpr std::uint64_t earliest_ms = 1;  // any other victim goes first
        cycle = queues_.deadlock_of(task.record.id, "", earliest_ms, now);
    }
    if (cycle.size() < 2) return std::nullopt;
    const std::string why = auction::reason_for(
        TaskCause::deadlock, "task " + cycle[1].hex() + " waits for this task in a cycle of " +
                                 std::to_string(cycle.size()) + rest);
    return auction::Wakeup{
        .seen = task.head,
        .ending = auction::Outcome{auction::Ending::dead, {}, auction::cut_text(why), {}, {}}};
}

void VoterDuties::decide(const LookPtr& look, const Turn& turn) {
    const auction::Custody& task = look->task;
    // An alarm goes off only once, and this node's clock may have been ahead.
    std::optional<Duration> retry;
    for (const Probed& probed : look->probed) {
        if (probed.left) retry = std::min(retry.value_or(*probed.left), *probed.left);
    }
    auto wakeup = wakeup_for(task, std::move(look->probed));
    // Its coordinator dead-letters a task whose deadline has passed.
    if (!wakeup && task.deadline && *task.deadline <= turn.now.boot_time) {
        wakeup = auction::Wakeup{task.head, {}, task.head->waits};
    }
    if (!wakeup) wakeup = end_of_deadlock(task, turn.now.boot_time);
    if (!wakeup) return end(*look, retry, turn);
    look->wakeup = std::move(*wakeup);
    const NodeId& writer =
        task.attempts.empty() ? task.record.announcer : task.attempts.back().node;
    decided_.add(look, position_for(task.record, task.head), writer, turn.now.boot_time);
}

// -------------------------------------------------------------------------------------- questions

void VoterDuties::withdraw_questions(const LookPtr& look) {
    const auction::Record& task = look->task.record;
    const QuestionQuery query{.prefix = question_prefix_of({task.id, task.home.life})};
    calls_.ask(QuestionListAsk{query},
               [this, look](const Result<QuestionPage>& page, const Turn& turn) {
                   if (page && page->questions.empty()) return end(*look, std::nullopt, turn);
                   for (const HumanQuestion& question : page.value_or(QuestionPage{}).questions) {
                       calls_.ask(QuestionWithdrawAsk{question.id, {}, "its task has ended"});
                   }
                   end(*look, duty_retried_after, turn);
               });
}

}  // namespace starling::node
