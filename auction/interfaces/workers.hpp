// The interface through which services manage a local worker's slots, reports and steps.
//
// This class is the node's Participant, of which a service sees no frames and no timers. A function
// that may concern the other parts passes through Auctions::step. The others are the participant's
// own, and participant/participant.hpp describes both kinds.
//
// Not thread safe.
#pragma once

#include "auction/participant/participant.hpp"

#include <string>

namespace starling::auction {

class Auctions;

class Workers : private Participant {
public:
    Workers(Auctions& core, std::uint64_t seed);

    WorkerVerdict worker_waiting(const std::string& skill, WorkerId worker, Moment now,
                                 Effects& out, const SlotOwner& owner = {});
    void worker_gone(WorkerId worker, Moment now, Effects& out);
    ReportVerdict finish(const Award& award, Bytes result, Afterwards afterwards, Moment now,
                         Effects& out);
    ReportVerdict fail(const Award& award, const Fault& fault, Afterwards afterwards, Moment now,
                       Effects& out);
    ReportVerdict suspend(const Award& award, LogChange change, Afterwards afterwards, Moment now,
                          Effects& out);
    void revoke(const Award& award, Moment now, Effects& out);
    // The answer of a bid function: see Quoter::on_bid.
    bool bid(const BidTicket& ticket, BidOutcome outcome, const Price& price, Moment now,
             Effects& out);

    // ---- slots
    using Participant::drain_agent;
    using Participant::roster;
    using Participant::set_lent;

    // ---- runs
    using Participant::ancestors_under;
    using Participant::closing_logs;
    using Participant::durable_run_of;
    using Participant::expect_progress;
    using Participant::follow_run;
    using Participant::has_check;
    using Participant::has_discarded_runs;
    using Participant::log_of;
    using Participant::note_activity;
    using Participant::progress;
    using Participant::set_retries;
    using Participant::set_waits;
    using Participant::standing_of;
    using Participant::takeover_of;
    using Participant::write_log;

    // ---- news since the last take
    using Participant::has_log_news;
    using Participant::take_assignments;
    using Participant::take_bids_wanted;
    using Participant::take_log_news;
    using Participant::take_settled;
    using Participant::take_stopped;
    using Participant::take_stuck;

private:
    friend class Auctions;

    Auctions& core_;
};

}  // namespace starling::auction
