// Custodian: what it tells the former coordinators and custodians of a task.
#include "auction/custodian/custodian.hpp"

#include <algorithm>

namespace starling::auction {
namespace {

// A coordinator that waits for a worker, or whose worker renews, sends nothing to the custodians.
// So it would not notice its successor.
void send_displacement(const Members& members, const TaskId& task, const Epoch& former,
                       const Epoch& epoch, Effects& out) {
    if (epoch <= former || former.granter == epoch.granter) return;
    if (!members.is_boot(former.granter, former.boot)) return;
    Granted notice;
    notice.task = task;
    notice.epoch = former;
    notice.verdict = GrantVerdict::lower;
    notice.highest = epoch;
    notice.electorate = members.vote_in();
    out.send(former.granter, notice);
}

}  // namespace

void Custodian::tell_displaced(const Custody& entry, const Epoch& epoch, Effects& out) const {
    if (entry.is_suspended() || entry.held) return;
    send_displacement(members_, entry.record.id, entry.highest, epoch, out);
}

void Custodian::tell_moved(const TaskId& task, const NodeId& node, Effects& out) {
    if (rehomed_.contains(task)) tell_moved(entries_.at(task), node, out);
}

void Custodian::tell_moved(const Custody& entry, const NodeId& node, Effects& out) {
    const auto& before = entry.record.before;
    if (node == members_.self()) return;
    // One that is a custodian still may have missed the move, and what came of it.
    if (std::find(before.begin(), before.end(), node) == before.end()) return;
    if (lacks_result(entry)) {
        static_cast<void>(await(entry, node, Return{}, out));
        return;
    }
    out.send(node,
             StoreResult{entry.record.id, entry.record.home, *entry.held, true, entry.attempts});
}

// A node that was only paused has seen no member go, so it has no reason to ask.
void Custodian::on_back(const NodeId& node, Effects& out) {
    for (const TaskId& task : rehomed_) tell_moved(entries_.at(task), node, out);
    for (const TaskId& task : unfinished_) {
        const Custody& entry = entries_.at(task);
        const auto last =
            std::find_if(entry.attempts.rbegin(), entry.attempts.rend(),
                         [&](const Attempt& each) { return each.epoch.granter == node; });
        if (last != entry.attempts.rend())
            send_displacement(members_, task, last->epoch, entry.highest, out);
    }
}

}  // namespace starling::auction
