// Calls about the node itself and its mesh, and the fields of what the API says of them.
//
// Values, thread safe.
#pragma once

#include "node/calls/call.hpp"
#include <starling/member.hpp>
#include <starling/session.hpp>
#include <starling/status.hpp>

#include <tuple>

namespace starling {

// Reads a struct whose list of `Item` is not paged, and so may be longer than limits::page_items.
// The size of the response still bounds it.
template <class Item, Described T>
void read_with_long_list(Reader& in, T& whole) {
    each_sent_field(in, whole, [&]<class Field>(std::string_view /*name*/, Field& field) {
        if constexpr (std::same_as<Field, std::vector<Item>>) {
            Reader items = in.list(limits::codec_items);
            field.clear();
            while (items.remaining() > 0) read_field(items, field.emplace_back());
        } else {
            read_field(in, field);
        }
    });
}

constexpr MemberState last_of(MemberState) {
    return MemberState::absent;
}

constexpr MemberMode last_of(MemberMode) {
    return MemberMode::away;
}

constexpr Phase last_of(Phase) {
    return Phase::lagged;
}

STARLING_DESCRIBE(MemberHop, id, round_trip_us)
STARLING_DESCRIBE(Member, id, name, state, mode, addresses, boot, incarnation, accusers, voter,
                  self, last_heard, vacant, spare, api, api_pin, linked, round_trip_us, ephemeral,
                  via, hops)
STARLING_DESCRIBE(MemberPage, members, more, last)
STARLING_DESCRIBE(MemberEvent, phase, member, before, cause)

STARLING_DESCRIBE(Bid, cost, seconds, confidence, reason, declined)
STARLING_DESCRIBE_LATER(WorkerInfo,
                        (skill, description, labels, bid, has_bidder, slots, running, reliability,
                         breaker, contract, result_contract),
                        schema, build, revision, attached_ms)
STARLING_DESCRIBE(AttachedAgent, agent, node, skills, session, workers)
STARLING_DESCRIBE(AgentPage, agents, last, more, partial)

STARLING_DESCRIBE_LATER(Status,
                        (id, name, mesh, mesh_name, bound, addresses, boot, mode, ready, voter,
                         alive, suspect, dead, left, absent, links, converged, as_of, oldest_batch,
                         last_turn, free_bytes, history_bytes, history_limit, vacant_seats,
                         unreached, voters, voters_available, voters_needed, failures_tolerated,
                         spares, needs_recovery, recovered_ms, removed, removed_voters, rotations,
                         voters_awaited, stalled_members, routed_links, has_map),
                        version)
STARLING_DESCRIBE(Metric, name, value)
STARLING_DESCRIBE(Histogram, name, bounds, counts, sum)
STARLING_DESCRIBE(Metrics, counters, gauges, histograms)

// There is a histogram for each group, and several for each agent.
inline void read_struct(Reader& in, Metrics& metrics) {
    read_with_long_list<Histogram>(in, metrics);
}

}  // namespace starling

namespace starling::node {

// Answered with Status, but for the address that the driver bound.
struct StatusAsk {
    static constexpr Call call{128, Effect::none};
    using Answer = Status;

    STARLING_NO_FIELDS
};

// Answered with a MemberPage in the order of ids.
struct MembersAsk {
    static constexpr Call call{129, Effect::none};
    using Answer = MemberPage;

    std::string after;  // the last id of the page before
    std::uint32_t max = limits::page_items;

    STARLING_FIELDS(after, max)
};

// Answered with a stream of MemberEvent: every member as `current`, one `caught_up`, then each
// `change`.
struct MemberEventsAsk {
    static constexpr Call call{130, Effect::none};
    using Answer = MemberEvent;

    STARLING_NO_FIELDS
};

// Says goodbye.  Answered with Done once enough others know, or when the deadline of a leave
// passed.
struct LeaveAsk {
    static constexpr Call call{131, Effect::some, Repeat::shutdown, Values::small, Causes::none};
    using Answer = Done;

    Footprint footprint() const { return {Target::none(), Growth::steady, Actor::none()}; }

    STARLING_NO_FIELDS
};

struct AdmitAnswer {
    NodeId node;
    bool known = false;  // this certificate was known before: nothing changed

    STARLING_FIELDS(node, known)
};

// Spreads a certificate that the root key signed.  Answered with AdmitAnswer once it is durable
// here.
struct AdmitAsk {
    static constexpr Call call{132, Effect::some, Repeat::admin, Values::small, Causes::none};
    using Answer = AdmitAnswer;

    Bytes certificate;                   // canonical bytes with the root's signature
    std::vector<std::string> addresses;  // where the newcomer will listen; may be empty

    Footprint footprint() const { return {Target::none(), Growth::steady, Actor::none()}; }
    STARLING_FIELDS(certificate, addresses)
};

struct ContactRecord {
    Bytes certificate;
    std::vector<std::string> addresses;

    STARLING_FIELDS(certificate, addresses)
};

struct MeshAnswer {
    Bytes genesis;                        // canonical bytes
    std::vector<ContactRecord> contacts;  // this node included
    Bytes rotations{};                    // a gossip::Rotations
    std::uint8_t level = 0;               // of the mesh

    STARLING_FIELDS(genesis, contacts, rotations, level)
};

// Asks for a mesh file: the genesis, and up to `contacts` living members, voters first.
struct MeshAsk {
    static constexpr Call call{133, Effect::none};
    using Answer = MeshAnswer;

    std::uint32_t contacts = 16;

    STARLING_FIELDS(contacts)
};

// Takes no new work: the others see this node as draining.  Answered with Done once nothing that
// was taken on is left to do; see Service::is_busy.
struct DrainAsk {
    static constexpr Call call{139, Effect::some, Repeat::shutdown, Values::small, Causes::none};
    using Answer = Done;

    Footprint footprint() const { return {Target::none(), Growth::steady, Actor::none()}; }

    STARLING_NO_FIELDS
};

// The same for a node that stops after `within` at the latest. A voter also waits for the handover
// of seats (node/services/voters/stopping_voter.hpp), and an ephemeral node leaves for ever.
struct StopAsk {
    static constexpr Call call{490, Effect::some, Repeat::shutdown, Values::small, Causes::none};
    using Answer = Done;

    Duration within{};

    Footprint footprint() const { return {Target::none(), Growth::steady, Actor::none()}; }
    STARLING_FIELDS(within)
};

// Answered with Metrics of the cores; counters of trace events are kept by the driver and added by
// runtime.
struct MetricsAsk {
    static constexpr Call call{134, Effect::none};
    using Answer = Metrics;

    STARLING_NO_FIELDS
};

// Answered with Status as StatusAsk, once the node is ready, or with not_ready after `timeout`.
struct ReadyAsk {
    static constexpr Call call{135, Effect::none};
    using Answer = Status;

    Duration timeout{};

    STARLING_FIELDS(timeout)
};

// A stream without items: the agent is attached until it ends.
struct AgentAttachAsk {
    static constexpr Call call{136, Effect::none};
    using Answer = Done;

    std::string agent;
    std::string session;

    STARLING_FIELDS(agent, session)
};

// Answered with an AgentPage.
struct AgentsAsk {
    static constexpr Call call{137, Effect::none};
    using Answer = AgentPage;

    std::string after;
    std::string skill{};  // empty: all agents, without schemas

    STARLING_FIELDS_LATER((after), skill)
};

// Every call of this file: what a node serves.
using AgentAsks = std::tuple<AgentAttachAsk, AgentsAsk>;

}  // namespace starling::node
