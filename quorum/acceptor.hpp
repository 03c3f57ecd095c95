// One voter's memory: which ballot it promised and which it accepted, per register.
//
//   prepare(b) ── b above everything promised ──> promise(b)     no record: the ceiling covers it
//   accept(b)  ── b not below the promise ──────> accepted(b)    once durable (gates)
//
// Invariants:
//   I1  The accepted ballot and the promise of a register never fall.
//   I2  A promise is below the durable ceiling.  After a restart everything below the ceiling of
//       that moment counts as promised, so forgotten promises are kept.
//   I3  Strict rounds: a ballot is promised only if its round is above the accepted one's.
//   I4  Accepting a ballot raises the promise and never lowers it, duplicates included.
//   I5  One ballot, one state: the same ballot again is answered again if the state is the same.
//   I6  Names are bounded by their pools (room.hpp); what exists may still change and end when
//       there is no room.  Promises without a record are folded into a common floor.
//   I7  `unchanged` of a lease is at most the time since this voter, in this process, first kept
//       the lease as it is.
//   I8  A name's record is dropped only if it is over, as the ballot left it that all voters
//       accepted, and nothing higher is promised.  An absent name counts as promised up to a floor
//       that is durable with the drop, and told with each promise.
//
//   I9  A memory that takes a seat begins above all that the others have seen: their floor is its
//       own, and of results that left a window it says that it may have dropped them.
//   I10 A record that names older rules than those accepted here is refused, unless it was made
//       before (record.hpp).  Each promise tells the version of the rules.
//   I11 The value of a plain register may be on the disk alone (idle_values.hpp). No request for
//       that register comes here until it has been read back.
//
// Promises, votes and reads leave through gates, so nobody sees what is not durable.  Not thread
// safe.
#pragma once

#include "base/effects.hpp"
#include "base/ids.hpp"
#include "base/moment.hpp"
#include "base/records.hpp"
#include "quorum/idle_values.hpp"
#include "quorum/kept_results.hpp"
#include "quorum/messages.hpp"
#include "quorum/recovery.hpp"
#include "quorum/room.hpp"
#include "quorum/seat_messages.hpp"

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

namespace starling::quorum {

// In Table::meta: below which round promises are kept (I2).
inline constexpr std::string_view promise_ceiling_key = "promise_ceiling";

// Beside it: up to which rounds names came free (I8).
inline constexpr std::string_view freed_floor_key = "freed_floor";

// Beside them: which memory this is, if it is not the first of its journal (I9).
inline constexpr std::string_view memory_key = "seat_memory";

// Of the records in this journal.
[[nodiscard]] JournalId memory_in(const RecordSource& records, const JournalId& journal);

enum class VoterVerdict : std::uint8_t {
    promised,
    accepted,
    repeated,        // the same again: answered again
    shown,           // a read
    refused,         // answered with a conflict
    foreign_ballot,  // of another proposer than the sender
    ballot_reused,   // with another state than the one accepted
    round_too_far,
    damaged,  // the records could not be read back: this voter does not vote
};

class Acceptor {
public:
    // Reads back what was accepted with this memory.
    Acceptor(const Voter& self, const RecordSource& records, Moment now, Effects& out,
             std::uint64_t bytes_max = limits::register_bytes);

    // Begins empty, with what the others handed over.
    Acceptor(const Voter& self, const Handover& handed, Effects& out, std::uint64_t bytes_max);

    VoterVerdict on_prepare(const NodeId& from, const Prepare& message, BootTime now, Effects& out);
    VoterVerdict on_accept(const NodeId& from, const Accept& message, BootTime now, Effects& out);
    VoterVerdict on_read(const NodeId& from, const Read& message, BootTime now, Effects& out);
    VoterVerdict on_names_asked(const NodeId& from, const NamesAsked& message, BootTime now,
                                Effects& out) const;

    VoterVerdict on_compare(const NodeId& from, const Compare& message, BootTime now, Effects& out);

    // Of the names that were dropped; of others nothing changes.
    std::size_t on_purge(const NodeId& from, const Purge& message, BootTime now, Effects& out);

    // From when on a name may come free as it stands here; nothing: it is in use, or free.
    [[nodiscard]] std::optional<BootTime> over_at(const std::string& name) const;
    // When the retention of the decision under this name ends; nothing: it holds no decision.
    [[nodiscard]] std::optional<BootTime> retained_until(const std::string& name) const;
    [[nodiscard]] Duration retention() const;  // of closed decisions
    [[nodiscard]] std::vector<std::string> names() const;

    // For the walk (walk.hpp): the name at this index, and up to `most` records after a name.
    [[nodiscard]] std::string name_at(std::size_t index) const;
    [[nodiscard]] std::vector<Compare::Name> names_after(const std::string& name,
                                                         std::size_t most) const;
    [[nodiscard]] std::uint64_t bytes_of(const std::string& name) const;

    [[nodiscard]] const KeptResults& results() const { return results_; }

    [[nodiscard]] bool is_damaged() const { return damaged_ > 0; }

    [[nodiscard]] const Voter& self() const { return self_; }

    // For who takes a seat.
    [[nodiscard]] Handover handover() const;

    // Its records are void: this turn erases them.
    void erase(Effects& out) const;

