// The state that all nodes share: one space of keys, replicated as signed batches per origin.
//
//   write ──> values, open batch ──seal()──> log + heads (the same turn, one commit) ──> links
//                                                ^                                        │
//                                                │                        each forwards once
//   on_batches ── known? ── signature? ── in order? ── deps here? ────────────────────────┘
//                  │dup       │refused      └── no: waits; the sender is asked for what is missing
//
//   roots differ ──on_reconcile──> heads ──> want ──> stored batches, until nothing is missing
//                                                └─ gone ──> a snapshot of the state
//
// Invariants:
//   I1  A batch takes effect as a whole, after everything its writer had seen, once.
//   I2  Equal roots mean equal logs, and equal logs mean equal values.
//   I3  A value that was deleted or overwritten never comes back: its dot is covered and not live.
//   I4  A start from the journal gives the same values and the same root.
//   I5  Two batches for one dot stop their origin for good (frozen) and are kept as evidence.
//   I6  Writes of one turn share a batch.  Nothing of others takes effect while one is open, and
//       whoever hands on the turn's effects has sealed it.
//
// Not thread safe.
#pragma once

#include "base/crypto.hpp"
#include "base/effects.hpp"
#include "base/hlc.hpp"
#include "base/invariants.hpp"
#include "base/limits.hpp"
#include "base/moment.hpp"
#include "base/records.hpp"
#include "crdt/applied_batches.hpp"
#include "crdt/catch_up.hpp"
#include "crdt/copy_waits.hpp"
#include "crdt/event_gaps.hpp"
#include "crdt/event_log.hpp"
#include "crdt/event_streams.hpp"
#include "crdt/given_ids.hpp"
#include "crdt/given_snapshots.hpp"
#include "crdt/messages.hpp"
#include "crdt/origins.hpp"
#include "crdt/pace.hpp"
#include "crdt/pieces.hpp"
#include "crdt/pulls.hpp"
#include "crdt/purge.hpp"
#include "crdt/retirement.hpp"
#include "crdt/serves.hpp"
#include "crdt/stale_twins.hpp"
#include "crdt/taken_snapshot.hpp"
#include "crdt/values.hpp"
#include "crdt/volatile_order.hpp"
#include "crdt/volumes.hpp"
#include "crdt/waiting.hpp"

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

namespace starling::crdt {

struct Setup {
    SigningKey key;
    Boot boot;                                    // persisted before the store is made
    std::uint64_t log_bytes = limits::log_bytes;  // of batches that are stored
    Duration log_age{};                           // stored for about so long; 0: no matter
    std::uint64_t random_seed = 0;                // keeps others from choosing names that collide
    EventLog::Budget events{limits::log_bytes / limits::event_bytes_part, limits::events_kept};
    Swap* swap = nullptr;  // for large snapshots; it outlives the store
};

struct WriteInfo {
    std::string agent;
    std::string reason;
    std::string trace;
    std::string idempotency_key;
    std::uint64_t copies = 1;  // above 1: take_copies() tells when so many nodes hold the batch
    std::size_t bytes_max = limits::batch_bytes;  // of its batch with the pieces
};

// Ordered: a frame with several batches answers with the worst.
enum class BatchVerdict : std::uint8_t {
    applied,
    waiting,  // for an earlier batch or a dependency, which was asked for
    duplicate,
    no_room,  // to wait; it will be asked for again
    malformed,
    bad_signature,
    frozen,                // the origin forked before
    forked,                // this batch contradicts the log
    too_many_origins = 9,  // numbers stand in traces
};

enum class HeadsVerdict : std::uint8_t { level, behind, suspicious };

enum class CopiesVerdict : std::uint8_t { counted, not_mine };

// Whom a writer's own links lead to.
enum class Reach : std::uint8_t {
    some,  // they pass its batches on
    all,   // nobody need: in a full mesh that saves all but N - 1 of N * (N - 1) frames
};

class Store {
public:
    // Reads back what the node knew.  `verifier` outlives the store.
    Store(const Setup& setup, const Verifier& verifier, const RecordSource& records, Moment now);

