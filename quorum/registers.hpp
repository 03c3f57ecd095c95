// The registers of one node: its voter if it is one, its proposers, its reads.  Knows names and
// tickets, nothing of leases, decisions or callers.
//
//   change(ticket) ──> Proposer of the name ──prepare, accept──> voters
//   read(ticket) ────> Reading ───────────────read───────────> voters, this node's own among them
//   list(ticket) ────> Listing ───────────────names_asked────> voters
//                                                take_finished() <── votes
//
// Invariants:
//   I1  Every ticket ends exactly once, at the latest at its deadline.
//   I2  A minority never gives a result: with too few voters everything ends no_quorum, or unknown
//       when an accept was sent.
//   I3  What the failure detector says (on_reachable) only shortens waiting.
//   I4  This node's own vote is a message to itself: it counts only once its record is durable.
//   I5  What this node asks for itself, so that names come free, has ticket 0 and is nobody's.
//   I6  A request is answered only under the electorate that both know, and only from a memory that
//       sits in it.  Whoever knows an older one is told.
//
// Not thread safe.
#pragma once

#include "base/effects.hpp"
#include "base/records.hpp"
#include "base/timers.hpp"
#include "quorum/acceptor.hpp"
#include "quorum/freeing.hpp"
#include "quorum/listing.hpp"
#include "quorum/proposer.hpp"
#include "quorum/reading.hpp"
#include "quorum/seating.hpp"

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <vector>

namespace starling::quorum {

inline constexpr Duration copy_report_period = std::chrono::seconds{1};

struct Setup {
    Voter self;                     // this node, and the journal it votes from if it is a voter
    Boot boot;                      // persisted before the core is made
    std::vector<Voter> voters;      // of the genesis
    std::uint64_t random_seed = 0;  // jitter only
    std::uint64_t register_bytes = limits::register_bytes;  // of all records, if it is a voter
    Duration seat_kept = limits::seat_kept;                 // of a voter that is away
};

// One operation on one register, until a deadline on this node's boot clock.
struct Request {
    Ticket ticket = 0;
    std::string name;
    Operation operation;
    BootTime deadline{};
};

// What became of a request for a vote.
enum class RequestVerdict : std::uint8_t {
    handled,      // see the voter's own verdict in the trace
    not_a_voter,  // this node is none, or has no seat
    outdated,     // one of both knows an older electorate
};

class Registers {
public:
    Registers(Setup setup, const RecordSource& records, Moment now, Effects& out);
    Registers(const Registers&) = delete;  // proposers point at the desk
    Registers& operator=(const Registers&) = delete;

    // Deadlines further away than limits::operation_lifetime are brought nearer.
    void change(Request request, Moment now, Effects& out);
    void read(Ticket ticket, const std::string& name, BootTime deadline, Moment now, Effects& out);
    void read(Reading wanted, Moment now, Effects& out);

    // Takes back a change that no accept has carried; its ticket then does not end. Returns whether
    // it did.
    bool withdraw(Ticket ticket, const std::string& name);

    // A voter has promised this round for the register.
    void on_promised(const std::string& name, std::uint64_t round);

    // A page of the names that there are.
    void list(Ticket ticket, NamesWanted wanted, BootTime deadline, Moment now, Effects& out);

    RequestVerdict on_prepare(const NodeId& from, const Prepare& message, Moment now, Effects& out);
    RequestVerdict on_accept(const NodeId& from, const Accept& message, Moment now, Effects& out);
    RequestVerdict on_read(const NodeId& from, const Read& message, Moment now, Effects& out);
    RequestVerdict on_names_asked(const NodeId& from, const NamesAsked& message, Moment now,
                                  Effects& out);
    RequestVerdict on_purge(const NodeId& from, const Purge& message, Moment now, Effects& out);

    VoteCounted on_promise(const NodeId& from, const Promise& message, Moment now, Effects& out);
    VoteCounted on_accepted(const NodeId& from, const Accepted& message, Moment now, Effects& out);
    VoteCounted on_conflict(const NodeId& from, const Conflict& message, Moment now, Effects& out);
    VoteCounted on_read_ok(const NodeId& from, const ReadOk& message, Moment now, Effects& out);

