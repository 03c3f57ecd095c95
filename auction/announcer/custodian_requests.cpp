#include "auction/announcer/custodian_requests.hpp"

#include "auction/messages/log_messages.hpp"
#include "auction/messages/messages.hpp"
#include "auction/task/timing.hpp"
#include "base/assert.hpp"
#include "base/buggify.hpp"
#include "base/limits.hpp"

#include <algorithm>

namespace starling::auction {

// A record that nobody has yet, and an outcome, are put to few at first.
bool CustodianRequests::is_thrifty(const Work& work) {
    const bool fresh = work.stage == Stage::recording && !work.acknowledged;
    return work.repetitions == 0 && (fresh || work.stage == Stage::storing);
}

// Which custodians are asked now.  At first as many as must answer, three at least, this node
// before all others; everybody as soon as one of them objects, goes, or keeps silent for
// widen_after.  So the long list of a key costs no more copies than the short one of a task
// without.
std::vector<NodeId> CustodianRequests::audience(const Work& work, BootTime now) const {
    const NodeId& self = members_.self();
    std::vector<NodeId> nodes;
    for (const NodeId& node : work.record.custodians) {
        const bool reachable = !members_.is_away(node, now);
        const bool waits = node == self && asks_self_once_ && work.repetitions > 0;
        if (reachable && !waits && !work.proposer.has_acked(node)) nodes.push_back(node);
    }
    const std::size_t enough = std::max(members_.majority_of(work.record), limits::custodians);
    if (STARLING_BUGGIFY(custodians_in_reverse)) std::ranges::reverse(nodes);
    const bool all = !is_thrifty(work) || STARLING_BUGGIFY(custodians_all_at_once);
    if (all || nodes.size() <= enough) return nodes;
    std::stable_partition(nodes.begin(), nodes.end(),
                          [&](const NodeId& node) { return node == self; });
    nodes.resize(enough);
    return nodes;
}

void CustodianRequests::send_one(const Work& work, const NodeId& to, BootTime now,
                                 Effects& out) const {
    const TaskId task = work.record.id;
    if (work.stage == Stage::granting) {
        out.send(to, Grant{task, work.record.home, work.epoch(), work.attempts});
    } else if (work.stage == Stage::writing) {
        out.send(to, LogWrite{task, work.head, work.segment});
    } else if (work.stage == Stage::storing) {
        STARLING_ASSERT(work.outcome.has_value());
        const Held held{work.epoch(), *work.outcome};
        out.send(to, StoreResult{task, work.record.home, held, false, work.attempts});
    } else {
        send_record(work, to, now, out);
    }
}

void CustodianRequests::send_record(const Work& work, const NodeId& to, BootTime now,
                                    Effects& out) const {
    const bool first = work.record.home.generation == 1 && !work.acknowledged;
    // A replica that lost its disk may have granted an earlier request for a task without a key.
    const bool asked = work.repetitions > 0 || work.stage == Stage::joining;
    const bool again = !work.record.spec.is_named() && asked;
    const bool offers = work.stage == Stage::recording || work.stage == Stage::joining;
    const bool fresh = first && offers && !again;
    out.send(to, RecordTask{work.record, work.epoch(), fresh, left_until(work.deadline, now),
                            work.proposer.found(), work.attempts});
}

void CustodianRequests::withdraw(const Work& work, Effects& out) const {
    const Cancel cancel{work.record.id, work.epoch(), CancelPurpose::withdraw};
    for (const NodeId& node : work.record.custodians) out.send(node, cancel);
}

// A custodian knows that the outcome was accepted: those that missed the news are told, and those
// that took the record from this node just now.
void CustodianRequests::spread_accepted(const Work& work, const Held& held, Effects& out) const {
    const StoreResult news{work.record.id, work.record.home, held, true, work.attempts};
    for (const NodeId& node : work.record.custodians) {
        if (members_.is_alive(node)) out.send(node, news);
    }
}

}  // namespace starling::auction