    // Takes effect at once, as a whole, and joins the open batch, which goes to `links`.  Gives the
    // version token of its last operation; of a write whose idempotency key is known that of the
    // first (given_ids.hpp).  On failure no value changed.
    [[nodiscard]] Result<Dot> write(std::vector<Operation> operations, const WriteInfo& info,
                                    std::span<const NodeId> links, Moment now, Effects& out);

    // Ends the open batch, if there is one: signs, keeps and sends it.
    void seal(Effects& out);

    // The first write under this id, whatever it wrote.
    [[nodiscard]] std::optional<Dot> first_write(std::string_view id,
                                                 const std::vector<Operation>& operations) const {
        if (id.empty()) return std::nullopt;
        const auto first = given_ids_.find(IdentifiedWrite::of(id, operations));
        return first ? std::optional(first->version) : std::nullopt;
    }

    // The version of a strict key that this first write made; 0: unknown.
    [[nodiscard]] std::uint64_t first_agreed(std::string_view id, const Operation& copy) const {
        const auto first = given_ids_.find(IdentifiedWrite::of(id, {copy}));
        return first ? first->agreed : 0;
    }

    [[nodiscard]] GivenIds& ids() { return given_ids_; }

    // Checks a write without making it.  Gives the first write under its id, nothing if it is new.
    [[nodiscard]] Result<std::optional<Dot>> known_write(const std::vector<Operation>& operations,
                                                         const WriteInfo& info, Moment now);

    // As in Values.
    [[nodiscard]] std::uint64_t agreed_version(std::string_view key, Effects& out) {
        return values(key, out).agreed_version(key);
    }

    [[nodiscard]] bool has_agreed(std::string_view key, std::uint64_t version, Effects& out) {
        return values(key, out).has_agreed(key, version);
    }

    // All that this node has seen: a node that has these dots has it, too.  More than position_dots
    // are told in a batch first, which stands for them.
    [[nodiscard]] std::vector<Dot> position(std::span<const NodeId> links, Moment now,
                                            Effects& out);

    // Whether this node has what somebody else saw, as far as it will ever come.
    [[nodiscard]] bool has_seen(const Dot& dot) const { return origins_.has_seen(dot); }

    [[nodiscard]] VolatileOrder& volatile_order() { return volatile_order_; }

    // Asks `holder`, who has it, for all up to this dot.
    void want(const Dot& dot, const NodeId& holder, Moment now, Effects& out);

    BatchVerdict on_batches(const NodeId& from, const Batches& message,
                            std::span<const NodeId> links, Moment now, Effects& out);
    WantVerdict on_want(const NodeId& from, const Want& message, Effects& out);
    HeadsVerdict on_heads(const NodeId& from, const Heads& message, Moment now, Effects& out);
    CopiesVerdict on_copies(const NodeId& from, const Copies& message);
    // More bulk data is waiting for the peer's slow link, so its responses will be late.
    void on_backlog(const NodeId& from, Moment now, Effects& out);
    void on_log_gone(const NodeId& from, const LogGone& message, Moment now, Effects& out);
    void on_snapshot_wanted(const NodeId& from, const SnapshotWanted& message, Moment now,
                            Effects& out);
    // False: it was not asked for.
    bool on_snapshot(const NodeId& from, const Snapshot& message, std::span<const NodeId> links,
                     Moment now, Effects& out);
    // `stored`: the values of the records, in order.  False when the tag is not this store's.
    bool on_fetched(std::uint64_t tag, std::span<const ByteView> stored, Effects& out);

    // The peer's root differs from ours.  At most once per reconcile_period and peer, else does
    // nothing.
    void on_reconcile(const NodeId& peer, Moment now, Effects& out);
    void on_peer_lost(const NodeId& peer);

    // Asks `greeted` what this node lacks.  `neighbours`: all that may have something; none: that
    // is not known yet.
    // REQUIRES: has_caught_up() is false.
    void catch_up(std::span<const NodeId> neighbours, std::span<const NodeId> greeted, Moment now,
                  Effects& out);

    // There is nobody to catch up with.
    void begin_alone() { catch_up_.finish(); }

