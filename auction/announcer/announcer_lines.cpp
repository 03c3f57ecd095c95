// Moves the coordinator's waiting tasks between memory and the backlog, and shows their demand.
// Tasks of a skill that has a limit or is paused also wait for a permit from the node.
#include "auction/announcer/announcer.hpp"
#include "base/buggify.hpp"
#include "base/limits.hpp"
#include "base/mutant.hpp"

#include <algorithm>

namespace starling::auction {
namespace {

// The rest of the memory for tasks is left to offers, which need it until they are recorded.
constexpr std::size_t loaded_max = limits::auctions_open * 4 / 5;
constexpr std::size_t loaded_of_any_skill = limits::auctions_open / 20;
constexpr std::size_t tasks_sampled = 256;

// Estimates how many tasks pass a test. Ids are hashes, so the first ones are a random sample.
template <class Tasks, class Test>
std::size_t estimated_count(const Tasks& tasks, const Test& test) {
    const std::size_t sampled = std::min(tasks.size(), tasks_sampled);
    const auto end = std::next(tasks.begin(), static_cast<std::ptrdiff_t>(sampled));
    const auto found = static_cast<std::size_t>(std::count_if(tasks.begin(), end, test));
    return sampled == 0 ? 0 : found * tasks.size() / sampled;
}

}  // namespace

void Announcer::set_room(std::size_t tasks) {
    room_ = tasks;
    lines_.set_window(std::max<std::size_t>(2, tasks / 1000));
}

bool Announcer::has_room_for(const TaskSpec& spec) const {
    const TaskCount loaded = open_.count(spec.skill);
    const TaskCount all = loaded + stored().skills().count(spec.skill);
    // After a smaller policy or adoptions, parents alone may fill the pool and its reserve.
    const auto has_few_subtasks = [&] {
        const auto is_loaded_subtask = [](const auto& each) {
            return parent_in(each.second.record.spec.key).has_value();
        };
        const auto is_stored_subtask = [this](const auto& each) {
            return parent_in(stored().view(each.first, {}).key).has_value();
        };
        return estimated_count(works_, is_loaded_subtask) +
                   estimated_count(stored().rows(), is_stored_subtask) <=
               all.all / 8;
    };
    const bool has_room =
        all.leaves_room(room_, spec) || (parent_in(spec.key) && has_few_subtasks());
    return loaded.leaves_room(limits::auctions_open, spec) &&
           STARLING_MUTANT(496, has_room, all.all < room_);
}

// A task may only be stored at one of its custodians, so that it outlives all the others.
std::vector<NodeId> Announcer::custodians_for(const TaskId& task) const {
    std::vector<NodeId> nodes = shared_.members.custodians(task, limits::custodians);
    const NodeId& self = shared_.members.self();
    if (open_count() >= lines_.window() && std::ranges::count(nodes, self) == 0)
        nodes.back() = self;
    return nodes;
}

bool Announcer::may_store(const Work& work) const {
    const Record& record = work.record;
    const bool may_run = std::ranges::count(work.attempts, AttemptEnd::running, &Attempt::end) > 0;
    return work.stage == Stage::open && work.is_held && !may_run && !work.outcome &&
           !work.lacks_majority && work.offers.empty() && work.cancels.empty() &&
           !record.spec.transient &&
           (!record.spec.key.empty() || record.rank_of(shared_.members.self()));
}

bool Announcer::may_load(const std::string& skill) const {
    const TaskCount loaded = open_.count(skill);
    const std::size_t coming = backlog_.read_count();
    return loaded.all + coming < loaded_max || loaded.of_skill + coming < loaded_of_any_skill;
}

LineKey Announcer::line_key_of(const Work& work) const {
    const TaskSpec& spec = work.record.spec;
    return {spec.skill, spec.priority, spec.require, tenant_of_ ? tenant_of_(spec) : 0,
            work.takers()};
}

// Returns false if the task has to be stored. That waits for the tick, as callers still use it.
bool Announcer::join_line(Work& work, BootTime now) {
    const TaskId& task = work.record.id;
    if (work.line && !work.is_coming) return true;
    const auto line = work.line ? *work.line : lines_.line_for(line_key_of(work));
    const bool is_full = lines_.is_full(line, work.rank.offered) ||
                         !may_load(work.record.spec.skill) || STARLING_BUGGIFY(task_stored_early);
    const bool is_surplus = !work.line && is_full && may_store(work);
    work.line = line;
    if (is_surplus) {
        WaitingLines::add_coming(line);
        work.is_coming = true;
        work.reason = WaitReason::no_worker;
        work.act_at = now + shared_.timing.idle_look;
        arm(work);
        surplus_.push_back(task);
        return false;
    }
    work.rank.turn = lines_.add_present(line, {work.rank.offered, task});
    if (std::exchange(work.is_coming, false)) lines_.remove_coming(line);
    return true;
}

void Announcer::leave_line(Work& work) {
    const auto line = std::exchange(work.line, std::nullopt);
    if (!line) return;
    if (std::exchange(work.is_coming, false)) return lines_.remove_coming(*line);
    lines_.remove_present(*line, {work.rank.offered, work.record.id});
}

void Announcer::count_award(const Work& work) {
    if (!work.line || work.rank.place == Rank::promoted) return;
    if (const auto task = lines_.on_award((*work.line)->first, work.rank.turn))
        promoted_.push_back(*task);
}

void Announcer::tend_lines(Moment now, Effects& out) {
    for (const TaskId& task : std::exchange(surplus_, {})) {
        Work* work = find(task);
        if (work == nullptr || work->stage != Stage::open || !work->is_coming) continue;
        if (!may_store(*work) || stored().contains(task)) {
            open(*work, now, out);
            continue;
        }
        TaskView shown = view_of(work->record, work->epoch(), work->attempts);
        const bool is_stopped = work->head != nullptr && !work->head->stopped_by.empty();
        shown.reason = is_stopped ? WaitReason::diverged : work->reason;
        if (work->head != nullptr) shown.log = work->head->tip();
        backlog_.store(*work, shown, *work->line);
        erase(task);
    }
    for (const TaskId& task : std::exchange(promoted_, {})) {
        Work* work = find(task);
        if (work == nullptr || work->stage != Stage::open) continue;
        leave_queue(*work);
        work->rank.place = Rank::promoted;
        open(*work, now, out);
    }
    // A task that free workers have refused must not keep the next ones of its line from them.
    for (const TaskId& task : market_.take_parked()) {
        if (Work* work = find(task)) leave_line(*work);
        has_queue_news_ = true;
    }
    if (lines_.needs_refill()) {
        lines_.refill([this](const std::string& skill) { return may_load(skill); },
                      [this](const TaskId& task) { backlog_.load(task); });
    }
    backlog_.on_tick(now.boot_time, open_.size() < loaded_max, out);
}

void Announcer::on_backlog_answer(const QueryAnswer& message, Moment now, Effects& out) {
    // An offer of its key is joining the task. The backlog asks again.
    if (message.record && find(message.record->id) != nullptr) return;
    auto loaded = backlog_.on_answer(message, now.boot_time);
    if (!loaded) return;
    Work& work = begin(*message.record, now);
    const Backlog::Stub& stub = loaded->stub;
    work.proposer.adopt(loaded->epoch);
    work.deadline = loaded->deadline;
    work.waits = std::move(loaded->waits);
    if (!message.views.empty()) work.attempts = message.views.front().attempts;
    work.rank.offered = stub.offered;
    work.acknowledged = std::min(stub.offered, now.boot_time);
    work.queued = now.boot_time - *work.acknowledged;
    work.awarded_before = stub.awarded_before;
    if (work.homeless_since && loaded->homeless_since) work.homeless_since = loaded->homeless_since;
    work.is_coming = stub.is_coming;
    if (stub.is_coming) work.line = stub.line;
    ask(work, stub.intent, now, out);
}

// A stored task waits for the same reason as the last one before it.
TaskView Announcer::stored_view(const TaskId& task, BootTime now) const {
    TaskView view = stored().view(task, now);
    view.source = Source::runner;
    if (!view.key.empty()) view.custodians = shared_.members.custodians_of_key(task);
    const auto& present = backlog_.stub_of(task).line->second.present;
    if (present.empty()) return view;
    const Work& ahead = works_.at(present.rbegin()->second);
    TaskView shown;
    shown.id = ahead.record.id;
    shown.reason = ahead.reason;
    market_.describe(shown);
    if (ahead.stage == Stage::open && shown.reason != WaitReason::none) view.reason = shown.reason;
    return view;
}

std::size_t Announcer::diverged_count() const {
    std::size_t count = 0;
    for (const auto& [key, line] : lines_.all()) {
        TaskView last;
        if (key.takers.binding.has_owner() && !line.present.empty()) {
            last.id = line.present.rbegin()->second;
            market_.describe(last);
        }
        if (last.reason == WaitReason::diverged || !key.takers.binding.stopped_by.empty())
            count += line.present.size() + line.stored.size() + line.coming;
    }
    return count;
}

// Such a task leaves its line and its lane, whose first tasks may find no worker.
void Announcer::set_accepted(const std::string& skill, std::set<TaskId> tasks, Moment now,
                             Effects& out) {
    const std::set<TaskId> before = std::exchange(accepted_[skill], tasks);
    for (const TaskId& task : tasks) {
        if (before.contains(task)) continue;
        backlog_.load(task);
        Work* work = find(task);
        if (work == nullptr || work->stage != Stage::open) continue;
        leave_line(*work);
        open(*work, now, out);
    }
}

std::vector<std::pair<CallId, TaskId>> Announcer::take_handed_over() {
    for (const auto& each : backlog_.take_handed_over()) handed_over_.push_back(each);
    return take(handed_over_);
}

void Announcer::send_demand(BootTime now, Effects& out) {
    if (std::exchange(has_queue_news_, false))
        demand_.on_change(!queues_.empty() || market_.size() > 0, now);
    const auto due = demand_.next_deadline();
    if (!due || now < *due) return;
    NeedsBySkill needs;
    for (const auto& [skill, queue] : queues_) {
        needs[skill].push_back({{}, {queue.begin()->first.priority()}});
    }
    market_.add_needs(needs);
    demand_.send(std::move(needs), now, out);
}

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
