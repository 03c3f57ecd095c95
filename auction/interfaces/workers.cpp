#include "auction/interfaces/workers.hpp"

#include "auction/auctions_step.hpp"

#include <utility>

namespace starling::auction {

Workers::Workers(Auctions& core, std::uint64_t seed)
    : Participant({core.members_, core.timing_, core.counters_, core.digests_}, core.long_results_,
                  core.log_reads_, seed),
      core_(core) {}

WorkerVerdict Workers::worker_waiting(const std::string& skill, WorkerId worker, Moment now,
                                      Effects& out, const SlotOwner& owner) {
    return core_.step(now, out, [&] {
        core_.announcer_.on_capacity();
        return Participant::worker_waiting(skill, worker, now.boot_time, owner);
    });
}

void Workers::worker_gone(WorkerId worker, Moment now, Effects& out) {
    core_.step(now, out, [&] { Participant::worker_gone(worker, now, out); });
}

ReportVerdict Workers::finish(const Award& award, Bytes result, Afterwards afterwards, Moment now,
                              Effects& out) {
    return core_.step(now, out, [&] {
        core_.announcer_.on_capacity();
        return Participant::finish(award, std::move(result), afterwards, now, out);
    });
}

ReportVerdict Workers::fail(const Award& award, const Fault& fault, Afterwards afterwards,
                            Moment now, Effects& out) {
    return core_.step(now, out, [&] {
        core_.announcer_.on_capacity();
        return Participant::fail(award, fault, afterwards, now, out);
    });
}

ReportVerdict Workers::suspend(const Award& award, LogChange change, Afterwards afterwards,
                               Moment now, Effects& out) {
    return core_.step(now, out, [&] {
        core_.announcer_.on_capacity();
        return Participant::suspend(award, std::move(change), afterwards, now, out);
    });
}

void Workers::revoke(const Award& award, Moment now, Effects& out) {
    core_.step(now, out, [&] { Participant::revoke(award, now, out); });
}

bool Workers::bid(const BidTicket& ticket, BidOutcome outcome, const Price& price, Moment now,
                  Effects& out) {
    return core_.step(
        now, out, [&] { return Participant::on_bid(ticket, outcome, price, now.boot_time, out); });
}

}  // namespace starling::auction
