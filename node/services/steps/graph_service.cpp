#include "node/services/steps/graph_service.hpp"

#include "node/calls/listings.hpp"
#include "node/kit/service_type.hpp"
#include "node/services/tasks/log_values.hpp"
#include "node/services/tasks/task_values.hpp"

#include <algorithm>
#include <utility>

namespace starling::node {

// ----------------------------------------------------------------------------------- predecessors

bool GraphService::is_here_with_key(const TaskId& task) const {
    const auction::Custody* kept = auctions_.custodian().find(task);
    const auction::Work* work = auctions_.announcer().work_of(task);
    return auctions_.is_on_disk_with_key(task) ||
           (kept != nullptr && !kept->record.spec.key.empty()) ||
           (work != nullptr && !work->record.spec.key.empty());
}

void GraphService::find_predecessors(CallId call, const TaskOfferAsk& ask, Offer offer,
                                     const Turn& turn) {
    // The offer itself is refused for these.
    if (ask.task.key.empty() || ask.task.after.size() > limits::task_predecessors) {
        return offer(ask, turn);
    }
    Offering& offering = offers_[call] = {ask, std::move(offer)};
    for (std::size_t place = 0; place < ask.task.after.size(); ++place) {
        if (is_here_with_key(task_named(ask.task.after[place]))) continue;
        ++offering.awaited;
        look_up(call, place, false);
    }
    on_found(call, turn);
}

// A key can look like an id, so such a name is tried as both.
void GraphService::look_up(CallId call, std::size_t place, bool as_key) {
    const std::string name = offers_.at(call).ask.task.after[place];
    const bool may_be_key = !as_key && TaskId::from_hex(name).has_value();
    const auto on_shown = [this, call, place, name, as_key, may_be_key](
                              const Result<TaskInfo>& task, const Turn& turn) {
        const auto offering = offers_.find(call);
        if (offering == offers_.end()) return;
        const bool is_unknown = !task && task.error().name == "task_not_found";
        if (is_unknown && may_be_key) return look_up(call, place, true);
        const bool exists =
            task ? !task->key.empty()
                 : task.error().changed == Changed::yes || task.error().name == "result_gone";
        if (exists && as_key) offering->second.ask.task.after[place] = word_for_key(name);
        if (exists) return on_found(call, turn);
        Error error = task ? needs_key("`after`, which names " + name + ",") : task.error();
        if (is_unknown) error = no_such_task(auction::cut_text(name)).error;
        turn.out.answer(call, Failed{std::move(error)});
        offers_.erase(offering);
    };
    calls_.ask(TaskPeekAsk{as_key ? auction::keyed_id(name) : task_named(name)}, on_shown);
}

void GraphService::on_found(CallId call, const Turn& turn) {
    if (--offers_.at(call).awaited > 0) return;
    const auto found = offers_.extract(call);
    found.mapped().offer(found.mapped().ask, turn);
}

// ---------------------------------------------------------------------------------------- requeue

void GraphService::on(CallId call, const GraphRequeueAsk& ask, const Turn& /*turn*/) {
    calls_.ask(TaskShowAsk{ask.task},
               [this, call, ask](const Result<TaskInfo>& root, const Turn& turn) {
                   if (!root) return turn.out.answer(call, Failed{root.error()});
                   requeues_[call] = {root->id, root->state == TaskState::dead, {root->id}};
                   requeues_[call].of_root = {root->id, ask.from_step};
                   search(call, {});
               });
}

void GraphService::search(CallId call, const std::string& after) {
    const TaskQuery query{
        .after = after, .state = TaskState::dead, .follows = requeues_.at(call).unsearched.front()};
    calls_.ask(TaskSearchAsk{query}, [this, call](const Result<TaskPage>& page, const Turn& turn) {
        if (!page) return give_up(call, page.error(), turn);
        Requeuing& requeuing = requeues_.at(call);
        for (const TaskInfo& task : page->tasks) {
            const bool is_dependent =
                task_cause(task.why) == TaskCause::dependency && task.id != requeuing.root &&
                std::ranges::count(task.after, requeuing.unsearched.front()) > 0;
            if (!is_dependent || requeuing.dependents.contains(task.id)) continue;
            requeuing.dependents[task.id].insert(task.after.begin(), task.after.end());
            requeuing.offered_ms[task.id] = task.offered_ms;
            requeuing.unsearched.push_back(task.id);
        }
        if (page->more) return search(call, page->last);
        requeuing.unsearched.pop_front();
        if (!requeuing.unsearched.empty()) return search(call, {});
        sort(requeuing);
        requeue_next(call, turn);
    });
}

// A task that is requeued before one of its predecessors would be dead-lettered again. Otherwise
// the oldest goes first, because the first task of an order key gets the turn at once. The root is
// left out if an earlier call has requeued it, but not all of its dependents.
void GraphService::sort(Requeuing& requeuing) {
    std::multimap<std::string, std::string> followers;
    std::set<std::pair<std::uint64_t, std::string>> ready;
    if (requeuing.is_root_dead || requeuing.dependents.empty()) requeuing.order = {requeuing.root};
    for (auto& [task, before] : requeuing.dependents) {
        std::erase_if(before,
                      [&](const auto& each) { return !requeuing.dependents.contains(each); });
        for (const std::string& each : before) followers.emplace(each, task);
        if (before.empty()) ready.emplace(requeuing.offered_ms.at(task), task);
    }
    while (!ready.empty()) {
        requeuing.order.push_back(ready.extract(ready.begin()).value().second);
        const auto [first, end] = followers.equal_range(requeuing.order.back());
        for (auto edge = first; edge != end; ++edge) {
            std::set<std::string>& before = requeuing.dependents.at(edge->second);
            before.erase(edge->first);
            if (before.empty()) ready.emplace(requeuing.offered_ms.at(edge->second), edge->second);
        }
    }
}

void GraphService::requeue_next(CallId call, const Turn& turn) {
    Requeuing& requeuing = requeues_.at(call);
    if (requeuing.order.empty()) {
        turn.out.answer(call, Ok{std::move(requeuing.requeued)});
        requeues_.erase(call);
        return;
    }
    const std::string task = requeuing.order.front();
    requeuing.order.pop_front();
    calls_.ask(task == requeuing.root ? requeuing.of_root : DeadLetterRequeueAsk{task},
               [this, call, task](const Result<TaskInfo>& done, const Turn& later) {
                   RequeuedTasks& requeued = requeues_.at(call).requeued;
                   // Somebody else may have requeued or dropped a dependent meanwhile.
                   const bool is_skipped = !done && done.error().name == "task_not_found" &&
                                           task != requeues_.at(call).root;
                   if (!done && !is_skipped) return give_up(call, done.error(), later);
                   if (done && ++requeued.count <= limits::page_items)
                       requeued.tasks.push_back(task);
                   requeue_next(call, later);
               });
}

void GraphService::give_up(CallId call, Error error, const Turn& turn) {
    if (requeues_.extract(call).mapped().requeued.count > 0) error.changed = Changed::yes;
    turn.out.answer(call, Failed{std::move(error)});
}

STARLING_REGISTER_SERVICE(GraphService)

}  // namespace starling::node