    VoteCounted on_names_told(const NodeId& from, const NamesTold& message, Moment now,
                              Effects& out);

    VoteCounted on_electorate(const NodeId& from, const ElectorateNews& message, Moment now,
                              Effects& out);
    VoteCounted on_seats(const NodeId& from, const Seats& message, Moment now, Effects& out);
    RequestVerdict on_compare(const NodeId& from, const Compare& message, Moment now, Effects& out);
    VoteCounted on_compared(const NodeId& from, const Compared& message, Moment now, Effects& out);

    // The record of a register whose value was on the disk. False: the tag is not of this folder.
    bool on_fetched(std::uint64_t tag, std::span<const ByteView> stored, Moment now, Effects& out);

    // Reads the values that are on the disk, and returns whether all are in memory. They stay there
    // for some seconds after the last call.
    [[nodiscard]] bool load_values(BootTime now, Effects& out);
    // The same at once, from the records that this object was made of.
    void load_values(const RecordSource& records, Effects& out);

    void use_value_cache(bool uses) { idle_.use_cache(uses); }

    // If this node votes, it changes the electorate to meet these wishes.
    void wish(Wishes wishes) { seating_.wish(std::move(wishes)); }

    void on_task_replica(const TaskReplica& replica) { seating_.on_task_replica(replica); }

    // This node's seat, if the memory in it belongs to this node's journal.
    [[nodiscard]] const Seat* own_memory() const { return seating_.own_memory(); }

    // This node cannot know how it voted: its memory is void, and it has another journal.
    void abstain(const JournalId& journal, Effects& out);

    // This node becomes the only voter, with these registers (recovery.hpp).
    // REQUIRES: the electorate seats it alone, and is this node's or follows it.
    void recover(const Electorate& electorate, std::uint64_t floor, StoredRegisters registers,
                 Moment now, Effects& out);

    // Whether this node sits in the electorate without the votes that it cast there.
    [[nodiscard]] bool has_lost_memory() const;

    // Whether so many voters are known to have lost theirs that no quorum can ever return.
    [[nodiscard]] bool needs_recovery() const;

    // The voters that the failure detector believes alive.  A node that gets a seat later counts
    // as alive until the next call.
    void on_reachable(std::span<const NodeId> alive);

    void on_round_trip(Duration farthest) { farthest_ = farthest; }

    // How long a request with this timeout may take. The default grows with the round trip.
    [[nodiscard]] Duration time_allowed(Duration timeout) const;

    // What the register of the electorate held.
    void adopt(const Electorate& electorate, Moment now, Effects& out);

    // This node's seat begins to vote, with an empty memory.  REQUIRES: it sits, and has none.
    void take_seat(const Handover& handed, Effects& out);

    void on_tick(Moment now, Effects& out);
    [[nodiscard]] std::optional<BootTime> next_deadline() const;

    [[nodiscard]] std::vector<Finished> take_finished();

    [[nodiscard]] std::vector<std::string> take_accepted() { return std::exchange(accepted_, {}); }

    [[nodiscard]] std::vector<std::string> take_transacted() {
        return std::exchange(transacted_, {});
    }

    // The next identifier for an operation of this node.
    [[nodiscard]] OpId next_id() { return {desk_.stream, ++sequence_}; }

    [[nodiscard]] const std::string& stream() const { return desk_.stream; }

    // Another node changes it, too.
    [[nodiscard]] bool is_contended(const std::string& name, BootTime now) const;

    void note_contended(const std::string& name, BootTime now) { desk_.note_contended(name, now); }

    // An operation that another node proposes, until it is back.  Of this node's own stream those
    // below own_done_below() are over.
    void note_away(const std::string& name, const OpId& id);
    void note_back(const std::string& name, const OpId& id);
    [[nodiscard]] std::uint64_t own_done_below(const std::string& name) const;

    // With another node that was asked to change something.
    [[nodiscard]] Duration patience() const { return 2 * Desk::patience(desk_.writes, 0); }

    [[nodiscard]] const Electorate& electorate() const { return desk_.electorate; }

