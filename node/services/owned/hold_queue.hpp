// The queues of the limits, as this node's replicas of the hold records show them.
//
//   a hold record of the limit changes, or 2 s pass ──> look at the limit ──> turns ──> news
//
// The queue only orders requests. The shares of the limit decide what is granted, so an outdated
// replica can cost fairness, but not safety.
//
// Invariants:
//   I1  A node has one look at a limit in flight, however many wait, and makes none unless it has
//       been asked about a waiter that still waits.
//   I2  Each look is followed by news for all those waiters that need not wait any longer.
//
// Not thread safe.
#pragma once

#include "node/services/owned/hold_record.hpp"
#include "node/services/owned/hold_turns.hpp"

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace starling::node {

class HoldQueue {
public:
    // `state` is null if the look has failed.
    using Then = std::function<void(HoldTurn next, const LimitState* state, const Turn& turn)>;

    // Appends the topics of waits to `news`. Both arguments outlive it.
    HoldQueue(ServiceCalls& calls, std::vector<std::uint64_t>& news) : calls_(calls), news_(news) {}

    // Takes the replica of a record, or nothing if there is none.
    void note(const std::string& name, std::optional<TaskHoldRecord> record);

    [[nodiscard]] bool has_waiters(const std::string& limit) const;

    // The turn of a record after the last look. A record without a place has the turn `go`.
    [[nodiscard]] HoldTurn last_turn(const std::string& name);
    // The same after a look that is newer than the records. `then` runs once, perhaps at once.
    void next_turn(const std::string& name, Then then, const Turn& turn);

    void on_tick(const Turn& turn);
    [[nodiscard]] std::optional<BootTime> next_deadline() const;

private:
    struct Asked {
        std::string name;
        Then then;
    };

    struct Line {
        std::size_t waiters = 0;
        std::optional<LimitState> state{};
        bool is_missing = false;  // the limit
        bool has_changed = true;  // since the last look began
        bool is_looking = false;
        BootTime looked_at{};
        std::vector<Asked> before_look{};
        std::vector<Asked> during_look{};
    };

    [[nodiscard]] std::optional<BootTime> next_look(const Line& line) const;
    void look(const std::string& limit, Line& line);
    void add_holds(HoldSituation& situation, const TaskId& task, std::uint32_t life) const;
    void decide();

    ServiceCalls& calls_;
    std::vector<std::uint64_t>& news_;
    std::map<std::string, TaskHoldRecord> records_;
    std::set<std::pair<std::uint64_t, std::string>> waiting_;  // by the time of arrival
    std::map<std::string, HoldTurn> turns_;                    // of the last decision
    std::set<std::string> watched_;
    std::map<std::string, Line> lines_;  // by limit
    std::vector<std::pair<std::string, Asked>> answerable_;
    bool has_looked_ = false;  // since the last decision
};

}  // namespace starling::node
