// The market's queues: which task is asked about next.
#include "auction/bidding/market.hpp"

#include <algorithm>

namespace starling::auction {
namespace {

constexpr Duration parked_probe = std::chrono::seconds{5};

}  // namespace

Market::Market(const Shared& shared, std::uint64_t seed)
    : shared_(shared), rng_(seed, 8), rounds_(shared, seed) {}

Market::LaneId Market::lane_for(const Work& work) {
    const TaskSpec& spec = work.record.spec;
    const auto [skill, is_new_skill] = skills_.try_emplace(spec.skill);
    if (is_new_skill) skill->second.version = shared_.digests.marks(spec.skill).version;
    const auto [lane, is_new] =
        skill->second.by_require.try_emplace({spec.require, work.takers()}, last_lane_ + 1);
    if (is_new) lanes_.emplace(++last_lane_, Lane{spec.skill, spec.require, work.takers()});
    return lane->second;
}

void Market::add(const Work& work, Moment now, Effects& out) {
    Entry& entry = tasks_[work.record.id] = {&work, lane_for(work)};
    lanes_.at(entry.lane).queue.insert(entry.place());
    startable_.insert(entry.lane);
    // A busy worker may be running this task already, so it does not wait for a free slot.
    const bool is_stopped = !lanes_.at(entry.lane).takers.binding.stopped_by.empty();
    const bool may_run = work.awarded_before && (work.intent == Intent::resume || !is_stopped);
    if (!may_run || !rounds_.has_room()) return;
    if (!window_of_(work.record.spec.skill)) {
        ask_for(entry, RoundUse::single, now, out);
    } else if (work.intent == Intent::resume || rounds_allowed(lanes_.at(entry.lane)) == 0) {
        ask_for(entry, RoundUse::scout, now, out);
    }
}

void Market::withdraw(const TaskId& task) {
    const auto known = tasks_.find(task);
    if (known == tasks_.end()) return;
    Entry& entry = known->second;
    const LaneId id = entry.lane;
    Lane& lane = lanes_.at(id);
    unpark(entry);
    lane.queue.erase(entry.place());
    if (entry.request != 0) leave_round(entry);
    tasks_.erase(known);
    startable_.insert(id);
    if (!lane.queue.empty() || !lane.parked.empty() || lane.asking > 0) return;
    const auto skill = skills_.find(lane.skill);
    skill->second.by_require.erase({lane.require, lane.takers});
    if (skill->second.by_require.empty()) skills_.erase(skill);
    startable_.erase(id);
    probes_.clear(id);
    lanes_.erase(id);
}

void Market::park(Entry& entry, std::vector<WorkerKey> awaited, BootTime until) {
    Lane& lane = lanes_.at(entry.lane);
    lane.parked.insert(entry.place());
    for (const WorkerKey& worker : awaited) lane.parked_for[worker].insert(entry.place());
    entry.awaited = std::move(awaited);
    pauses_.set(entry.work->record.id, until);
    parked_.push_back(entry.work->record.id);
}

void Market::unpark(Entry& entry) {
    Lane& lane = lanes_.at(entry.lane);
    if (lane.parked.erase(entry.place()) == 0) return;
    for (const WorkerKey& worker : std::exchange(entry.awaited, {})) {
        const auto places = lane.parked_for.find(worker);
        if (places == lane.parked_for.end()) continue;
        places->second.erase(entry.place());
        if (places->second.empty()) lane.parked_for.erase(places);
    }
    pauses_.clear(entry.work->record.id);
    lane.queue.insert(entry.place());
    startable_.insert(entry.lane);
}

// Wakes one task for each free slot. The round of that task shows whether the slot is still free.
void Market::wake_parked(Lane& lane) {
    if (!lane.room) return;
    std::vector<TaskId> woken;
    for (const auto& [worker, places] : lane.parked_for) {
        const auto room = lane.room->find(worker);
        std::uint32_t left = room == lane.room->end() ? 0 : room->second;
        for (auto place = places.begin(); left > 0 && place != places.end(); ++place, --left) {
            woken.push_back(place->second);
        }
    }
    for (const TaskId& task : woken) unpark(tasks_.at(task));
}

void Market::review_workers() {
    for (auto& [name, skill] : skills_) {
        const std::uint64_t version = shared_.digests.marks(name).version;
        if (std::exchange(skill.version, version) == version) continue;
        for (const auto& [require, id] : skill.by_require) {
            Lane& lane = lanes_.at(id);
            while (!lane.parked.empty()) unpark(tasks_.at(lane.parked.begin()->second));
            lane.may_probe = true;
            startable_.insert(id);
        }
    }
}

void Market::on_notice(const NodeId& from, const Quotes& notice) {
    const auto skill = skills_.find(notice.skill);
    if (skill == skills_.end()) return;
    for (const Quote& quote : notice.quotes) {
        const WorkerKey worker{from, quote.worker.id};
        rounds_.on_freed(worker, quote.free);
        for (const auto& [require, id] : skill->second.by_require) {
            Lane& lane = lanes_.at(id);
            if (!lane.room || !lane.room->contains(worker)) continue;
            lane.room->at(worker) = quote.free;
            wake_parked(lane);
            startable_.insert(id);
        }
    }
}

std::size_t Market::rounds_allowed(const Lane& lane) const {
    std::uint64_t free = 0;
    if (lane.room) {
        for (const auto& [worker, slots] : *lane.room) free += slots;
    } else {
        free = std::max<std::uint64_t>(1, shared_.digests.free_workers(lane.skill));
    }
    return std::min<std::uint64_t>(free, lane.rounds_max);
}

// In a joint auction, a lane only scouts by itself, and only while it knows of no free slot.
void Market::start_lane(LaneId id, bool is_joint, Moment now, Effects& out) {
    Lane& lane = lanes_.at(id);
    const std::size_t allowed = rounds_allowed(lane);
    const RoundUse use = is_joint ? RoundUse::scout : RoundUse::single;
    while (!lane.queue.empty() && (lane.asking < allowed || lane.may_probe)) {
        if (!rounds_.has_room()) {
            startable_.insert(id);
            return;
        }
        if (is_joint && allowed > 0) break;
        lane.may_probe = false;
        if (!ask_for(tasks_.at(lane.queue.begin()->second), use, now, out)) break;
    }
    if (lane.queue.empty() || lane.unmatched_rounds > 0) return;
    probes_.bring_forward(id, now.boot_time + shared_.timing.idle_look);  // I3
}

// Lanes may compete for a worker, so the one with the most urgent task asks first.
void Market::start_rounds(Moment now, Effects& out) {
    if (!rounds_.has_room()) return;
    std::vector<std::pair<Place, LaneId>> lanes;
    for (const LaneId id : std::exchange(startable_, {})) {
        const Lane& lane = lanes_.at(id);
        if (!lane.queue.empty()) lanes.emplace_back(*lane.queue.begin(), id);
        if (!lane.parked_for.empty())
            probes_.bring_forward(id, now.boot_time + parked_probe);  // I3
    }
    std::sort(lanes.begin(), lanes.end());
    std::set<std::string> joined;
    for (const auto& [place, id] : lanes) {
        const std::string& skill = lanes_.at(id).skill;
        const auto window = window_of_(skill);
        if (window && joined.insert(skill).second) start_joint(skill, *window, now, out);
        start_lane(id, window.has_value(), now, out);
    }
}

void Market::on_tick(Moment now, Effects& out) {
    review_workers();
    while (const auto request = rounds_.next_overdue(now.boot_time)) close(*request, now, out);
    while (const auto skill = joint_reviews_.take_due(now.boot_time))
        review_joint(*skill, now, out);
    while (const auto task = pauses_.take_due(now.boot_time)) unpark(tasks_.at(*task));
    while (const auto id = probes_.take_due(now.boot_time)) {
        Lane& lane = lanes_.at(*id);
        if (lane.queue.empty() && !lane.parked_for.empty()) {
            unpark(tasks_.at(lane.parked_for.begin()->second.begin()->second));
        }
        lane.may_probe = true;
        startable_.insert(*id);
    }
}

std::optional<BootTime> Market::next_deadline() const {
    return earlier(earlier(rounds_.next_deadline(), joint_reviews_.next()),
                   earlier(probes_.next(), pauses_.next()));
}

// A quote reserves nothing, so a task also needs a worker while its round is open.
void Market::add_needs(NeedsBySkill& needs) const {
    std::map<LaneId, std::uint8_t> highest;
    for (const auto& [id, lane] : lanes_) {
        if (!lane.queue.empty() && lane.unmatched_rounds == 0)
            highest[id] = lane.queue.begin()->first.priority();
    }
    for (const auto& [request, open] : rounds_.all()) {
        if (open.task.is_zero()) continue;
        const Entry& entry = tasks_.at(open.task);
        highest[entry.lane] = std::max(highest[entry.lane], entry.work->rank.priority());
    }
    for (const auto& [id, priority] : highest) {
        const Lane& lane = lanes_.at(id);
        needs[lane.skill].push_back({lane.require, {priority, true}});
    }
}

void Market::describe(TaskView& view) const {
    const auto known = tasks_.find(view.id);
    if (known == tasks_.end()) return;
    const Entry& entry = known->second;
    const Lane& lane = lanes_.at(entry.lane);
    const bool has_own = entry.reason != WaitReason::none;
    view.reason = has_own ? entry.reason : lane.reason;
    view.bids = has_own ? entry.table : lane.table;
    // The workers may have declined another task of the lane, and were too busy to see this one.
    if (!has_own && view.reason == WaitReason::all_declined && view.attempts.empty()) {
        view.reason = WaitReason::no_worker;
    }
    const bool is_gathered = view.reason == WaitReason::no_worker && rounds_allowed(lane) > 0 &&
                             joint_reviews_.has(lane.skill);
    if ((entry.request != 0 || is_gathered) && view.bids.empty()) {
        view.state = TaskState::open;
        view.reason = WaitReason::none;
    }
    const bool has_none =
        view.reason == WaitReason::no_match || view.reason == WaitReason::no_agent;
    if (has_none && !lane.takers.binding.stopped_by.empty()) view.reason = WaitReason::diverged;
}

}  // namespace starling::auction
