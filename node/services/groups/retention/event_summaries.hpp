// Summarizes the event log in the background, so that a survey of the groups need not read millions
// of events. A summary does not depend on any group, and it is not stored.
//
//   4,096 events ──> one summary ──> a series for each type and origin ──> a count for each slot
//
// Invariants:
//   I1  Each event is read once after a start.
//   I2  A summary has every event of its range but mail, also those that were deleted since.
//   I3  A range with too many series has no summary, which bounds the memory for each event.
//
// Not thread safe.
#pragma once

#include "crdt/event_log.hpp"
#include "node/kit/inputs.hpp"
#include "node/services/groups/records/group_records.hpp"

#include <array>
#include <cstdint>
#include <map>
#include <span>
#include <string>
#include <tuple>
#include <vector>

namespace starling::node {

// The events of one type and origin in a range of the log.
struct EventSeries {
    std::string type;
    Floor first;  // the lowest and the highest place
    Floor last;
    std::uint64_t first_number = 0;
    std::uint64_t oldest_ms = UINT64_MAX;
    std::uint64_t newest_ms = 0;
    std::array<std::uint16_t, group_slots> ordered{};  // the events in each slot of such a group
    std::array<std::uint16_t, group_slots> unordered{};

    [[nodiscard]] bool spans(const Floor& place) const { return first <= place && place <= last; }

    // False if one of its events may have left the log.
    [[nodiscard]] bool is_whole(const crdt::EventLog& log) const;
};

struct EventSummary {
    std::uint64_t first = 0;
    std::uint64_t end = 0;
    bool has_twins = false;  // they are rejected under a place that no series spans
    std::vector<EventSeries> series{};
};

class EventSummaries {
public:
    // Reads on if the log has enough events for another summary.
    void follow(const crdt::EventLog& log, Effects& out);
    bool on_fetched(std::uint64_t tag, std::span<const FetchedRecord> records, Effects& out);

    // The first summary that begins at this number or later, or null. It lives until follow().
    [[nodiscard]] const EventSummary* from(std::uint64_t number) const;

private:
    void add(std::uint64_t number, const crdt::StoredEvent& event);
    void close();

    std::map<std::uint64_t, EventSummary> summaries_;  // by `first`
    EventSummary open_;
    std::map<std::tuple<std::uint64_t, Boot, std::string>, EventSeries> open_series_;
    std::size_t open_events_ = 0;
    std::uint64_t reading_until_ = 0;  // 0: no read is under way
};

}  // namespace starling::node
