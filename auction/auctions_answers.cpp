// What a node answers to whoever asks its ledger.
#include "auction/auctions.hpp"
#include "base/limits.hpp"

#include <algorithm>
#include <map>
#include <utility>

namespace starling::auction {
namespace {

std::size_t size_of(const TaskView& view) {
    return 256 + view.skill.size() + view.key.size() + view.local_key.size() + view.text.size() +
           view.agent.size() + view.trace.size() + view.worker.size() +
           view.custodians.size() * 40 + view.after.size() * 20;
}

// A replica knows of a run only by its attempt, and may be the only one that responds.
void show_run(TaskView& view, const Record& record, const Members& members) {
    if (view.attempts.empty() || view.attempts.back().end != AttemptEnd::running) return;
    Attempt& run = view.attempts.back();
    if (view.source == Source::custodian && view.state == TaskState::open) {
        view.state = run.run > 0 ? TaskState::running : TaskState::awarded;
        view.winner = run.node;
        view.worker = run.worker.agent;
    }
    const bool is_kept = record.spec.keep_worker > Duration{0} && !is_final(view.state);
    if (is_kept && view.winner == run.node && members.is_silent(run.node))
        run.reason = "its node is silent, and the task waits for it";
}

}  // namespace

QueryAnswer Auctions::answer_of(const Query& query, BootTime now) const {
    const TaskId& task = *query.task;
    QueryAnswer answer{.request = query.request, .views = {}, .record = {}};
    auto view = custodian_.view(task, now);
    if (const auto run = announcer_.view(task, now)) {
        if (view) {
            merge(*view, *run);
        } else {
            view = run;
        }
    }
    const Custody* custody = custodian_.find(task);
    const Work* work = announcer_.work_of(task);
    if (view && (custody != nullptr || work != nullptr))
        show_run(*view, custody != nullptr ? custody->record : work->record, members_);
    answer.more = !view && !members_.votes();
    if (view) answer.views.push_back(std::move(*view));
    if (custody != nullptr) answer.record = custody->record;
    if (custody != nullptr && query.wants_head) answer.head = custody->head;
    answer.has_handlers = query.seeks_handlers && participant_.has_handlers(task, now);
    if (!query.wants_spending) return answer;
    // The frame needs the room for the subtasks.
    for (TaskView& each : answer.views) {
        each.result.clear();
        each.waits.clear();
        for (Attempt& attempt : each.attempts) attempt.bids.clear();
    }
    if (custody == nullptr) return answer;
    answer.record->spec.payload.clear();
    answer.head = remains_of(custody->head);
    answer.subtasks = custodian_.subtasks().children_of(custody->record);
    return answer;
}

QueryAnswer Auctions::page_of(const Query& query, BootTime now) const {
    const std::size_t limit = std::clamp<std::size_t>(query.limit, 1, limits::list_entries);
    std::map<TaskId, TaskView> views;
    for (TaskView& view : custodian_.views_after(query.after, query.filter, limit + 1, now)) {
        views.emplace(view.id, std::move(view));
    }
    for (TaskView& view : announcer_.views_after(query.after, query.filter, limit + 1)) {
        const auto [known, fresh] = views.emplace(view.id, view);
        if (!fresh) merge(known->second, view);
    }
    const TaskRows::Rows& stored = announcer_.stored().rows();
    auto row = query.filter == ListFilter::dead ? stored.end() : stored.upper_bound(query.after);
    for (std::size_t left = limit + 1; row != stored.end() && left > 0; ++row, --left) {
        const TaskView view = *announcer_.view(row->first, now);
        const auto [known, fresh] = views.emplace(view.id, view);
        if (!fresh) merge(known->second, view);
    }
    QueryAnswer answer{.request = query.request, .views = {}, .record = {}};
    std::size_t size = 0;
    for (auto& [task, view] : views) {
        size += size_of(view);
        if (answer.views.size() == limit || size > limits::batch_bytes) {
            answer.more = true;
            break;
        }
        shorten_for_listing(view);
        answer.views.push_back(std::move(view));
    }
    return answer;
}

}  // namespace starling::auction
