// Lets consumer groups read the event logs of other nodes.
//
//   group_log_wanted(group, offsets) ──> group_log_given(its losses there, its events there)
//
// A node asks for three reasons: to find the peer that has lost the least of a group, to read that
// peer's log (both in group_source.hpp), and to learn what its peers had deleted before it fetched
// their events after a snapshot.
//
// Invariants:
//   I1  The responder stores nothing between two requests.
//   I2  A response has the loss of every event that its page lacks.
//
// Not thread safe.
#pragma once

#include "base/kinds.hpp"
#include "base/limits.hpp"
#include "node/kit/service.hpp"
#include "node/services/groups/retention/event_losses.hpp"

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace starling::node {

struct GroupLogWanted {
    static constexpr Kind kind = Kind::group_log_wanted;
    static constexpr std::string_view name = "group_log_wanted";
    static constexpr std::size_t body_bytes = 1024;

    std::uint64_t question = 0;  // 0: the losses of the next group after `group` that has any
    std::string group;
    std::string type{};      // that the group handles
    std::uint64_t from = 0;  // the events from this number to before `end`
    std::uint64_t end = 0;

    STARLING_FIELDS(question, group, type, from, end)
};

struct LentEvent {
    std::uint64_t number = 0;
    Bytes record;  // a StoredEvent

    STARLING_FIELDS(number, record)
};

struct GroupLogGiven {
    static constexpr Kind kind = Kind::group_log_given;
    static constexpr std::string_view name = "group_log_given";
    static constexpr std::size_t body_bytes = limits::body_bytes;

    std::uint64_t question = 0;
    std::string group;  // empty: no further group has losses
    Boot boot;
    bool is_whole = false;  // the responder has caught up, and seeks no events
    std::uint64_t end = 0;  // of its log
    std::uint64_t mixed_end = 0;
    EventLosses::OfGroup lost{};
    std::uint64_t next = 0;  // the page covers the numbers before it
    std::vector<LentEvent> events{};

    STARLING_FIELDS(question, group, boot, is_whole, end, mixed_end, lost, next, events)
};

// Responds to the requests of peers.
class LogLender {
public:
    // `losses` outlives it.
    LogLender(const Cores& cores, const EventLosses& losses);

    void on(const NodeId& from, const GroupLogWanted& wanted, const Turn& turn);
    // False when the tag is not of this.
    bool on_fetched(std::uint64_t tag, std::span<const FetchedRecord> records, const Turn& turn);

private:
    [[nodiscard]] GroupLogGiven response_to(const GroupLogWanted& wanted) const;

    const crdt::Store& store_;
    const EventLosses& losses_;
    Boot boot_;
    std::map<std::uint64_t, std::pair<NodeId, GroupLogWanted>> reading_;  // by tag
    std::uint64_t last_tag_ = 0;
};

// A node that fetched missed events from its peers lacks those that they had deleted. It takes over
// their losses of the same origins, so that the count outlives the nodes that recorded it.
class LossInheritance {
public:
    // `losses` outlives it.
    LossInheritance(const Cores& cores, EventLosses& losses);

    void on(const NodeId& from, const GroupLogGiven& given, const Turn& turn);
    void on_tick(const Turn& turn);

    // No floor may move yet.
    [[nodiscard]] bool is_pending() const { return !missed_.empty(); }

    [[nodiscard]] std::optional<BootTime> next_deadline() const { return until_; }

private:
    const crdt::Store& store_;
    EventLosses& losses_;
    std::set<std::pair<Floor, Floor>> missed_;  // the first and the last event of each gap
    BootTime collects_{};
    std::set<NodeId> awaited_;
    std::optional<BootTime> until_;
};

}  // namespace starling::node