    // Since this start it has had what the mesh had (catch_up.hpp).
    [[nodiscard]] bool has_caught_up() const { return catch_up_.is_done(); }

    // All members, absent ones too, had at that moment what this node had.
    void on_even(BootTime moment, Effects& out) { pieces_.on_even(moment, out); }

    // Whether collect_garbage() has something to do.
    [[nodiscard]] bool has_garbage(BootTime now) const {
        return has_caught_up() && (retirement_.is_due(origins_, now) || purge_.is_due(now));
    }

    // Retires this node's past origins and frees tombstones, once every member has them.
    void collect_garbage(const Membership& all, std::span<const NodeId> links, Moment now,
                         Effects& out);

    // Of the links that later calls name, and `others`, who get own batches too; at first some.
    void on_reach(Reach reach, std::vector<NodeId> others = {}) {
        reach_ = reach;
        other_links_ = std::move(others);
    }

    // As in Pace.  True: catching up waited for that, and goes on with the next tick.
    bool on_disk(std::uint64_t handed, std::uint64_t durable);

    void on_tick(std::span<const NodeId> links, Moment now, Effects& out);
    [[nodiscard]] std::optional<BootTime> next_deadline() const;

    // What was published, here and elsewhere, in the order in which it came.
    [[nodiscard]] const EventLog& events() const { return events_; }

    [[nodiscard]] const EventGaps& event_gaps() const { return event_gaps_; }

    // Somebody else still had it.  False: it is none that this node missed.
    bool take_missed(const StoredEvent& event, Moment now, Effects& out);

    void close_gap(const EventGap& gap, Effects& out) { event_gaps_.close(gap, out); }

    // From now on old events go only by drop_oldest_events() and drop_events().
    void ask_before_events_go() { events_.ask_first(); }

    // Drops the oldest events, but for these, which move to the end of the log.
    void drop_oldest_events(const TypeNumbers& last, std::span<const StoredEvent> kept,
                            Effects& out);

    // As in EventLog.
    void skip_events(std::uint64_t number, Effects& out) { events_.skip_to(number, out); }

    void keep_events_for(Duration age) { events_.keep_for(age); }

    void index_events_by(EventLog::Indexer indexer) { events_.index_by(indexer); }

    void mark_events_indexed(Effects& out) { events_.mark_indexed(out); }

    void drop_events(std::span<const NumberedEvent> events, Effects& out) {
        events_.drop(events, out);
    }

    void forget_event_types(std::uint64_t number, const EventLog::Types& types) {
        events_.forget_types(number, types);
    }

    void set_event_budget(std::uint64_t bytes) { events_.set_budget(bytes); }

    // The next event that a group gave out.  REQUIRES: it is behind the last one of its stream.
    void take_output(const StoredEvent& event, Effects& out);

    // These outputs did not come: others may have them.
    void miss_outputs(const EventGap& gap, Effects& out) { event_gaps_.add(gap, out); }

    // Nobody has those up to here any more.
    void skip_outputs(const Dot& last, Effects& out) { event_streams_.move(last, out); }

    void forget_outputs(const Origin& stream, Effects& out) { event_streams_.forget(stream, out); }

    // Whether this node had all of these events.
    [[nodiscard]] bool has_passed(const EventGap& gap) const;

    [[nodiscard]] const EventStreams& event_streams() const { return event_streams_; }

    // Views per type under a key; empty when nothing lives there. See Values::read.
    [[nodiscard]] std::vector<View> read(std::string_view key, Effects& out,
                                         std::uint64_t now_ms = 0);

    // See Values::list.
    [[nodiscard]] std::vector<View> list(std::string_view prefix, std::string_view after,
                                         std::size_t max, Effects& out, std::uint64_t now_ms = 0);

    // See Values::list_back.
    [[nodiscard]] std::vector<View> list_back(std::string_view prefix, std::string_view before,
                                              std::size_t max, Effects& out,
                                              std::uint64_t now_ms = 0);

    void set_commit_hooks(CommitHooks hooks) { commits_ = std::move(hooks); }

