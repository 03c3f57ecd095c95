// Events: something that happened, told to everybody who listens, and kept for a day.
//
//   publish ──> its node (durable) ──spreads──> every node's log of events ──pages──> readers
//
// An event says what it is with the attributes of CloudEvents 1.0, and never changes a key.  A node
// keeps events in the order in which they came: each after everything that its writer had seen.
// Values, not thread safe; const ones are.
#pragma once

#include <starling/export.hpp>
#include <starling/value.hpp>

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace starling {

// What a program tells.
struct Publication {
    std::string type;       // such as log.raw: 1 to 256 bytes
    Value data{};           // at most 16 MiB, and all below 64 KiB
    std::string subject{};  // what it is about
    // Publishing the same type and id again within an hour has no second effect, on every node that
    // heard of the first.  Empty: the node gives it one.  An event with the attribute `source`
    // repeats only events of that source.
    std::string id{};
    Value attributes{};  // a map of further ones: partitionkey, correlationid, datacontenttype, ..
};

struct STARLING_EXPORT Published {
    std::string id;
    std::uint32_t copies = 1;  // nodes on which it is known to be durable
    std::string version{};     // names the write
};

struct CloudEvent {
    std::string type;
    std::string subject;
    std::string id;
    Value data;
    Value attributes;  // a map, as published
    std::string node;  // the writer: 64 hexadecimal digits
    std::string agent;
    std::string reason;
    std::string trace;
    std::uint64_t published_ms = 0;  // by the writer's clock: milliseconds since 1970
    std::chrono::nanoseconds age{};  // by this node's clock
    std::string place;               // in this node's log: EventQuery::after

    // Of a group's work: it came more than a second after its time, and an event with a later one
    // was handled before.
    bool late = false;

    std::string traceparent{};  // the step that published it: the cause of a reaction (trace.hpp)
};

// Which events to read, in the order in which they came to this node.
struct EventQuery {
    std::string type = "*";  // one type, or the beginning of several: log.*
    std::string after{};     // those behind this place, which is a CloudEvent's or EventPage::last

    // Published at this time or later: milliseconds since 1970.  Nothing, and no `after`: those
    // that come from now on.
    std::optional<std::uint64_t> since_ms{};

    std::uint32_t max = 256;          // at most 1,000; by time 128
    std::chrono::nanoseconds wait{};  // for the first one, if there is none: at most a minute

    // Those of one type that are there, in the order of their writers' clocks.
    bool by_time = false;

    std::string subject{};  // only events with this subject; empty: all

    // Reverses the order, and begins with the newest event, or with the one before the offset
    // `after`. Without `since_ms` it reaches back to the oldest. It excludes `wait` and `by_time`.
    bool newest = false;
};

struct STARLING_EXPORT EventPage {
    std::vector<CloudEvent> events;
    std::string last;   // ask again with it as `after`
    bool more = false;  // at once: there may be more already
    bool gap = false;   // the node has deleted events of the query's type after its `after`
};

}  // namespace starling
