// One task with its steps for programs, and without them for other services.
#include "auction/steps/fresh_starts.hpp"
#include "base/characters.hpp"
#include "node/services/tasks/log_values.hpp"
#include "node/services/tasks/task_service.hpp"
#include "node/services/tasks/task_values.hpp"

#include <utility>

namespace starling::node {
namespace {

// A call takes at most three segments: for its opening, its result and a choice.
constexpr auto segments_shown = static_cast<std::uint32_t>(3 * limits::steps_shown);

Failed step_not_found(const TaskId& task, const std::string& name) {
    return task_failure(ErrorCode::not_found, "step_not_found",
                        "task " + task.hex() + " has recorded no step named '" +
                            printable(auction::cut_text(name)) + "'",
                        "list its steps with starling task show");
}

// The handler would resume from its saved value, and never reach such a call again.
bool precedes_last_save(std::span<const auction::LogEntry> entries, const std::string& name) {
    Decoder decoder;
    for (; !entries.empty(); entries = entries.first(entries.size() - 1)) {
        if (!entries.back().is_choices()) continue;
        const auto logged = decoded<auction::LoggedChoices>(decoder, entries.back().details);
        if (logged && logged->has_saved) break;
    }
    return CallHistory(entries, 0).find(name) != nullptr;
}

void show_fresh_starts(TaskInfo& info, const auction::Attempts& attempts,
                       const auction::LogEntries& log) {
    for (const auction::LogEntry& entry : log) {
        const auto start = auction::fresh_start_in(entry);
        for (std::size_t at = 0; start && at < std::min(attempts.size(), info.attempts.size());
             ++at) {
            if (attempts[at].epoch.round == start->round) info.attempts[at].afresh = true;
        }
    }
}

}  // namespace

void TaskService::read_details(Details details, const Turn& turn) {
    const auction::LogTip tip = details.shown.view->log;
    if (tip.segments == 0) return tell_details(details, {}, turn);
    const bool needs_all = !details.step.empty() || details.wanted == Wanted::replay;
    const std::uint64_t read =
        tasks_.read_last_steps(details.shown.task, tip, needs_all ? tip.segments : segments_shown);
    details_.emplace(read, std::move(details));
}

void TaskService::on(CallId call, const TaskReplayAsk& ask, const Turn& turn) {
    show(call, ask.task, Wanted::replay, turn);
}

void TaskService::read_replay(auction::Shown shown, const Turn& turn) {
    const auto refuse = [&](const Failed& failure) { turn.out.answer(shown.call, failure); };
    if (!shown.view) return refuse(task_not_shown(shown.task.hex(), may_exist(shown), gossip_));
    if (shown.view->state == TaskState::done || shown.view->state == TaskState::cancelled) {
        return refuse(
            task_failure(ErrorCode::not_found, "task_not_found",
                         "task " + shown.task.hex() + " has ended, and will not run again",
                         "see its outcome with starling task show"));
    }
    if (!shown.record || (shown.partial && !shown.by_majority)) {
        return refuse(task_failure(ErrorCode::no_quorum, "no_quorum",
                                   "too few replicas of task " + shown.task.hex() + " responded",
                                   "check starling members, and retry later"));
    }
    if (shown.head != nullptr && shown.head->epoch.life() < shown.record->first_life)
        shown.head.reset();
    shown.view->log = shown.head == nullptr ? auction::LogTip() : shown.head->tip();
    read_details({std::move(shown), Wanted::replay}, turn);
}

void TaskService::tell_details(const Details& details, const auction::LogEntries& whole,
                               const Turn& turn) {
    const auto& [shown, wanted, name] = details;
    const auction::LogEntries entries = auction::current_entries(whole);
    const bool is_unread = entries.empty() && shown.view->log.segments > 0;
    if (wanted == Wanted::task || wanted == Wanted::dead_letter) {
        TaskInfo info = shown_info(shown);
        show_log(info, entries, shown.view->log.binding, latest_bids(*shown.view));
        show_fresh_starts(info, shown.view->attempts, whole);
        ordered_.describe(info, turn);
        info.partial = info.partial || is_unread;
        return turn.out.answer(shown.call, Ok{std::move(info)});
    }
    if (is_unread) {
        return turn.out.answer(
            shown.call, task_failure(ErrorCode::no_quorum, "no_quorum",
                                     "no voter has sent the steps of task " + shown.task.hex(),
                                     "check starling members, and retry later"));
    }
    if (wanted == Wanted::replay) {
        Assignment next =
            next_assignment(shown, entries, auctions_.acceptances_of(shown.record->spec.skill));
        if (next.replay) next.replay->mesh = mesh_;
        return turn.out.answer(shown.call, Ok{std::move(next)});
    }
    if (wanted == Wanted::step) {
        if (auto step = step_named(entries, name))
            return turn.out.answer(shown.call, Ok{std::move(*step)});
    } else if (precedes_last_save(entries, name)) {
        return turn.out.answer(
            shown.call,
            task_failure(ErrorCode::invalid, "invalid",
                         "cannot requeue from '" + printable(name) +
                             "': the task has saved a value since, and would resume from that",
                         "name a step after the last save, or offer the task again to start over"));
    } else if (CallHistory(entries, 0).find(name) != nullptr) {
        auction::DeadLetter letter{*shown.record, shown.view->epoch, shown.view->attempts,
                                   shown.view->text};
        letter.record.restart = {name, letter.epoch.next_life()};
        return requeue(shown.call, letter, turn);
    }
    turn.out.answer(shown.call, step_not_found(shown.task, name));
}

void TaskService::tell_read_details(const Turn& turn) {
    std::erase_if(details_, [&](const auto& each) {
        const auto entries = tasks_.take_steps_read(each.first);
        if (entries) tell_details(each.second, *entries, turn);
        return entries.has_value();
    });
    peeked_.tell(here_, turn, [&](const std::pair<CallId, TaskInfo>& peeked, bool /*behind*/) {
        turn.out.answer(peeked.first, Ok{peeked.second});
    });
}

// That a task is done is final, so a custodian that has the result need not ask the others.
void TaskService::on(CallId call, const TaskPeekAsk& ask, const Turn& turn) {
    const auction::Custody* kept = auctions_.custodian().find(ask.task);
    if (kept == nullptr || !kept->accepted || kept->contents ||
        kept->held->outcome.result.empty()) {
        ask_custodians(call, ask.task, ask.awaits_handlers ? Wanted::handlers : Wanted::peek, turn);
        return;
    }
    auction::TaskView view = view_of(kept->record, kept->highest, {});
    show_outcome(view, kept->held->outcome);
    view.finished_ms = kept->finished_ms;
    tell_peeked({call, ask.task, std::move(view)}, turn);
}

void TaskService::on(CallId call, const OutputPlaceAsk& ask, const Turn& turn) {
    show(call, ask.task, Wanted::output, turn);
}

void TaskService::tell_output_place(const auction::Shown& shown, const Turn& turn) {
    if (!shown.view) return turn.out.answer(shown.call, Ok{OutputPlace{}});
    const auction::TaskView& view = *shown.view;
    if (view.result.empty()) {
        const auto missing = missing_result(info_of(view), view.text);
        if (missing) return turn.out.answer(shown.call, *missing);
    }
    const bool names_worker = !view.worker.empty() || view.attempts.empty();
    turn.out.answer(
        shown.call,
        Ok{OutputPlace{view.id, view.state, view.text, view.winner, view.log.segments,
                       view.log.hash, copy_of(placed_in(view.result).output), shown.partial,
                       shown.by_majority, view.epoch.life(), view.log.round, view.skill,
                       names_worker ? view.worker : view.attempts.back().worker.agent}});
}

void TaskService::tell_peeked(const auction::Shown& shown, const Turn& turn) {
    if (!shown.view && shown.by_majority) {
        return turn.out.answer(shown.call, no_such_task(shown.task.hex()));
    }
    if (!shown.view) {
        return turn.out.answer(shown.call, task_failure(ErrorCode::no_quorum, "no_quorum",
                                                        "some replicas of task " +
                                                            shown.task.hex() + " did not respond",
                                                        "check starling members, and retry later"));
    }
    TaskInfo info = shown_info({shown.call, shown.task, shown.view});
    if (const auto missing = missing_result(info, shown.view->text)) {
        return turn.out.answer(shown.call, *missing);
    }
    peeked_.add({shown.call, std::move(info)}, copy_of(placed_in(shown.view->result).position),
                shown.view->winner, turn.now.boot_time);
}

}  // namespace starling::node
