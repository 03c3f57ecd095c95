// The proposer's side of one task's single-decree Paxos, whose acceptors are the task's custodians.
// It holds the ballot and counts the answers. The announcer sends the requests.
//
// A phase is one request to the custodians: to record the task, to grant an epoch, to store the
// head of the step log, or to store the outcome.
//
// Invariants:
//   I1  An answer counts only in the phase that it answers, and each custodian counts once.
//   I2  Of the outcomes that the grants of an epoch show, the one with the highest epoch is kept.
//
// Not thread safe.
#pragma once

#include "auction/task/task.hpp"
#include "base/moment.hpp"

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>

namespace starling::auction {

class Proposer {
public:
    // If the same key has other records, the proposer yields to `winner`, or else judges again at
    // `until`. The pointer is valid until the next change of the proposer.
    struct Ruling {
        const Record* winner = nullptr;
        BootTime until{};
    };

    [[nodiscard]] const Epoch& epoch() const { return epoch_; }

    // Continues from an epoch that exists already, such as the first one of a record.
    void adopt(const Epoch& epoch) { epoch_ = epoch; }

    // Takes the next epoch. The outcome that was found stays, because the new record carries it.
    void advance(const NodeId& self, Boot boot, std::uint64_t term);
    // Takes the next epoch, whose grants decide anew which outcome must be stored.
    void prepare(const NodeId& self, Boot boot, std::uint64_t term);

    // Counts that a live node has outbid this one, and returns how often that happened before.
    std::size_t count_contest() { return contests_++; }

    void forget_answers();

    void on_ack(const NodeId& from) { acks_.insert(from); }

    // A custodian that lacked the pieces of a result may have received them since.
    void on_stored(const NodeId& from);

    void on_refusal(const NodeId& from) { refusals_.insert(from); }

    void on_unknown(const NodeId& from) { strangers_.insert(from); }

    [[nodiscard]] bool has_acked(const NodeId& node) const { return acks_.contains(node); }

    [[nodiscard]] std::size_t ack_count() const { return acks_.size(); }

    [[nodiscard]] bool has_majority(std::size_t majority) const;
    [[nodiscard]] bool can_reach(std::size_t majority, const Record& own) const;
    [[nodiscard]] bool is_unknown_to_all(const Record& own) const;

    // A grant has shown this outcome. One of an earlier life than `own` does not count.
    void on_outcome(const Held& held, const Record& own);

    // Makes the record carry this outcome, so that whoever takes the task over finds it.
    void carry(const Outcome& outcome) { found_ = Held{epoch_, outcome}; }

    // The outcome that must be stored instead of any other.
    [[nodiscard]] const std::optional<Held>& found() const { return found_; }

    // `from` holds another record of the key, which another node was offered at the same time.
    void on_rival(const NodeId& from, const Record& rival, BootTime now);
    void forget_rival(const NodeId& from);
    void forget_rivals();

    [[nodiscard]] bool has_rivals() const { return !rivals_.empty(); }

    // REQUIRES: has_rivals().
    [[nodiscard]] Ruling judge_rivals(const Record& own, std::size_t majority, Duration patience,
                                      BootTime now) const;

private:
    Epoch epoch_;
    std::optional<Held> found_;
    std::size_t contests_ = 0;

    // The answers in this phase.
    std::set<NodeId> acks_;
    std::set<NodeId> refusals_;        // They are overloaded, or lack the pieces of the result.
    std::set<NodeId> strangers_;       // They do not know the task.
    std::map<NodeId, Record> rivals_;  // The key is the custodian that holds the rival.
    BootTime rivals_since_{};
};

}  // namespace starling::auction
