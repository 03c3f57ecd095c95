#include "node/services/tasks/ordered_offers.hpp"

#include "auction/task/subtasks.hpp"
#include "base/characters.hpp"
#include "node/kit/public_values.hpp"

#include <algorithm>
#include <utility>
#include <vector>

namespace starling::node {

OrderedOffers::OrderedOffers(const Cores& cores, Tell tell)
    : workers_(cores.auctions.workers()),
      announcer_(cores.auctions.announcer()),
      calls_(cores.calls),
      queues_(cores.hooks.orders),
      tell_(std::move(tell)) {}

std::optional<Error> OrderedOffers::refusal(const auction::TaskSpec& spec, bool is_awaited,
                                            const Turn& turn) const {
    if (spec.order_key.empty()) return std::nullopt;
    std::vector<TaskId> waiters = auction::lineage_of(spec);
    const auto parent = TaskId::from_hex(spec.within);
    if (parent && is_awaited && waiters.empty()) {
        waiters = workers_.ancestors_under(*parent);
        waiters.push_back(*parent);
    }
    return queues_.refusal(spec.order_key, auction::keyed_id(spec.key), waiters, turn);
}

std::optional<Error> OrderedOffers::refusal_of_wait(const TaskInfo& task, const TaskId& waiter,
                                                    const Turn& turn) const {
    if (!task.offer || task.offer->order_key.empty()) return std::nullopt;
    const auto first = queues_.first(task.offer->order_key, turn);
    if (!first || first->hex() == task.id) return std::nullopt;
    const std::vector<TaskId> ancestors = workers_.ancestors_under(waiter);
    if (*first != waiter && std::ranges::find(ancestors, *first) == ancestors.end())
        return std::nullopt;
    Error error{ErrorCode::conflict, "deadlock",
                "the task " + task.id + " has the order key '" + printable(task.offer->order_key) +
                    "', so it runs only after the task " + first->hex() + ", which waits for it",
                "end this task without that result, or make the work a subtask", Changed::no};
    error.cycle = {first->hex(), task.id};
    return error;
}

void OrderedOffers::expect(CallId call, const std::string& key, bool is_requeue) {
    if (key.empty()) return;
    const auto [offer, is_new] = offers_.try_emplace(call, Offer{key});
    offer->second.is_requeue = is_requeue;
    if (is_new) lines_[key].push_back(call);
}

bool OrderedOffers::hold(const auction::Acknowledged& acknowledged, const TaskInfo& info,
                         const Turn& turn) {
    const CallId call = acknowledged.call;
    const auto offer = offers_.find(call);
    if (offer == offers_.end()) return false;
    if (acknowledged.verdict != auction::AckVerdict::recorded || auction::is_final(info.state)) {
        forget(call);
        return false;
    }
    offer->second.acknowledged = acknowledged;
    offer->second.info = info;
    const auction::Work* work = announcer_.work_of(acknowledged.task);
    if (work != nullptr && !acknowledged.may_have_ended) {
        offer->second.life = work->record.home.life;
        offer->second.offered_ms = work->record.offered_ms;
        advance(std::string(offer->second.key), turn);
        return true;
    }
    calls_.ask(TaskPeekAsk{acknowledged.task},
               [this, call](const Result<TaskInfo>& task, const Turn& later) {
                   on_peeked(call, task, later);
               });
    return true;
}

void OrderedOffers::on_peeked(CallId call, const Result<TaskInfo>& task, const Turn& turn) {
    const auto offer = offers_.find(call);
    if (offer == offers_.end()) return;
    if (!task) return finish(call, task.error().name == "result_gone", turn);
    const auto epoch = detail::epoch_of(task->epoch);
    if (auction::is_final(task->state) || !epoch) return finish(call, epoch.has_value(), turn);
    offer->second.life = epoch->round / auction::Epoch::rounds_of_life;
    offer->second.offered_ms = task->offered_ms;
    advance(std::string(offer->second.key), turn);
}

// I1
void OrderedOffers::advance(const std::string& key, const Turn& turn) {
    const auto line = lines_.find(key);
    if (line == lines_.end()) return;
    for (std::deque<CallId>& calls = line->second; !calls.empty(); calls.pop_front()) {
        const auto offer = offers_.find(calls.front());
        if (offer == offers_.end()) continue;
        const std::optional<std::uint32_t> life = offer->second.life;
        if (!life) return;
        const auto joined = [this, call = offer->first](bool has_joined, const Turn& later) {
            finish(call, has_joined, later);
        };
        const Offer& ready = offer->second;
        queues_.join(key, {ready.acknowledged.task, *life, ready.offered_ms, ready.is_requeue},
                     joined, turn);
    }
    lines_.erase(line);
}

void OrderedOffers::finish(CallId call, bool is_placed, const Turn& turn) {
    const auto found = offers_.find(call);
    if (found == offers_.end()) return;
    Offer offer = found->second;
    forget(call);
    if (!is_placed) offer.acknowledged.verdict = auction::AckVerdict::unknown;
    tell_(offer.acknowledged, std::move(offer.info), turn);
}

void OrderedOffers::forget(CallId call) {
    const auto offer = offers_.extract(call);
    if (offer && lines_.contains(offer.mapped().key)) changed_.insert(offer.mapped().key);
}

void OrderedOffers::describe(TaskInfo& info, const Turn& turn) const {
    for (TaskWaitInfo& wait : info.waits) {
        if (wait.owned != name_of(auction::Owned::order)) continue;
        const auto first = queues_.first(wait.subject, turn);
        if (first && first->hex() != info.id) wait.task = first->hex();
    }
}

void OrderedOffers::on_tick(const Turn& turn) {
    for (const std::string& key : std::exchange(changed_, {})) advance(key, turn);
}

}  // namespace starling::node