    [[nodiscard]] bool is_reachable(const NodeId& voter) const;

    [[nodiscard]] std::size_t voters() const { return desk_.electorate.size(); }

    [[nodiscard]] std::span<const NodeId> voter_nodes() const { return desk_.electorate.nodes(); }

    [[nodiscard]] std::size_t needed() const { return desk_.electorate.majority(); }

    [[nodiscard]] std::size_t reachable() const { return desk_.answering; }

    // For people: the reachable voters, without those that are known to have lost their memory.
    [[nodiscard]] std::size_t able() const;

    // Those of them that do not still copy the tasks, as far as this node has heard.
    [[nodiscard]] std::size_t complete(BootTime now) const;
    [[nodiscard]] bool is_complete(const NodeId& node, BootTime now) const;

    [[nodiscard]] bool has_reported(const NodeId& node, BootTime since) const {
        return seating_.has_reported(node, since);
    }

    // A voter that copies the tasks sends this to its links, at least every copy_report_period.
    [[nodiscard]] Seats report() const { return seating_.report(); }

    // For the registers and strict keys of users, as long as this node has its seat.
    void know_removals(IsRemoved is_removed) { desk_.is_removed = std::move(is_removed); }

    void set_data_room(std::uint64_t bytes) {
        if (acceptor_) acceptor_->set_data_room(bytes);
    }

    [[nodiscard]] const Acceptor* acceptor() const { return acceptor_ ? &*acceptor_ : nullptr; }

private:
    struct Named {
        Proposer proposer;
        std::uint64_t used = 0;  // when it was last given work, in calls
    };

    template <class Message, class Handle>
    VoteCounted with_proposer(const Message& message, Moment now, Handle handle);
    [[nodiscard]] RequestVerdict judge(const NodeId& from, std::uint64_t epoch, Effects& out);
    // Returns whether the request waits for the value of its register.
    template <class Message>
    [[nodiscard]] bool parks(const NodeId& from, const Message& message, Effects& out);

    void note_use(const std::string& name) { idle_.note_use(name, acceptor_->movable_bytes(name)); }

    void announce(const Electorate& before, Effects& out) const;
    void count_reachable();
    [[nodiscard]] bool can_vote(const NodeId& node) const;
    void restart_attempts(Moment now, Effects& out);
    void leave_seat(Effects& out);
    void refuse(const Request& request, Reason reason, Effects& out);
    void submit(Request request, Moment now, Effects& out);
    Proposer& proposer_of(const std::string& name);
    void forget_idle();
    void note_record(const std::string& name);
    void look_after_names(Moment now, Effects& out);
    void purge_ended(Moment now, Effects& out);
    void rearm(const std::string& name, const Proposer& proposer);
    void look_at(std::uint64_t sequence, Moment now, Effects& out);
    void end_read(std::uint64_t sequence, Finished finished);
    void look_at_listing(std::uint64_t sequence, Moment now, Effects& out);

    Desk desk_;
    std::uint64_t register_bytes_;
    Duration farthest_{};  // the longest round trip to a member
    std::vector<NodeId> away_;
    std::set<NodeId> without_memory_;     // as they said in this epoch
    std::map<NodeId, BootTime> copying_;  // new voters, and until when they count as copying
    Seating seating_;
    std::optional<Acceptor> acceptor_;
    IdleValues idle_;
    BootTime values_needed_until_{};
    std::optional<Freeing> freeing_;       // of a voter
    std::vector<std::string> accepted_;    // plain names, as programs call them
    std::vector<std::string> transacted_;  // the same of intents and decision slots
    std::uint64_t sequence_ = 0;           // operations and reads of this boot
    std::uint64_t calls_ = 0;
    std::size_t waiting_ = 0;  // operations in all proposers
    std::map<std::string, Named> proposers_;
    std::map<std::uint64_t, Reading> readings_;
    std::map<std::uint64_t, Listing> listings_;
    Timers<std::string> proposer_timers_;
    Timers<std::uint64_t> reading_timers_;
    Timers<std::uint64_t> listing_timers_;
};

}  // namespace starling::quorum
