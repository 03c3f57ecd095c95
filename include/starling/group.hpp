// Consumer groups: programs that share the events of a type, so that each event is handled once.
//
//   event ──its subject──> one member ──handler──> output ──a majority agrees──> told to everybody
//                             └─ dies before that ──> another member handles it
//
// What a handler gives out and how far its group is count together or not at all: an event that is
// handled twice has one output.  Events of one subject are handled in order, others beside them.
// Values, not thread safe; const ones are.
#pragma once

#include <starling/event.hpp>
#include <starling/export.hpp>
#include <starling/value.hpp>

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace starling {

struct GroupOptions {
    std::string group;    // its name: 1 to 200 bytes without slashes
    std::string type;     // of its events, or the beginning of several: log.*
    std::string agent{};  // who handles them
    std::string out{};    // the type of the events that handlers give out; empty: none

    std::uint32_t batch = 1;  // events that a handler gets at once, at most 256
    std::uint32_t slots = 4;  // batches at a time

    // A new group begins with events published at this time or later: milliseconds since 1970.
    // Nothing: with those that come from now on.
    std::optional<std::uint64_t> since_ms{};

    // How long a handler may take.  Then its events are handled again.
    std::chrono::nanoseconds limit = std::chrono::minutes(1);
};

// Events for a handler.
struct GroupWork {
    std::string id;  // for WorkReport; empty: this program is a member now
    std::vector<CloudEvent> events;
    std::uint32_t attempt = 1;  // above 1: they were handled before, and may have had an effect
};

enum class WorkEnd : std::uint8_t {
    done,
    retry,   // again, after a while; events of other subjects go on
    reject,  // never: they become dead letters
};

struct WorkReport {
    std::string id{};
    WorkEnd end{};
    std::optional<Value> output{};     // done: the data of one event that is given out
    std::string reason{};              // reject: why
    std::chrono::nanoseconds after{};  // retry
    bool agreed = false;               // answer once a majority has it: nobody does it again then

    // done: a map of shared keys to values, which count together with the output and the
    // checkpoint.  At most 128 keys, with the output 32 KiB.  The next event of the subject waits
    // until they can be read.  A key that the rules refuse makes the events dead letters.
    Value set{};
};

struct STARLING_EXPORT WorkReported {
    bool counts = false;  // else somebody else handles the events
};

struct GroupInfo {
    std::string group;
    std::string type;
    std::uint64_t lag = 0;  // events that are not done, as this node knows it
    std::optional<std::chrono::nanoseconds> oldest;  // the age of the oldest of them
    std::uint32_t members = 0;
    std::uint64_t repeated = 0;  // events that may have been handled twice
    std::uint64_t dead = 0;      // rejected ones
    std::uint64_t dropped = 0;   // older rejected ones, which a reset alone brings back
    bool alarm = false;          // an event has waited for longer than `max_lag` of the policy
};

// An event that a group gave up.
struct RejectedEvent {
    std::string group;
    std::string reason;  // empty: it is kept for the latest ones alone
    CloudEvent event;
};

struct STARLING_EXPORT RejectedPage {
    std::vector<RejectedEvent> events;  // in the order in which they came to this node
    std::string last;                   // ask again with it as `after`
    bool more = false;
};

struct STARLING_EXPORT GroupList {
    std::vector<GroupInfo> groups;  // by name
};

// Which groups are to have done an event.
struct SeenQuery {
    std::vector<std::string> groups;
    Publication event;    // as it was published
    std::string version;  // of it: Published::version
    std::chrono::nanoseconds within = std::chrono::seconds(1);
};

struct STARLING_EXPORT GroupsUnseen {
    std::vector<std::string> groups;  // that had not done it within this time
};

struct STARLING_EXPORT GroupChanged {
    std::uint32_t events = 0;  // that were rejected, and are handled again
};

[[nodiscard]] STARLING_EXPORT std::string_view name_of(WorkEnd end);

}  // namespace starling
