// Follows the tasks that strict records name as their owners, so that voters end what they own.
//
//   a record names a task ──the task ends, or a timer is due──> each of its records is visited
//
// The records outlast restarts and the task's log, so a missed end only delays a visit.
//
// Invariants:
//   I1  A visit may be repeated, and several voters may make it at once.
//   I2  Only a majority of the voters can show that a task does not exist.
//
// Not thread safe.
#pragma once

#include "auction/auctions.hpp"
#include "node/kit/service.hpp"

#include <compare>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>

namespace starling::node {

// One run of a task.
struct OwningRun {
    TaskId task{};
    std::uint32_t round = 0;  // of its epoch

    [[nodiscard]] std::uint32_t life() const { return round / auction::Epoch::rounds_of_life; }

    STARLING_FIELDS(task, round)
};

struct Possession {
    TaskId task{};
    std::uint32_t life = 0;
    auction::Owned kind{};
    std::string record{};

    friend auto operator<=>(const Possession&, const Possession&) = default;
};

struct OwnerState {
    bool has_ended = false;      // the life that the record names
    bool is_final = false;       // the task cannot be requeued
    std::uint32_t last_run = 0;  // the round of its last run, unless it is unfinished
};

// Gets the outcome of a wait, or null while it is pending.
using OwnedThen = std::function<void(const Result<Value>& outcome, const Turn& turn)>;
// Gets false if the change has to be repeated.
using OwnedDone = std::function<void(bool is_done, const Turn& turn)>;

class Owners {
public:
    // Returns whether it has begun a change, which is then checked soon.
    using Visit = std::function<bool(const Possession& owned, OwnerState owner, const Turn& turn)>;

    Owners(const Cores& cores, Visit visit);

    void add(const Possession& owned, BootTime now);
    void remove(const Possession& owned);

    // The task may have ended.
    void look_at(const TaskId& task, BootTime now);

    void on_tick(const Turn& turn);

    [[nodiscard]] std::optional<BootTime> next_deadline() const { return looks_.next(); }

private:
    void look(const TaskId& task, const Turn& turn);
    void visit_all(const TaskId& task, bool is_gone, const Turn& turn);
    [[nodiscard]] OwnerState owner_of(const Possession& owned) const;

    auction::Duties& duties_;
    const crdt::Store& store_;
    ServiceCalls& calls_;
    Visit visit_;
    std::map<TaskId, std::set<Possession>> owned_;
    Timers<TaskId> looks_;
};

}  // namespace starling::node
