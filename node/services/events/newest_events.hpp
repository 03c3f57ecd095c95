// Lists events from the newest to the oldest, a page at a time.
//
// The journal reads only forwards, so a reading takes windows of the log, each before the last and
// twice as long, and keeps the newest matches of each.
//
//   ask ──> does the segment have the type? ──no──> the segment before it
//                    └─yes──> a window ──> a window before it ──> ... ──> page
//
// Invariants:
//   I1  Every ask is answered once. Only the last page can be empty.
//   I2  A reading skips each segment that lacks its type. In the others it reads about twice the
//       events that lie between its cursor and the end of its page.
//   I3  Readings take turns at the disk, so that a long search delays no other for long.
//
// Not thread safe.
#pragma once

#include "crdt/store.hpp"
#include "node/calls/events.hpp"
#include "node/kit/inputs.hpp"
#include "node/kit/turn.hpp"
#include "node/policy/standing_rules.hpp"

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <span>

namespace starling::node {

class NewestEvents {
public:
    static constexpr std::size_t fetches_max = 4;  // at a time; more wait

    NewestEvents(const crdt::Store& store, const StandingRules& rules)
        : store_(store), rules_(rules) {}

    // Lists the events with numbers from `floor` to before `end`. REQUIRES: `query.max` is not 0.
    void begin(CallId call, const EventQuery& query, std::uint64_t floor, std::uint64_t end,
               const Turn& turn);
    void on_call_ended(CallId call);

    // Returns false if the tag belongs to another part of the node.
    bool on_fetched(std::uint64_t tag, std::span<const FetchedRecord> records, const Turn& turn);

private:
    struct Match {
        std::uint64_t number = 0;
        std::size_t bytes = 0;
        CloudEvent event;
    };

    struct Window {
        std::uint64_t first = 0;  // it rises past the matches that do not fit the page
        std::uint64_t next = 0;
        std::deque<Match> matches{};  // the newest that fit the page, oldest first
    };

    struct Reading {
        CallId call;
        EventQuery query;
        std::uint64_t floor = 0;
        std::uint64_t end = 0;           // the page has all matches from this number on
        std::uint64_t segment = 0;       // its first number; it has the type if this is below `end`
        std::uint64_t length = 0;        // of the next window
        std::optional<Window> window{};  // it reaches up to `end`
        EventPage page{};
        std::size_t bytes = 0;  // of the page and the window's matches
    };

    void serve(const Turn& turn);
    // Starts the reading's next fetch, or answers it and returns false.
    [[nodiscard]] bool advance(std::uint64_t number, Reading& reading, const Turn& turn) const;
    void take(Reading& reading, std::span<const FetchedRecord> records, const Turn& turn) const;
    static void close_window(Reading& reading);

    const crdt::Store& store_;
    const StandingRules& rules_;
    std::map<std::uint64_t, Reading> readings_;
    std::deque<std::uint64_t> ready_;  // the readings without a fetch
    std::size_t fetches_ = 0;
    std::uint64_t last_number_ = 0;
};

}  // namespace starling::node
