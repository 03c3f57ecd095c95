// What the gatekeeper of one skill has in memory for one term: permits, queues and rates.
//
//   queued ──room──> reserved ──a worker's `start`──> starting ──> running <──> lent | yielding
//
// Requests are recorded at once. Permits are granted and replies are sent only in serve(), which
// the gatekeeper calls while it holds its lease.
//
// Invariants:
//   I1  A lane grants a permit only while its reserved, starting and running permits are fewer than
//       max_running, and its reserved and starting ones and its recent starts fewer than the rate.
//   I2  A handler that runs is always counted, also if this gate has not granted it.
//   I3  Lanes do not wait for each other. Within a lane, returning handlers go first, and then
//       tasks in their order, except for a share for those that have waited longest.
//   I4  A yielding permit counts like a running one, except against a returning handler, which may
//       hold the lock that the yielding one waits for.
//
// Not thread safe.
#pragma once

#include "base/effects.hpp"
#include "base/timers.hpp"
#include "node/services/gates/start_budget.hpp"

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

namespace starling::node {

// At most `count` handlers of the lane started at or before this wall time.
struct BookedStarts {
    std::uint64_t lane = 0;
    std::int64_t at_ms = 0;
    std::uint64_t count = 0;

    STARLING_FIELDS(lane, at_ms, count)
};

struct RateBookings {
    std::vector<BookedStarts> listed{};
    BookedStarts others{};  // holds for each lane that did not fit into `listed`

    STARLING_FIELDS(listed, others)
};

class SkillGate {
public:
    explicit SkillGate(SkillLimits rules) : rules_(std::move(rules)) {}

    void set_rules(SkillLimits rules);
    // Call before serve() if there was an earlier gatekeeper.
    void succeed(const RateBookings& inherited, Moment now);

    void on_wanted(const NodeId& from, const PermitsWanted& wanted, BootTime now);
    // Forgets silent permits and old starts.
    void on_tick(BootTime now);

    [[nodiscard]] bool needs_serving() const { return !owed_.empty() || !unserved_.empty(); }

    void serve(std::uint64_t term, BootTime now, Effects& out);

    // ---- the rate in the gatekeeper's record (start_budget.hpp)
    [[nodiscard]] const BookingNumbers& booking_numbers() const { return numbers_; }

    [[nodiscard]] RateBookings bookings(Moment now) const;
    void on_bookings_stored(std::uint64_t number);

    [[nodiscard]] std::optional<BootTime> next_deadline() const;

private:
    enum class State : std::uint8_t { lent, queued, reserved, starting, running, yielding };

    using Holder = std::pair<NodeId, Boot>;
    using Key = std::pair<Holder, std::uint64_t>;

    struct Peer {
        std::uint64_t sequence = 0;
        Duration offset{};  // of this node's clock from its clock; fixed, to keep its tasks' order
        BootTime heard{};
    };

    struct Entry {
        TaskId task{};
        std::uint64_t lane = 0;
        std::int64_t order = 0;
        std::uint64_t arrival = 0;
        PermitWish wish{};  // the one that queued it
        State state = State::lent;
        BootTime heard{};
        PermitReply reply{};
    };

    struct Lane {
        std::size_t entries = 0;
        std::uint64_t occupied = 0;  // reserved, starting, running or yielding
        std::uint64_t yielding = 0;
        std::uint64_t pending = 0;  // reserved or starting
        std::set<std::pair<std::int64_t, Key>> queue{};
        std::map<std::uint64_t, Key> arrivals{};  // the same entries
        std::size_t passed = 0;                   // grants that were not for the first of them
        std::set<Key> binding{};                  // reserved, and a worker waits for it
        StartBudget budget{};
    };

    void on_request(const Key& key, const PermitRequest& request, Duration offset, BootTime now);
    void enqueue(const Key& key, const PermitRequest& request, Duration offset, BootTime now);
    Lane& lane_at(std::uint64_t id);
    void leave_state(const Key& key, BootTime now);
    void set_state(const Key& key, State state, BootTime now);
    void remove(Key key, BootTime now);
    void review(std::uint64_t id);
    [[nodiscard]] static Key next_in(const Lane& lane);
    void serve_lane(std::uint64_t id, BootTime now);
    [[nodiscard]] PermitVerdict obstacle(const Entry& entry, BootTime now) const;
    [[nodiscard]] PermitVerdict verdict_on(const Key& key, BootTime now) const;

    SkillLimits rules_;
    BootTime opens_at_{};
    std::pair<BootTime, std::uint64_t> inherited_by_others_{};
    BookingNumbers numbers_;
    std::map<Holder, Peer> peers_;
    std::map<Key, Entry> entries_;
    std::map<TaskId, Key> reservations_;  // of coordinators
    std::map<std::uint64_t, Lane> lanes_;
    std::set<std::uint64_t> unserved_;  // lanes that may have room for a waiting permit
    std::set<std::uint64_t> unbooked_;  // lanes that wait for the record
    std::map<Key, PermitReply> owed_;
    Timers<std::uint64_t> lane_timers_;
    std::optional<BootTime> sweep_at_;
    std::uint64_t arrivals_ = 0;
};

}  // namespace starling::node
