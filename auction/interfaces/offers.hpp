// The interface through which services offer, await, show and cancel a client's tasks.
//
// A request names its call, and the response is among the news of a later take.
//
// Not thread safe.
#pragma once

#include "auction/announcer/announcer.hpp"
#include "auction/listing/ledger.hpp"
#include "auction/news.hpp"
#include "auction/results/pickups.hpp"

#include <optional>
#include <vector>

namespace starling::auction {

class Auctions;

class Offers {
public:
    explicit Offers(Auctions& core);

    // It retries a dead letter of its key, unless that would begin a life above `life_max`.
    Offered offer(const TaskSpec& spec, CallId call, Moment now, Effects& out,
                  std::uint32_t life_max = Epoch::last_life);
    AskVerdict wait(CallId call, const TaskId& task, Moment now, Effects& out);
    AskVerdict cancel(const Cancellation& asked, const TaskId& task, Moment now, Effects& out);
    // Begins the next life of a task that show() told to be dead; `call` gets an Acknowledged.
    void retry(const DeadLetter& letter, CallId call, Moment now, Effects& out);
    // The same, but the life begins afresh, with this offer.
    Offered restart(const DeadLetter& letter, const TaskSpec& spec, CallId call, Moment now,
                    Effects& out);
    // Nobody needs it any more; `call` gets a CancelAnswer.
    void drop(const DeadLetter& letter, CallId call, Moment now, Effects& out);
    AskVerdict show(CallId call, const TaskId& task, Moment now, Effects& out,
                    Ledger::Purpose purpose = Ledger::Purpose::show);
    AskVerdict list(CallId call, const ListRequest& request, Moment now, Effects& out);
    // `call` gets a BidsCollected. Returns false if too many rounds are open.
    bool collect_bids(CallId call, const TaskSpec& spec, Moment now, Effects& out);
    // The caller is gone.
    void forget(CallId call);
    // The same in constant time, for a call that has only offered this task and waited for it.
    void forget_offer(CallId call, const TaskId& task);

    // For showing a task. Returns the number of a read, whose entries are empty if it fails.
    // REQUIRES: the tip has segments.
    [[nodiscard]] std::uint64_t read_last_steps(const TaskId& task, const LogTip& tip,
                                                std::uint32_t segments);
    [[nodiscard]] std::optional<LogEntries> take_steps_read(std::uint64_t read);

    // Whether handlers may still work on an ended task, or below it. `shown` has sought them.
    [[nodiscard]] bool may_have_handlers(const Shown& shown, Moment now) const;

    // ---- news since the last take
    [[nodiscard]] std::vector<Acknowledged> take_acknowledged() {
        return announcer_.take_acknowledged();
    }

    [[nodiscard]] std::vector<Awarded> take_awarded() { return announcer_.take_awarded(); }

    [[nodiscard]] std::vector<Ranked> take_ranked() { return announcer_.take_ranked(); }

    [[nodiscard]] std::vector<Setback> take_setbacks() { return announcer_.take_setbacks(); }

    [[nodiscard]] std::vector<Completion> take_completions() {
        return announcer_.take_completions();
    }

    [[nodiscard]] std::vector<BidsCollected> take_bids_collected() {
        return announcer_.take_bids_collected();
    }

    [[nodiscard]] std::vector<Listed> take_listed() { return ledger_.take_listed(); }

    [[nodiscard]] std::vector<Finished> take_finished() { return pickups_.take<Finished>(); }

    [[nodiscard]] std::vector<CancelAnswer> take_cancelled() {
        return pickups_.take<CancelAnswer>();
    }

    [[nodiscard]] std::vector<Shown> take_shown() { return pickups_.take<Shown>(); }

private:
    Auctions& core_;
    Announcer& announcer_;
    Ledger& ledger_;
    Pickups& pickups_;
};

}  // namespace starling::auction
