// Events of one slot that are not done yet, in the order of their writers' clocks: causes before
// effects, those of one node as it published them, and the same wherever the queue is made.
//
//   event ──look──> waits ──take──> in hand ──report──> reported ──finish──> finished ──> gone
//                     ^────put back────┘                                          agreed
//
// Events of one subject are handed out one behind the other; others go beside them.
//
// Invariants:
//   I1  The checkpoint that is made here has an event only if it is finished, or was in it before.
//   I2  At most `room` events wait; what came behind them is looked at again later.  Only one
//       that belongs before the last of them gets in at once.
//   I3  At most `window` events are beyond the first one that is not done.
//   I4  No event is handed out while another event of its subject is in flight, or has set keys
//       that are not committed yet, whichever of the two sorts first.
//
// Not thread safe.
#pragma once

#include "base/hlc.hpp"
#include "base/moment.hpp"
#include "node/services/groups/group_records.hpp"

#include <compare>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <vector>

namespace starling::node {

// Names an event in the queue.
struct QueueKey {
    HybridTime time;
    Floor place;

    friend auto operator<=>(const QueueKey&, const QueueKey&) = default;
};

struct QueuedEvent {
    // finished: it is in a checkpoint that is being agreed on.
    enum class State : std::uint8_t { waits, in_hand, reported, finished };

    QueueKey key;
    std::uint64_t number = 0;  // in this node's log
    std::uint64_t subject = 0;
    State state{};
    std::uint32_t attempts = 0;  // that ended without a result
    BootTime not_before{};
    bool late = false;
    bool holds_subject = false;
};

class SlotQueue {
public:
    static constexpr std::size_t room = 4096;
    static constexpr std::size_t window = 256;

    // An event came by, done or not, in the order of the log.  Nothing happens if it was looked at.
    void look(const QueuedEvent& event, bool is_done);

    // Everything that comes by is looked at again.
    void look_again() {
        next_ = 0;
        full_at_.reset();
    }

    // A slot with room may want what it left out: from this event on; nothing: it left none out.
    [[nodiscard]] std::optional<std::uint64_t> left_out();

    // What a checkpoint has is gone.
    template <class IsDone>
    void drop_done(const IsDone& is_done) {
        std::erase_if(events_, [&](const auto& each) { return is_done(each.second); });
    }

    void drop(const QueueKey& key) { events_.erase(key); }

    void clear() { *this = SlotQueue(); }

    // Up to `most` events that can be handled together now, the oldest first; they are in hand
    // then.  `beyond`: how many are done although earlier ones are not.
    [[nodiscard]] std::vector<QueueKey> take(std::size_t most, std::size_t beyond, BootTime now);
    void mark(const QueueKey& key, QueuedEvent::State state);  // reported or finished
    void hold_subject(const QueueKey& key);  // later events wait until this one is gone
    void put_back(const QueueKey& key, BootTime not_before);

    // With what is finished.  `may_pass`: nothing that came earlier can still come.
    [[nodiscard]] Checkpoint after(const Checkpoint& before, bool may_pass) const;

    [[nodiscard]] bool empty() const { return events_.empty(); }

    [[nodiscard]] std::size_t size() const { return events_.size(); }

    [[nodiscard]] std::size_t in_hand() const { return count(QueuedEvent::State::in_hand); }

    [[nodiscard]] const QueuedEvent* find(const QueueKey& key) const;

    // When the next event that was put back may be taken, after this time.
    [[nodiscard]] std::optional<BootTime> next_due(BootTime after) const;

private:
    [[nodiscard]] std::size_t count(QueuedEvent::State state) const;
    [[nodiscard]] std::set<std::uint64_t> busy_subjects() const;

    std::map<QueueKey, QueuedEvent> events_;
    std::map<std::pair<std::uint64_t, Boot>, Floor> seen_;  // the last one of each node and boot
    std::uint64_t next_ = 0;                                // all before it were looked at
    std::optional<QueueKey> full_at_;  // the last event, while there is no room
    QueueKey last_taken_{};            // the highest key that was handed out
    BootTime last_due_{};              // of all that were put back
};

}  // namespace starling::node
