// One round of quotes at the runner: it collects the answers of the nodes, then ranks the workers.
//
// Invariants:
//   I1  A worker that runs the task already, or has its result, wins.
//   I2  Otherwise the order is: a worker that has not just postponed this task, one that has not
//       failed it, the longest time since a postponement, one that continues its records, the
//       lowest score, the lowest load, a hash of task and worker. A bid without a score ranks last.
//   I3  Awards that this runner made since the round began are subtracted from the free slots.
//   I4  An open breaker excludes its worker only while a matching worker has a closed one.
//   I5  After a suspension, a task starts afresh only if no worker could continue it. A
//       rejected result counts as a failure of its agent instead, unless the task has effects.
//   I6  Another agent name continues a mixed task (Ownership) only if no worker of the owner's name
//       may, and that name has never declined it.
//   I7  An agent that has declined a task starts it afresh only while no other agent bids that has
//       not. Only such another agent exceeds the limit of fresh starts, and only to take the task
//       from an owner that has declined it. So each agent exceeds the limit at most once.
//
// Not thread safe.
#pragma once

#include "auction/messages/quote_messages.hpp"

#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>

namespace starling::auction {

// The results of a task's earlier attempts that affect its next round.
struct PastAttempts {
    std::set<WorkerKey> failed;
    std::map<WorkerKey, std::string> declined;  // within the last minute, with the reason
    // For so long the last attempt waits for a worker that has not failed the task.
    Duration waits_for_another{};
    std::vector<Attempt> postponed{};  // the oldest first; `rest` is what remains after an outage
    std::vector<Attempt> unable{};     // the oldest first
    std::optional<AttemptEnd> last_run{};  // how it ended

    Ownership ownership{};
    std::set<std::string> decliners{};  // agent names, in this life
    bool has_owner_declined = false;    // in any life
    std::set<std::string> rejected{};   // agent names (I5)
    bool was_rejected = false;          // the last run

    [[nodiscard]] static PastAttempts of(const Record& record, const Attempts& attempts, Moment now,
                                         const Ownership& ownership = {});

    [[nodiscard]] bool empty() const {
        return failed.empty() && declined.empty() && postponed.empty() && unable.empty();
    }
};

struct QuoteWinner {
    NodeId node;
    Boot boot;
    Standing standing{};
    WorkerName worker;
    Chosen chosen;
};

struct Ranking {
    QuoteTable table;
    std::optional<QuoteWinner> winner;
    std::optional<Duration> waits{};  // at most so long, for a resting or an unfailed worker
    std::size_t choices = 0;          // so many of the first rows could win
    bool despite_breaker = false;
    // The reason of an agent that has declined the task for good, if no other worker bids for it.
    std::optional<std::string> refusal{};

    // Makes one of the choices the winner and the first row. See BidBasis for `ceiling`.
    void choose(std::size_t row, std::optional<std::int64_t> ceiling);
    // Takes the win back.
    void withhold();
};

class QuoteRound {
public:
    QuoteRound(std::span<const NodeId> asked, std::size_t unasked, const Preference& preference,
               std::uint64_t tie_seed);

    // Returns false if the node was not asked, or has answered before.
    bool on_quotes(const NodeId& from, const Quotes& answer);
    void on_gone(const NodeId& node);

    void on_awarded(const WorkerKey& worker) { ++awarded_[worker]; }

    [[nodiscard]] bool has_awarded(const WorkerKey& worker) const {
        return awarded_.contains(worker);
    }

    // Whether a node runs the task already, or has its result.
    [[nodiscard]] bool has_holder() const;

    [[nodiscard]] bool has_all_answers() const { return silent_.empty(); }

    [[nodiscard]] const std::set<NodeId>& silent() const { return silent_; }

    // Whether a worker that has answered could take the task, now or when it has a free slot.
    [[nodiscard]] bool has_taker() const;

    // The table is moved out, so call this once.
    [[nodiscard]] Ranking rank(const PastAttempts& past);

private:
    void adjust(Quote& quote, const PastAttempts& past) const;
    void keep_answers_apart(const PastAttempts& past);
    void sort(const PastAttempts& past);
    void pick_winner(Ranking& ranking, const PastAttempts& past, bool has_another) const;

    Preference preference_;
    std::uint64_t tie_seed_;
    std::set<NodeId> silent_;
    std::map<NodeId, Standing> holders_;
    QuoteTable table_;
    std::map<WorkerKey, std::uint32_t> awarded_;
};

}  // namespace starling::auction
