#include "node/services/owned/hold_turns.hpp"

#include <algorithm>
#include <set>
#include <utility>

namespace starling::node {
namespace {

// Plays through the queue, as if each task settled with 0 as soon as it no longer waits.
class HoldPlay {
public:
    explicit HoldPlay(const HoldSituation& situation)
        : situation_(situation), rooms_(situation.rooms) {}

    // Returns `wait` if it has joined.
    HoldTurn join(const HoldWaiter& waiter) {
        const auto room = situation_.rooms.find(waiter.limit);
        if (room != situation_.rooms.end() && waiter.amount > room->second.free) {
            const Millionths unspent = room->second.unspent;
            if (waiter.amount > unspent) return HoldTurn::spent;
            if (waiter.amount > unspent - pinned(waiter, waiter.limit)) return HoldTurn::pinned;
        }
        count_pins(waiter, 1);
        return HoldTurn::wait;
    }

    // Whether it gets its amount without the holds that are still pinned.
    [[nodiscard]] bool fits(const HoldWaiter& waiter) const {
        const auto room = rooms_.find(waiter.limit);
        return room == rooms_.end() || waiter.amount <= room->second.unspent ||
               waiter.amount <= situation_.rooms.at(waiter.limit).free;
    }

    HoldTurn serve(const HoldWaiter& waiter) {
        count_pins(waiter, -1);
        const auto room = rooms_.find(waiter.limit);
        if (room == rooms_.end()) return HoldTurn::wait;
        Millionths& free = room->second.free;
        free = std::max<Millionths>(free - waiter.amount, -1);
        return free >= 0 ? HoldTurn::go : HoldTurn::wait;
    }

    [[nodiscard]] bool pins(const HoldWaiter& waiter) const {
        return std::ranges::any_of(
            waiter.lineage, [this](const TaskId& task) { return situation_.holds.contains(task); });
    }

    [[nodiscard]] Millionths pinned(const HoldWaiter& waiter, const std::string& limit) const {
        Millionths sum = 0;
        for (const TaskId& task : waiter.lineage) {
            const auto holds = situation_.holds.find(task);
            if (holds != situation_.holds.end() && holds->second.contains(limit))
                sum = amount_sum(sum, holds->second.at(limit));
        }
        return sum;
    }

private:
    void count_pins(const HoldWaiter& waiter, int change) {
        for (const TaskId& task : waiter.lineage) {
            const auto holds = situation_.holds.find(task);
            if (holds == situation_.holds.end()) continue;
            const int before = std::exchange(pins_[task], pins_[task] + change);
            if (before != 0 && before + change != 0) continue;
            for (const auto& [limit, amount] : holds->second) {
                if (const auto room = rooms_.find(limit); room != rooms_.end())
                    room->second.unspent -= change * amount;
            }
        }
    }

    const HoldSituation& situation_;
    std::map<std::string, LimitRoom> rooms_;  // without the pinned holds and the served amounts
    std::map<TaskId, int> pins_;
};

}  // namespace

std::vector<HoldTurn> hold_turns(const HoldSituation& situation) {
    const std::vector<HoldWaiter>& waiters = situation.waiters;
    std::vector<HoldTurn> turns;
    HoldPlay play(situation);
    std::set<std::size_t> left;
    std::set<std::size_t> pinning;  // among those
    for (std::size_t i = 0; i < waiters.size(); ++i) {
        turns.push_back(play.join(waiters[i]));
        if (turns.back() != HoldTurn::wait) continue;
        left.insert(i);
        if (play.pins(waiters[i])) pinning.insert(i);
    }
    const auto fits = [&](std::size_t i) { return play.fits(waiters[i]); };
    while (!left.empty()) {
        std::size_t next = *left.begin();
        if (!fits(next)) {  // I1
            const auto first = std::ranges::find_if(pinning, fits);
            if (first == pinning.end()) break;
            next = *first;
        }
        turns[next] = play.serve(waiters[next]);
        left.erase(next);
        pinning.erase(next);
    }
    std::set<std::string> wanted;
    for (const std::size_t i : pinning) wanted.insert(waiters[i].limit);
    for (auto each = pinning.rbegin(); each != pinning.rend(); ++each) {  // I2
        const auto is_held = [&](const std::string& limit) {
            return play.pinned(waiters[*each], limit) > 0;
        };
        if (std::ranges::none_of(wanted, is_held)) continue;
        turns[*each] = HoldTurn::deadlock;
        break;
    }
    return turns;
}

}  // namespace starling::node
