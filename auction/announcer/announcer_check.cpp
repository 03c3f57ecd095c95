// Compares the coordinator's timers, queues, lines and counts with its tasks.
#include "auction/announcer/announcer.hpp"

#include <algorithm>
#include <string_view>

namespace starling::auction {
namespace {

using Works = std::map<TaskId, Work>;
using CountsBySkill = std::map<std::string_view, std::size_t>;

// `kept` may also list skills with a count of zero.
template <class Counts>
bool are_equal_counts(const Counts& kept, const CountsBySkill& counted) {
    CountsBySkill positive;
    for (const auto& [skill, count] : kept) {
        if (count > 0) positive.emplace(skill, count);
    }
    return positive == counted;
}

void check_tickets(const Works& works, const OpenTasks& open, Invariants& invariants) {
    // A task that joins another record of its key keeps the ticket of its first skill.
    CountsBySkill tickets;
    std::size_t all = 0;
    for (const auto& [task, work] : works) {
        if (!work.ticket) continue;
        ++tickets[(*work.ticket)->first];
        ++all;
    }
    invariants.require(all == open.size() && are_equal_counts(open.counts(), tickets),
                       "Announcer: the counts of open tasks equal their tickets");
}

void check_places(const Works& works, const WaitingLines& lines, const Backlog& backlog,
                  Invariants& invariants) {
    WaitingLines::Counts coming = backlog.coming_by_line();
    std::size_t present = 0;
    for (const auto& [task, work] : works) {
        if (!work.line) continue;
        const auto& [key, line] = **work.line;
        if (work.is_coming) {
            ++coming[key];
            continue;
        }
        ++present;
        invariants.require(line.present.contains({work.rank.offered, task}),
                           "Announcer: a present task has its place in its line");
    }
    std::size_t places = 0;
    for (const auto& [key, line] : lines.all()) {
        places += line.present.size();
        invariants.require(line.coming == coming[key],
                           "Announcer: a line counts the tasks that are coming to it");
    }
    invariants.require(places == present, "Announcer: every present place belongs to a task");
}

}  // namespace

void Announcer::check(Invariants& invariants) const {
    CountsBySkill rounds;
    std::size_t vouched = backlog_.count_vouched();
    for (const auto& [task, work] : works_) {
        work.check(invariants);
        const Epoch& epoch = work.epoch();
        invariants.require(task == work.record.id, "Announcer: a task is listed under its id");
        invariants.require(timers_.has(task), "Announcer: every task has a timer");
        invariants.require(
            work.stage == Stage::joining || (is_own(epoch) && epoch.term == work.term),
            "Announcer: only a joining task has an epoch of another term");
        invariants.require(work.permit == Permit::none || gated_.contains(work.record.spec.skill),
                           "Announcer: only tasks of gated skills have or await permits");
        if (work.round) ++rounds[work.record.spec.skill];
        if (work.is_vouched && work.is_unsold()) ++vouched;
    }
    invariants.require(vouched == checks_.vouched_count(),
                       "Announcer: a vouched task waits until the queue's version changes");
    invariants.require(timers_.size() <= works_.size(), "Announcer: every timer has a task");
    invariants.require(are_equal_counts(collecting_, rounds),
                       "Announcer: the counts of rounds equal the open rounds");
    check_tickets(works_, open_, invariants);
    check_queues(invariants);
    check_places(works_, lines_, backlog_, invariants);
    market_.check(invariants);
    lines_.check(invariants);
    backlog_.check(invariants);
}

// A task that waits for a worker in neither a queue nor the market would not get a free one.
void Announcer::check_queues(Invariants& invariants) const {
    for (const auto& [skill, queue] : queues_) {
        invariants.require(!queue.empty(), "Announcer: no queue is empty");
        for (const auto& [rank, task] : queue) {
            const Work* work = work_of(task);
            invariants.require(work != nullptr && work->stage == Stage::open &&
                                   work->rank == rank && work->record.spec.skill == skill,
                               "Announcer: a queue holds open tasks of its skill at their rank");
        }
    }
    const std::set<TaskId> surplus(surplus_.begin(), surplus_.end());
    std::size_t unqueued = 0;
    for (const auto& [task, work] : works_) {
        if (work.stage != Stage::open) continue;
        if (work.is_coming) {
            invariants.require(surplus.contains(task),
                               "Announcer: an open task beyond the window is about to be stored");
            continue;
        }
        const bool needs_worker =
            work.reason == WaitReason::no_worker || work.reason == WaitReason::no_agent;
        if (!needs_worker || work.awaits_permit()) continue;
        const auto queue = queues_.find(work.record.spec.skill);
        if (queue == queues_.end() || !queue->second.contains({work.rank, task})) ++unqueued;
    }
    invariants.require(unqueued == market_.size(),
                       "Announcer: a task that needs a worker is in its queue or in the market");
}

}  // namespace starling::auction
