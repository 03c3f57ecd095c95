// Events of one type by their writers' clocks, a page at a time (crdt/event_log.hpp has the index).
//
//   ask ──each volume of the log──> the first places ──their events──> page
//
// Invariants:
//   I1  Every ask is answered once, in the end.
//
// Not thread safe.
#pragma once

#include "crdt/store.hpp"
#include "node/calls/events.hpp"
#include "node/kit/inputs.hpp"
#include "node/kit/turn.hpp"

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <span>
#include <utility>
#include <vector>

namespace starling::node {

class EventTimes {
public:
    static constexpr std::size_t page_max = 128;   // each an event to fetch
    static constexpr std::size_t reading_max = 4;  // pages at a time; more wait

    explicit EventTimes(const crdt::Store& store) : store_(store) {}

    void begin(CallId call, const EventQuery& query, const Turn& turn);
    void on_call_ended(CallId call);

    // False when the tag is not of this.
    bool on_fetched(std::uint64_t tag, std::span<const FetchedRecord> records, const Turn& turn);

private:
    struct Reading {
        CallId call;
        EventQuery query;
        std::size_t awaited = 0;                // volumes, then events
        std::map<Bytes, std::uint64_t> places;  // numbers of events, by time and dot
        std::vector<std::optional<CloudEvent>> events;
        EventPage page;
    };

    void begin_next(const Turn& turn);
    void take_places(Reading& reading, std::span<const FetchedRecord> records);
    static void fetch_events(std::uint64_t number, Reading& reading, const Turn& turn);

    const crdt::Store& store_;
    std::deque<std::pair<CallId, EventQuery>> waiting_;
    std::map<std::uint64_t, Reading> reading_;
    std::uint64_t last_number_ = 0;
};

}  // namespace starling::node
