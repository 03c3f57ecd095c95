// The market's joint rounds: which tasks one takes, and which of them go first.
#include "auction/bidding/joint_round.hpp"
#include "auction/bidding/market.hpp"

#include <algorithm>

namespace starling::auction {
namespace {

// Fewer would force the expensive tasks of any full round through, and so undo its benefit.
constexpr std::size_t overtakings_tolerated = 2 * joint_tasks_max;

// Tenants keep their turns. Otherwise only a task that is overdue, or had a worker before, has a
// turn of its own. `age` is 0 for the oldest task of the round.
std::int64_t joint_turn(const Work& work, std::size_t overtaken, std::size_t age) {
    if (work.rank.turn != 0) return static_cast<std::int64_t>(work.rank.turn);
    if (overtaken < overtakings_tolerated && !work.awarded_before) return 0;
    return static_cast<std::int64_t>(age) - static_cast<std::int64_t>(joint_tasks_max);
}

// I7. A quick round without an award proves nothing, because it does not wait for a late bidder.
std::size_t next_joint_size(std::size_t size, Duration taken, Duration allowed, bool has_awarded) {
    if (taken >= allowed) return std::max<std::size_t>(1, size / 4);
    return has_awarded && taken < allowed / 3 ? std::min(2 * size, joint_tasks_max) : size;
}

// A task with a deadline spends at most a quarter of its time in the window.
BootTime end_of_window(const Work& work, Duration window) {
    const BootTime offered = work.rank.offered;
    return offered + (work.deadline ? std::min(window, (*work.deadline - offered) / 4) : window);
}

}  // namespace

void Market::start_joint(const std::string& name, Duration window, Moment now, Effects& out) {
    SkillLanes& skill = skills_.at(name);
    if (!skill.joint.empty()) return;  // I4
    std::vector<Place> places;
    for (const auto& [require, id] : skill.by_require) {
        const Lane& lane = lanes_.at(id);
        if (lane.queue.empty() || rounds_allowed(lane) == 0) continue;
        std::copy_n(lane.queue.begin(), std::min(lane.queue.size(), joint_tasks_max),
                    std::back_inserter(places));
    }
    if (places.empty()) return;
    std::ranges::sort(places);
    const std::uint8_t most_urgent = places.front().first.place;
    std::erase_if(places, [&](const Place& each) { return each.first.place != most_urgent; });
    places.resize(std::min(places.size(), skill.joint_size));
    BootTime gathered = BootTime::max();
    for (const auto& [rank, task] : places)
        gathered = std::min(gathered, end_of_window(*tasks_.at(task).work, window));
    if (window > Duration{0} && now.boot_time < gathered && places.size() < skill.joint_size) {
        return joint_reviews_.bring_forward(name, gathered);
    }
    skill.joint_since = now.boot_time;
    for (const auto& [rank, task] : places) {
        Entry& entry = tasks_.at(task);
        lanes_.at(entry.lane).may_probe = false;
        if (!rounds_.has_room()) break;
        if (ask_for(entry, RoundUse::joint, now, out)) skill.joint.insert(entry.request);
    }
}

void Market::review_joint(const std::string& name, Moment now, Effects& out) {
    const auto skill = skills_.find(name);
    if (skill == skills_.end()) return;
    const auto has_ended = [this](Request each) { return rounds_.at(each).has_ended; };
    if (!std::ranges::all_of(skill->second.joint, has_ended)) return;
    for (const auto& [require, id] : skill->second.by_require) startable_.insert(id);
    std::vector<JointTask> tasks;
    Duration allowed = Duration::max();
    for (const Request request : skill->second.joint) {
        OpenRound& open = rounds_.at(request);
        const Entry& entry = tasks_.at(open.task);
        const Work& work = *entry.work;
        allowed = std::min(allowed, bid_time(work.record.spec));
        tasks.push_back({open.task,
                         open.round.rank(PastAttempts::of(work.record, work.attempts, now,
                                                          work.takers().binding.ownership)),
                         joint_turn(work, entry.overtaken, tasks.size())});
    }
    const std::set<WorkerKey> winners = assign_jointly(tasks);
    const Duration taken = now.boot_time - skill->second.joint_since;
    if (!tasks.empty()) {
        std::size_t& size = skill->second.joint_size;
        size = next_joint_size(size, taken, allowed, !winners.empty());
    }
    for (const WorkerKey& worker : winners) rounds_.on_awarded(worker);
    std::size_t later_awards = winners.size();
    for (JointTask& task : tasks) {
        Entry& entry = tasks_.at(task.id);
        if (task.ranking.winner) --later_awards;
        if (task.ranking.choices > 0) entry.overtaken += later_awards;  // I6
        conclude(leave_round(entry), task.ranking, winners, now, out);
    }
}

}  // namespace starling::auction
