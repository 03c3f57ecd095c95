// Keeps the ids of a handler's writes until its group has committed the events that it was handling
// (crdt/id_holds.hpp). Every node stores the holds, and releases them by its own replicas.
//
// Invariants:
//   I1  A hold lasts while one of its events may be delivered again without a reset: until it is
//       acknowledged and is no dead letter, or its group is removed.
//
// Not thread safe.
#pragma once

#include "crdt/store.hpp"
#include "node/kit/service.hpp"
#include "node/services/groups/records/group_records.hpp"

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace starling::node {

struct HeldEvent {
    Floor place;
    std::uint64_t subject = 0;
    std::uint64_t dated_ms = 0;

    STARLING_FIELDS(place, subject, dated_ms)
};

// The events of a delivery.
struct IdHolder {
    std::string group;
    std::uint64_t kind = 0;  // a hash of the group's type and order, which a later group may lack
    std::uint32_t slot = 0;
    std::vector<HeldEvent> events{};

    STARLING_FIELDS(group, kind, slot, events)
};

class HeldIds {
public:
    explicit HeldIds(const Cores& cores) : store_(cores.store), departed_(cores.departed) {}

    // It sets the holder's `kind`.
    void hold(const crdt::IdentifiedWrite& write, IdHolder holder, const Turn& turn);

    // The replica of a record of any group has changed.
    void on_copy() { has_news_ = true; }

    void on_tick(const Turn& turn);
    [[nodiscard]] std::optional<BootTime> next_deadline() const;

private:
    crdt::Store& store_;
    DepartedFloors& departed_;
    bool has_news_ = false;
    std::uint64_t checked_ = 0;  // IdHolds::added() at the last check
    BootTime due_{};
};

}  // namespace starling::node