    // I11. The size of a value that is in memory and may leave it; otherwise 0.
    [[nodiscard]] std::size_t movable_bytes(const std::string& name) const;
    void leave_on_disk(const std::string& name);
    // `stored` is the register's record. If it is another than expected, this voter is damaged.
    void read_back(const std::string& name, ByteView stored, Effects& out);

    [[nodiscard]] const std::set<std::string_view>& on_disk() const { return on_disk_; }

    // For forced recovery (recovery.hpp).  restore() stores a state without a vote.
    // REQUIRES: on_disk() is empty.
    void store_all(Effects& out) const;
    void add_newer_to(StoredRegisters& registers) const;

    void restore(const Accept& message, BootTime now, Effects& out) { store(message, now, out); }

    [[nodiscard]] std::size_t size() const { return records_.size(); }

    // Of all records, about as much as they take in memory.
    [[nodiscard]] std::uint64_t bytes() const { return room_.all(); }

    [[nodiscard]] const Room& room() const { return room_; }

    void set_data_room(std::uint64_t bytes) { room_.set_data_size(bytes); }

    [[nodiscard]] const Forgotten& floor() const { return floor_; }

    // For checks: what stands under a name, zero ballots when nothing does.
    [[nodiscard]] Ballot accepted(const std::string& name) const;
    [[nodiscard]] Ballot promised(const std::string& name) const;

    // The lease under a name, or null, and since when it is as it is.
    [[nodiscard]] std::pair<const Lease*, BootTime> lease_under(const std::string& name) const {
        const auto found = records_.find(name);
        if (found == records_.end()) return {};
        return {std::get_if<Lease>(&found->second.state.snapshot.contents), found->second.since};
    }

    // Null if no transaction holds the register here.
    [[nodiscard]] const Intent* intent_under(const std::string& name) const {
        const auto found = records_.find(name);
        return found == records_.end() ? nullptr : found->second.state.snapshot.intent.get();
    }

    // Of the state that stands under a name; 0: none does.
    [[nodiscard]] std::uint64_t version(const std::string& name) const;

    [[nodiscard]] std::uint64_t ceiling() const { return ceiling_; }

    // Up to this round every name counts as promised.
    [[nodiscard]] std::uint64_t promised_for_all() const { return restart_floor_.round; }

private:
    struct Record {
        Ballot accepted;
        Ballot promised;
        bool reserved = false;  // promised to the proposer of the accepted ballot, for later
        State state;
        BootTime since{};  // from then on the contents are as they are
        BootTime kept{};   // the same of the whole state; of what was read back, by the wall clock
        std::uint64_t bytes = 0;
    };

    // A promise to a name without a record, and the floor when it was given first: the name did not
    // come free since.
    struct Waiting {
        Ballot promised;
        Forgotten floor;
    };

    // Says what stands under the message's name, and how long a lease is unchanged.
    template <class Message>
    void show(Message message, BootTime now, const NodeId& to, Effects& out) const;

    [[nodiscard]] std::optional<NamesTold::Name> told_of(const std::string& name,
                                                         const Record& record,
                                                         const NamesAsked& asked,
                                                         BootTime now) const;
    void load(ByteView key, ByteView value, Moment now);
    void raise_ceiling(std::uint64_t round, Effects& out);
    void promise_all_up_to(std::uint64_t round, Effects& out);
    void forget_results_up_to(std::uint64_t round, Effects& out);
    void promise(const std::string& name, const Ballot& ballot);
    void fold_promises();
    void store(const Accept& message, BootTime now, Effects& out);
    void refuse(const NodeId& to, const std::string& name, const Ballot& ballot, bool is_full,
                Effects& out) const;
    [[nodiscard]] Refusal refusal_of(const std::string& name) const;
    [[nodiscard]] bool is_full_for(const std::string& name) const;
    [[nodiscard]] bool is_full_for(const Accept& message) const;
    [[nodiscard]] bool breaks_rules(const Accept& message) const;
    [[nodiscard]] bool is_promised_above(const Record& record, const Ballot& ballot) const;
    bool drop(const std::string& name, const Ballot& ballot, Effects& out);
    void count_bytes(std::string_view name, Record& record, std::uint64_t bytes);
    VoterVerdict on_same_ballot(const NodeId& from, const Accept& message, Record& record,
                                Effects& out);
    // `promised` when nothing is wrong with the request as such.
    [[nodiscard]] VoterVerdict unusable(const NodeId& from, const Ballot& ballot,
                                        std::uint64_t highest_round) const;

    Voter self_;
    std::map<std::string, Record, std::less<>> records_;
    std::map<std::string, Waiting, std::less<>> waiting_;
    std::set<std::string_view> on_disk_;  // I11; they point into records_
    KeptResults results_;
    Room room_;
    std::uint64_t highest_round_ = 0;  // accepted
    Forgotten floor_;                  // up to which rounds names came free (I8)
    Ballot absent_floor_;              // what every name without a record counts as promised to
    Ballot restart_floor_;             // what every name counts as promised to
    std::uint64_t ceiling_ = 0;        // durable once the frames of this turn leave
    Decoder decoder_;
    std::size_t damaged_ = 0;
};

}  // namespace starling::quorum
