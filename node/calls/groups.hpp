// Calls about consumer groups.
//
// Values, thread safe.
#pragma once

#include "node/calls/events.hpp"
#include <starling/group.hpp>

namespace starling {

constexpr WorkEnd last_of(WorkEnd) {
    return WorkEnd::released;
}

STARLING_DESCRIBE(GroupOptions, group, type, agent, out, batch, slots, since_ms, limit,
                  max_attempts, backoff, ordered, grace)
STARLING_DESCRIBE(GroupWork, id, events, attempt, failures, consumer, stop, timed_out, traceparent)
STARLING_DESCRIBE(WorkReport, id, end, output, reason, after, agreed, set, group)
STARLING_DESCRIBE(WorkReported, counts)
STARLING_DESCRIBE(GroupInfo, group, type, lag, oldest, members, repeated, dead, dropped, alarm,
                  ordered, lost)
STARLING_DESCRIBE(RejectedEvent, group, reason, event)
STARLING_DESCRIBE(RejectedPage, events, last, more)
STARLING_DESCRIBE(GroupList, groups)

inline void read_struct(Reader& in, GroupList& list) {
    read_with_long_list<GroupInfo>(in, list);
}

STARLING_DESCRIBE(GroupsUnseen, groups)
STARLING_DESCRIBE(GroupChanged, events)

}  // namespace starling

namespace starling::node {

// Answered with a stream of deliveries and notices. An error ends it.
struct GroupServeAsk {
    static constexpr Call call{147, Effect::none};
    using Answer = GroupWork;

    GroupOptions options;
    // The consumer runs at most `slots` deliveries at a time, and starts them in the order of their
    // arrival. The node may then send it more (delivery/group_prefetch.hpp).
    bool prefetch = false;

    Footprint footprint() const {
        return {Target::none(), Growth::steady, Actor::server(options.agent)};
    }
    STARLING_FIELDS_LATER((options), prefetch)
};

struct GroupReportAsk {
    static constexpr Call call{148, Effect::some, Repeat::worker, Values::small, Causes::none};
    using Answer = WorkReported;

    WorkReport report;
    bool is_unstarted = false;  // with WorkEnd::released: no handler has seen the events

    Footprint footprint() const {
        const bool fails = report.end == WorkEnd::failed || report.end == WorkEnd::reject;
        return {Target::none(), Growth::steady, Actor::of_delivery(report.id, fails)};
    }
    STARLING_FIELDS_LATER((report), is_unstarted)
};

struct GroupDrainAsk {
    static constexpr Call call{215, Effect::some, Repeat::worker, Values::small, Causes::none};
    using Answer = GroupChanged;

    std::string consumer;
    std::string group{};  // empty: any

    Footprint footprint() const { return {Target::none(), Growth::steady, Actor::none()}; }
    STARLING_FIELDS(consumer, group)
};

struct GroupRemoveAsk {
    static constexpr Call call{216, Effect::some, Repeat::admin, Values::small, Causes::none};
    using Answer = GroupChanged;

    std::string group;

    Footprint footprint() const { return {Target::none(), Growth::steady, Actor::none()}; }
    STARLING_FIELDS(group)
};

// Requeues or discards one dead letter.
struct DeadEventAsk {
    static constexpr Call call{217, Effect::kept, Repeat::admin, Values::small, Causes::none};
    using Answer = GroupChanged;

    std::string group;
    std::string place;  // of the event, in this node's log
    bool requeue = true;

    Footprint footprint() const { return {Target::none(), Growth::steady, Actor::none()}; }
    STARLING_FIELDS(group, place, requeue)
};

// The group begins anew, with events published since then.  Answered with a GroupChanged.
struct GroupResetAsk {
    static constexpr Call call{161, Effect::kept, Repeat::admin, Values::small, Causes::none};
    using Answer = GroupChanged;

    std::string group;
    std::uint64_t since_ms = 0;

    Footprint footprint() const { return {Target::none(), Growth::steady, Actor::none()}; }
    STARLING_FIELDS(group, since_ms)
};

// Its rejected events are handled again.  Answered with a GroupChanged.
struct GroupRequeueAsk {
    static constexpr Call call{162, Effect::kept, Repeat::admin, Values::small, Causes::none};
    using Answer = GroupChanged;

    std::string group;

    Footprint footprint() const { return {Target::none(), Growth::steady, Actor::none()}; }
    STARLING_FIELDS(group)
};

// Answered with the groups that have not done the event when the time is over, or with none.
struct GroupSeenAsk {
    static constexpr Call call{164, Effect::none};
    using Answer = GroupsUnseen;

    std::vector<std::string> groups;
    Value contents;       // of the event
    std::string version;  // of the event
    std::chrono::nanoseconds within{};
    std::uint32_t spread = 0;  // of the event (crdt/twin_events.hpp)

    STARLING_FIELDS_LATER((groups, contents, version, within), spread)
};

// An event that counts as handled, whoever has it in hand.  A group that is not there is made, and
// begins with all events.  Answered with a GroupChanged.
struct GroupFinishAsk {
    static constexpr Call call{163, Effect::kept, Repeat::worker, Values::small, Causes::none};
    using Answer = GroupChanged;

    std::string group;
    std::string type;   // of the group
    std::string place;  // of the event, in this node's log

    Footprint footprint() const { return {Target::none(), Growth::steady, Actor::none()}; }
    STARLING_FIELDS(group, type, place)
};

// Answered with a GroupList, once this node has looked through its events.
struct GroupsAsk {
    static constexpr Call call{149, Effect::none};
    using Answer = GroupList;

    STARLING_NO_FIELDS
};

// Answered with a RejectedPage.
struct DeadEventsAsk {
    static constexpr Call call{166, Effect::none};
    using Answer = RejectedPage;

    std::string after;

    STARLING_FIELDS(after)
};

// The requests with the fields that only Starling's own clients set. Defined in node/client.
[[nodiscard]] calls::Stream<GroupWork> stream_for(const GroupServeAsk& ask);
[[nodiscard]] calls::Request<WorkReported> request_for(const GroupReportAsk& ask);

// Of an event that was published, and that these groups have not handled in time.
[[nodiscard]] inline Error not_seen(const std::string& id, const std::vector<std::string>& groups) {
    std::string names;
    for (const std::string& group : groups) names += (names.empty() ? "" : ", ") + group;
    return {ErrorCode::unknown, "not_seen",
            "event " + id + " was published, but these groups have not handled it yet: " + names,
            "they will still receive it; check their progress with starling group ls",
            Changed::yes};
}

}  // namespace starling::node