    // Changes since the last call, in order; those of one write stay together.
    [[nodiscard]] std::vector<Change> take_changes() { return std::exchange(changes_, {}); }

    // Local batches that reached their number of copies since the last call.
    [[nodiscard]] std::vector<CopiesReached> take_copies() { return std::exchange(reached_, {}); }

    // The writer of this local batch waits no longer.
    void forget_copies(std::uint64_t counter) { copy_waits_.forget(counter); }

    // As in CopyWaits.
    void await_copies(std::uint64_t counter, std::span<const NodeId> members) {
        copy_waits_.await(counter, members);
    }

    void keep_awaiting(std::span<const NodeId> live) { copy_waits_.keep_awaiting(live, reached_); }

    [[nodiscard]] bool copies_need_members(std::size_t neighbours, BootTime now) const {
        return copy_waits_.needs_members(neighbours, now);
    }

    // Asks some of `far`, the live members that are not neighbours, to acknowledge local batches.
    void ask_far_copies(std::vector<NodeId> far, std::size_t neighbours, Moment now, Effects& out);

    // Asks these members how much of this origin they have stored, which held_by() then returns.
    void ask_holders(std::span<const NodeId> members, Moment now, Effects& out);

    [[nodiscard]] std::uint64_t held_by(const NodeId& member) const {
        const auto found = held_.find(member);
        return found == held_.end() ? 0 : found->second;
    }

    [[nodiscard]] const Origin& origin() const { return own_; }

    // The next write has this dot or a later one.
    [[nodiscard]] Dot next_dot() const { return {own_, next_counter()}; }

    [[nodiscard]] std::uint64_t root() const { return origins_.root(); }

    [[nodiscard]] const std::map<Origin, Head>& heads() const { return origins_.all(); }

    // Without what a snapshot still has to change (is_joining), except under `key`.
    [[nodiscard]] const Values& values() const { return values_; }

    [[nodiscard]] const Values& values(std::string_view key, Effects& out) {
        join_key(key, out);
        return values_;
    }

    void before_agreed_change(Values::KeyHook hook) { values_.before_agreed(std::move(hook)); }

    [[nodiscard]] bool is_copying() const { return taken_.is_copying(); }

    [[nodiscard]] bool is_joining() const { return taken_.is_joining(); }

    // Slots of a snapshot that came and are not joined yet.
    [[nodiscard]] std::size_t staged() const { return taken_.staged(); }

    [[nodiscard]] const Volumes& volumes() const { return volumes_; }

    // Later batches do not enter the index of history.hpp.
    void stop_indexing_history() { indexes_history_ = false; }

    // Of stored batches.
    [[nodiscard]] std::uint64_t log_bytes() const { return volumes_.bytes(origins_); }

    [[nodiscard]] std::size_t waiting() const { return waiting_.count(); }

    [[nodiscard]] std::size_t pulling() const { return pulls_.count(); }

    // Somebody else writes under this origin: a copied or rolled-back disk.  Only a start helps.
    [[nodiscard]] bool origin_reused() const;

    void check(Invariants& found) const;

private:
    friend struct Tamper<Store>;

    // Where effects of a step go.
    struct Step {
        std::span<const NodeId> links;
        Moment now;
        Effects& out;
    };

    [[nodiscard]] std::optional<Result<Dot>> given(const std::vector<Operation>& operations,
                                                   const WriteInfo& info, Moment now);
    [[nodiscard]] Result<void> writable(const WriteInfo& info) const;
    [[nodiscard]] std::uint64_t next_counter() const;
    [[nodiscard]] Batch next_batch(Moment now);
    void open_batch(const Step& step);
    void tell_dependencies(const Step& step);
    [[nodiscard]] Result<void> make_room(const Section& section, std::size_t bytes_max,
                                         const Step& step);
    void seal_open(Effects& out);
    void clear_stale_twins(const Step& step);
    void take_effect(const Section& section, const Batch& batch, std::uint64_t first, Cause cause,
                     const Step& step);

