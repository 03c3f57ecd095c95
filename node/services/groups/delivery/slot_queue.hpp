// The unfinished events of one slot (partition), in the order of their writers' clocks: causes
// before effects, those of one node as it published them, and the same on every node.
//
//   event ──look──> waits ──take──> in hand ──report──> reported ──commit──> finished ──> gone
//                     ^────put back────┘
//
// Memory holds a part of the backlog, and the rest is read from the log again later. Subjects that
// fill that part while none of them can proceed are parked: each then has a limit of its own, so
// that the events of other subjects get in.
//
// Invariants:
//   I1  The checkpoint that is made here has an event only if it is finished, or was in it before.
//   I2  At most `room` events of unparked subjects wait. Beyond a limit, only an event that sorts
//       before the last one in memory gets in at once.
//   I3  The events in flight, uncommitted or listed singly in the checkpoint are at most `window`.
//   I4  No event is handed out while another event of its subject is in flight, or holds the
//       subject until its commit, whichever of the two sorts first.
//   I5  Up to `held_max` blocked subjects, counted once for each publishing node, delay no other.
//
// Not thread safe.
#pragma once

#include "base/hlc.hpp"
#include "base/invariants.hpp"
#include "base/moment.hpp"
#include "node/services/groups/delivery/kept_event.hpp"
#include "node/services/groups/records/group_records.hpp"

#include <compare>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

namespace starling::node {

// Names an event in the queue.
struct QueueKey {
    HybridTime time;
    Floor place;

    friend auto operator<=>(const QueueKey&, const QueueKey&) = default;
};

struct QueuedEvent {
    // finished: it is in a checkpoint that is being committed.
    enum class State : std::uint8_t { waits, in_hand, reported, finished };

    QueueKey key;
    std::uint64_t number = 0;  // in this node's log
    std::uint64_t subject = 0;
    State state{};
    BootTime not_before{};
    bool late = false;
    bool holds_subject = false;
    bool is_apart = false;  // it is batched only with events of its subject
    std::string failure{};  // of a message: why its last attempt on this node failed
    // For ages. The time of the key only orders events, and stays ahead after a clock was.
    HybridTime published{};
    std::uint64_t dated_ms = 0;  // the time that the event shows, which a reset compares
    std::shared_ptr<const KeptEvent> kept{};
};

class SlotQueue {
public:
    static constexpr std::size_t room = 4096;
    static constexpr std::size_t window = 256;
    static constexpr std::size_t held_max = 128;
    static constexpr std::uint64_t unknown_number = UINT64_MAX;

    using Subjects = std::multiset<std::uint64_t>;

    // Offers an event, done or not, in the order of the log. An event that was offered is ignored.
    void look(QueuedEvent event, bool is_done);
    // All events before this number were offered, from the one that left_out() named.
    void looked_up_to(std::uint64_t end);
    // No event is ignored for having been offered before.
    void look_again();
    // The events will be offered from another log. Those that do not wait stay, without a number.
    void change_log();

    [[nodiscard]] std::shared_ptr<const KeptEvent> take_kept(const QueueKey& key) {
        return std::move(events_.at(key).kept);
    }

    // The first event to offer again, now that there is room for some that were left out. If
    // the log is read again anyway, less room is enough.
    [[nodiscard]] std::optional<std::uint64_t> left_out(bool is_read_anyway = false);
    // Whether it is full, and would leave out every event of this time or a later one.
    [[nodiscard]] bool is_full_before(HybridTime time) const;

    [[nodiscard]] bool has_parked() const { return !parked_.empty(); }

    // Whether every unfinished event that was offered is in memory.
    [[nodiscard]] bool is_complete() const;

    template <class IsDone>
    void drop_done(const IsDone& is_done) {
        for (auto each = events_.begin(); each != events_.end();) {
            const QueuedEvent& event = (each++)->second;
            if (is_done(event)) drop(event.key);
        }
    }

    // The events that the floors or the single entries of the checkpoint name.
    [[nodiscard]] std::vector<QueueKey> named_by(const Checkpoint& checkpoint) const;

    void drop(QueueKey key);

    // Whether an event was dropped, or found missing by mark(), since the last call.
    [[nodiscard]] bool take_has_lost_any() { return std::exchange(has_lost_any_, false); }

    void clear() { *this = SlotQueue(); }

    // Up to `most` events that can be handled together now, the oldest first, but none of the
    // `excluded` subjects. They are in hand then.
    [[nodiscard]] std::vector<QueueKey> take(std::size_t most, const Checkpoint& checkpoint,
                                             BootTime now, const Subjects& excluded = {});
    void mark(const QueueKey& key, QueuedEvent::State state);  // reported or finished
    void hold_subject(const QueueKey& key);  // later events wait until this one is gone
    void put_back(const QueueKey& key, BootTime not_before);
    void set_apart(const QueueKey& key);
    void set_failure(const QueueKey& key, std::string reason);

