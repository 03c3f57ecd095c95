// One task with its steps for programs, and without them for other services.
#include "node/services/tasks/log_values.hpp"
#include "node/services/tasks/task_service.hpp"
#include "node/services/tasks/task_values.hpp"

#include <utility>

namespace starling::node {

void TaskService::tell_details(const auction::Shown& shown, const Turn& turn) {
    const auction::LogTip& tip = shown.view->log;
    if (tip.steps == 0) return turn.out.answer(shown.call, Ok{shown_info(shown)});
    details_[auctions_.read_last_steps(shown.task, tip)] = {shown.call, shown_info(shown)};
}

void TaskService::tell_read_details(const Turn& turn) {
    for (const auction::StepsRead& read : auctions_.take_steps_read()) {
        auto [call, info] = std::move(details_.extract(read.read).mapped());
        info.steps = shown_steps(read.entries);
        info.partial = info.partial || read.entries.empty();
        turn.out.answer(call, Ok{std::move(info)});
    }
    peeked_.tell(here_, turn, [&](const std::pair<CallId, TaskInfo>& peeked, bool /*behind*/) {
        turn.out.answer(peeked.first, Ok{peeked.second});
    });
}

// That a task is done is final, so a custodian that has the result need not ask the others.
void TaskService::on(CallId call, const TaskPeekAsk& ask, const Turn& turn) {
    const auction::Custody* kept = auctions_.custody(ask.task);
    if (kept == nullptr || !kept->accepted || kept->contents ||
        kept->held->outcome.result.empty()) {
        ask_custodians(call, ask.task, Wanted::peek, turn);
        return;
    }
    auction::TaskView view = view_of(kept->record, kept->highest, {});
    show_outcome(view, kept->held->outcome);
    tell_peeked({call, ask.task, std::move(view)}, turn);
}

void TaskService::tell_peeked(const auction::Shown& shown, const Turn& turn) {
    if (!shown.view && !shown.partial) {
        return turn.out.answer(shown.call, no_such_task(shown.task.hex(), false));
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