    void note_response(const NodeId& from, const Batches& message, BootTime now);
    BatchVerdict receive(const NodeId& from, const SealedBatch& sealed, const Batches& message,
                         const Step& step);
    [[nodiscard]] std::optional<BatchVerdict> known(const Parcel& parcel, const Step& step);
    [[nodiscard]] BatchVerdict place(Parcel parcel, const Step& step);
    [[nodiscard]] BatchVerdict park(Parcel parcel, const Dot& missing, const Step& step);
    [[nodiscard]] bool awaits_volatile(const Parcel& parcel, const Step& step);
    [[nodiscard]] bool authentic(const Parcel& parcel) const;
    void confirm(const Parcel& parcel, Effects& out) const;
    BatchVerdict fork(const Parcel& parcel, const Step& step);
    void freeze(const Parcel& parcel, Effects& out);
    void freeze(const Origin& origin, Effects& out);
    void apply(const Parcel& parcel, const Step& step);
    void keep(const Parcel& parcel, Effects& out);
    void forward(const Parcel& parcel, std::span<const NodeId> links, Effects& out);
    void wake(const Origin& advanced, const Step& step);
    [[nodiscard]] bool advance_waiting(const Origin& origin, const Step& step);

    [[nodiscard]] HeadsVerdict on_head(const NodeId& from, const HeadEntry& entry, Effects& out);
    void answer_heads(const NodeId& from, const Heads& message, Effects& out) const;
    void ask_copies(const Step& step);
    void ask_on(Moment now, Effects& out);

    // store_retire.cpp
    void forget_tombstones(const Step& step);
    [[nodiscard]] bool has_exactly(const Heads& message) const;
    void end_origins(const Batch& batch, Effects& out);
    void retire(const Origin& by, const Retired& last, Effects& out);
    void wake_released(const Step& step);

    // store_events.cpp
    [[nodiscard]] HybridTime latest_of(const Origin& origin) const;
    [[nodiscard]] std::optional<Dot> first_publication(const Section& section,
                                                       HybridTime time) const;
    void note_gaps(const HeadMap& theirs, Effects& out);

    // store_snapshots.cpp
    void keep_to_budget(Moment now, Effects& out);
    void take_over(const Step& step);
    std::size_t join(const SlotKey& key, Effects& out);  // returns the bytes of both slots
    void join_key(std::string_view key, Effects& out);
    void join_some(Effects& out);
    [[nodiscard]] bool can_start_snapshot() const;

    SigningKey key_;
    Origin own_;
    std::uint64_t log_limit_;
    Duration log_age_;
    Reach reach_ = Reach::some;
    std::vector<NodeId> other_links_;
    const Verifier& verifier_;
    Decoder decoder_;
    HybridClock clock_;
    Origins origins_;
    Volumes volumes_;
    Pieces pieces_;
    GivenIds given_ids_;
    EventLog events_;
    EventGaps event_gaps_;
    EventStreams event_streams_;
    Values values_;
    GivenSnapshots given_;
    TakenSnapshot taken_;
    StaleTwins twins_;
    CommitHooks commits_;
    WasApplied before_snapshot_;  // while a snapshot is being joined
    Waiting waiting_;
    VolatileOrder volatile_order_;
    AppliedBatches applied_lately_;
    Pulls pulls_;
    Pace pace_;
    CatchUp catch_up_;
    Serves serves_;
    Retirement retirement_;
    Purge purge_;
    bool has_released_ = false;  // origins that batches may wait for came to their end
    CopyWaits copy_waits_;
    std::optional<BootTime> copies_due_;
    std::map<NodeId, BootTime> reconciled_;
    std::map<NodeId, std::uint64_t> held_;
    std::optional<Batch> open_;
    std::vector<NodeId> open_links_;  // where it goes
    std::size_t open_bytes_ = 0;      // what its sections take at most
    std::vector<NodeId> targets_;     // scratch
    std::vector<Change> changes_;
    std::vector<CopiesReached> reached_;
    bool origin_reused_ = false;
    bool indexes_history_ = true;
    std::uint32_t open_operations_ = 0;  // of open_; 0 without it
    BootTime ticked_{};
};

// Under this id another value of the key was written.
[[nodiscard]] Error id_differs(const std::string& id, const std::string& key);

}  // namespace starling::crdt
