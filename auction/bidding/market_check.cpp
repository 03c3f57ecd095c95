// Compares the market's lanes and rounds with its tasks.
#include "auction/bidding/market.hpp"

#include <algorithm>

namespace starling::auction {

void Market::check(Invariants& invariants) const {
    rounds_.check(invariants);
    std::map<LaneId, std::size_t> asking;
    std::map<std::string, std::set<Request>> joint;
    for (const auto& [task, entry] : tasks_) {
        const Lane& lane = lanes_.at(entry.lane);
        const auto open = rounds_.all().find(entry.request);
        const bool is_asking = open != rounds_.all().end() && open->second.task == task;
        const std::size_t lists =
            lane.queue.count(entry.place()) + lane.parked.count(entry.place());
        invariants.require(is_asking == (entry.request != 0) && lists == (is_asking ? 0U : 1U),
                           "Market: a task is either queued, parked or in one round");
        if (!is_asking) continue;
        ++asking[entry.lane];
        if (open->second.use == RoundUse::joint) joint[lane.skill].insert(entry.request);
    }
    for (const auto& [id, lane] : lanes_) {
        invariants.require(lane.asking == asking[id] && lane.rounds_max > 0,
                           "Market: a lane counts its rounds, and may always have one");
    }
    for (const auto& [name, skill] : skills_) {
        invariants.require(skill.joint == joint[name] && skill.joint.size() <= joint_tasks_max,
                           "Market: a skill has one joint round of at most 64 tasks (I4)");
        const auto has_ended = [this](Request each) { return rounds_.all().at(each).has_ended; };
        const bool is_ripe = !joint[name].empty() && std::ranges::all_of(joint[name], has_ended);
        invariants.require(!is_ripe || joint_reviews_.has(name),
                           "Market: a joint round is decided when its last part has ended");
    }
}

}  // namespace starling::auction
