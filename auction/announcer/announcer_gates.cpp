// Tasks of skills that have a limit or are paused. The node decides who gets a permit.
#include "auction/announcer/announcer.hpp"

#include <algorithm>

namespace starling::auction {

void Announcer::set_gated(const std::string& skill, bool is_gated, Moment now, Effects& out) {
    if (is_gated) gated_.insert(skill);
    if (!is_gated) gated_.erase(skill);
    std::vector<Work*> waiting;
    for (auto& [task, work] : works_) {
        if (work.record.spec.skill != skill) continue;
        work.permit = Permit::none;
        if (work.stage == Stage::open && !work.is_coming) waiting.push_back(&work);
    }
    std::stable_sort(waiting.begin(), waiting.end(),
                     [](const Work* a, const Work* b) { return a->rank < b->rank; });
    for (Work* work : waiting) {
        if (work->stage == Stage::open) open(*work, now, out);
    }
}

void Announcer::set_permit(const TaskId& task, Permit permit, Moment now, Effects& out) {
    Work* work = find(task);
    if (work == nullptr || work->permit == Permit::none) return;
    const bool was_awaited = std::exchange(work->permit, permit) == Permit::awaited;
    const bool is_awaited = permit == Permit::awaited;
    if (work->stage == Stage::open && was_awaited != is_awaited) open(*work, now, out);
}

void Announcer::set_held_reason(const TaskId& task, WaitReason reason, Effects& out) {
    Work* work = find(task);
    if (work == nullptr || !work->awaits_permit()) return;
    if (std::exchange(work->reason, reason) == reason) return;
    out.trace(Event::task_waiting, task.prefix(), static_cast<unsigned>(reason));
}

const Work* Announcer::work_of(const TaskId& task) const {
    const auto found = works_.find(task);
    return found == works_.end() ? nullptr : &found->second;
}

bool Announcer::lacks_permit(const Work& work) const {
    return work.permit != Permit::granted && gated_.contains(work.record.spec.skill);
}

void Announcer::await_permit(Work& work, BootTime now) {
    enter(work, Stage::open, now);
    work.intent = Intent::award;
    work.permit = Permit::awaited;
    work.reason = WaitReason::settling;  // until the node names the cause
    work.act_at = now + limits::task_duration_max;
    arm(work);
    gate_news_.push_back(work.record.id);
}

}  // namespace starling::auction