    // Only events that came back have an entry. It goes when the event is finished.
    [[nodiscard]] std::map<Floor, EventTries>& tries() { return tries_; }

    [[nodiscard]] EventTries& tries_of(const QueueKey& key);

    // With what is finished.  `may_pass`: nothing that came earlier can still come.
    // `may_hold`: floors may pass blocked subjects (I5).
    [[nodiscard]] Checkpoint after(const Checkpoint& before, bool may_pass,
                                   bool may_hold = true) const;

    // See pass_departed() in records/checkpoints.hpp. REQUIRES: the whole log was offered.
    void pass_departed(Checkpoint& next, const DepartedFloors& departed, std::uint64_t pages);

    [[nodiscard]] bool empty() const { return events_.empty(); }

    [[nodiscard]] std::size_t size() const { return events_.size(); }

    [[nodiscard]] std::optional<HybridTime> oldest() const;

    [[nodiscard]] std::size_t in_hand() const { return in_hand_; }

    [[nodiscard]] const QueuedEvent* find(const QueueKey& key) const;
    [[nodiscard]] std::set<Floor> places() const;

    // When the next event that was put back may be taken, after this time.
    [[nodiscard]] std::optional<BootTime> next_due(BootTime after) const;

    void check(Invariants& found) const;

private:
    friend struct Tamper<SlotQueue>;

    using Origin = std::pair<std::uint64_t, Boot>;
    using Head = std::pair<BootTime, QueueKey>;  // with QueuedEvent::not_before

    struct ByPlace {
        bool operator()(const QueueKey& left, const QueueKey& right) const {
            return std::tie(left.place, left.time) < std::tie(right.place, right.time);
        }
    };

    using Places = std::set<QueueKey, ByPlace>;

    // The events of one subject.
    struct Lane {
        std::set<QueueKey> waiting;
        std::set<QueueKey> busy;   // I4
        std::optional<Head> head;  // its entry in `heads_`
    };

    // How far events were let in.
    struct Intake {
        std::uint64_t next = 0;           // all before it were offered
        std::optional<QueueKey> full_at;  // the last event, while there is no room
    };

    struct Parked : Intake {
        std::map<Origin, std::uint64_t> unread;  // no event below this counter was left out
        std::uint64_t last_unread = 0;           // the highest number that was

        void leave_out(const QueuedEvent& event);
    };

    [[nodiscard]] bool admits(const QueuedEvent& event, bool needs_room);
    [[nodiscard]] bool admits(Parked& parked, const QueuedEvent& event, bool is_done);
    [[nodiscard]] std::size_t waiting_of(std::uint64_t subject) const;
    [[nodiscard]] std::size_t parked_room() const;
    void park();

    // How an event in its state is counted and indexed.
    struct Standing {
        bool waits = false;
        bool is_in_hand = false;
        bool is_parked = false;  // and waits
        bool is_in_lane = false;
    };

    [[nodiscard]] Standing standing_of(const QueuedEvent& event) const;
    void remove(std::map<QueueKey, QueuedEvent>::iterator event);

    // Every change of an event stands between these two.
    void unlist(const QueuedEvent& event);
    void list(const QueuedEvent& event);
    void relink(Lane& lane);

    [[nodiscard]] std::uint32_t batch_of(const QueueKey& key) const;
    [[nodiscard]] std::vector<QueueKey> next_batch(std::size_t most, BootTime now,
                                                   const Subjects& excluded) const;
    [[nodiscard]] std::vector<QueueKey> next_at_floor(const Checkpoint& checkpoint,
                                                      const Subjects& excluded) const;
    [[nodiscard]] Places::const_iterator next_origin(const Floor& place) const;
    enum class Extent : std::uint8_t { all, near_floors };
    [[nodiscard]] std::vector<SubjectPlace> unfinished(const Checkpoint& checkpoint,
                                                       Extent extent) const;

    std::map<QueueKey, QueuedEvent> events_;
    Places places_;  // the keys of `events_`, so that a commit need not walk the backlog
    std::map<std::uint64_t, Lane> lanes_;  // by subject
    std::set<Head>
        heads_;  // the next event of each lane that is not busy; those that are due first
    std::map<std::uint64_t, Parked> parked_;  // by subject
    std::map<Floor, EventTries> tries_;
    std::map<Origin, Floor> seen_;  // the last event of each origin that `intake_` let pass
    Intake intake_;
    std::size_t in_hand_ = 0;
    std::size_t taken_ = 0;           // events that do not wait
    std::size_t parked_waiting_ = 0;  // events of parked subjects that do
    bool has_lost_any_ = true;
};

}  // namespace starling::node
