// Acknowledges a message without owning its partition: for an acknowledgement by id, and for a
// delivery that the mailbox's group has forgotten after a restart or a rebalance.
//
// It is a compare-and-set of the partition's record, which adds the message to the checkpoint and
// the receipt and the reply to the outputs. The owner's own commit then conflicts, and the owner
// finds the message in the checkpoint.
//
// Invariants:
//   I1  Checkpoint, receipt and reply are one commit, and a message has at most one such commit.
//   I2  Outputs leave the record only after a write that contains them has been replicated.
//   I3  A checkpoint lists at most `ahead_max` single messages. The floors pass a message only if
//       it is acknowledged or has expired.
//   I4  A message and its twins are one message: a commit has all that this node knows.
//
// Errors: no_quorum, conflict, value_too_long, overloaded. Not thread safe.
#pragma once

#include "gossip/gossip.hpp"
#include "node/calls/state.hpp"
#include "node/kit/service.hpp"
#include "node/services/groups/mail/mail_index.hpp"
#include "node/services/groups/records/group_records.hpp"

#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>

namespace starling::node {

class MailCommits {
public:
    static constexpr std::size_t ahead_max = 512;

    struct Commit {
        CallId call;
        StoredMail message;
        MailReport report;                   // an acknowledgement or a rejection
        bool waits_for_quorum = false;       // for as long as the call lasts
        MailIndex::Then<Result<bool>> then;  // false: it was acknowledged before
        bool is_by_id = false;               // and not the report of a delivery
        int conflicts = 0;
        bool may_be_committed = false;  // a write ended with an unknown outcome
    };

    MailCommits(const Cores& cores, MailIndex& index)
        : store_(cores.store),
          gossip_(cores.gossip),
          calls_(cores.calls),
          departed_(cores.departed),
          index_(index) {}

    void add(Commit commit);

    // Whether this node's replica of the checkpoint has the message, or one of its twins.
    [[nodiscard]] bool is_committed(const crdt::StoredEvent& message, Effects& out,
                                    const MailTwins& twins = {}) const;

    void on_call_ended(CallId call);
    void on_tick(const Turn& turn);
    [[nodiscard]] std::optional<BootTime> next_deadline() const;

private:
    struct Partition {
        std::deque<Commit> commits;  // the first is in progress
        bool is_busy = false;        // with a write, or with fold()
        BootTime due{};
        std::uint64_t replicated = 0;  // I2: the outputs before this number are
        std::optional<std::pair<std::string, Checkpoint>> folded;  // of this version of the record
        MailTwins twins;
        std::uint64_t twins_at = 0;  // the log's mixed_end() when they were read; a twin moves it
    };

    struct Fold;

    void step(const std::string& key, const Turn& turn);
    void read_twins(const std::string& key, const Turn& turn);
    void commit(const std::string& key, SlotRecord record, const std::string& version,
                const Turn& turn);
    // `acknowledges`: the record has the first commit. `outputs_end`: its next_output().
    void write(const std::string& key, WriteStep step, bool acknowledges,
               std::uint64_t outputs_end);
    void finish(const std::string& key, Result<bool> result, const Turn& turn);

    // I3. Without a consumer nothing else raises the floors of a checkpoint.
    void fold(const std::shared_ptr<Fold>& fold, const Turn& turn);
    void fold_rows(const std::shared_ptr<Fold>& fold, const MailRows& page, const Turn& turn);

    crdt::Store& store_;
    const gossip::Gossip& gossip_;
    ServiceCalls& calls_;
    DepartedFloors& departed_;
    MailIndex& index_;
    std::map<std::string, Partition> partitions_;  // by the key of the record
};

}  // namespace starling::node
