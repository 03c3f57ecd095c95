// The router's frames. They name a member by the first eight bytes of its id.
//
// Values: thread safe to read.
#pragma once

#include "base/fields.hpp"
#include "base/ids.hpp"
#include "base/kinds.hpp"

#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

namespace starling::node::routes {

using Prefix = std::uint64_t;

// From the sender to the receiver, both included. It names no member twice, so nothing can loop.
using Path = std::vector<Prefix>;

inline constexpr std::size_t path_hops_max = 32;

// ---- the map

// Of two reports of a node, the one with the greater boot and number holds.
struct ReportStamp {
    Prefix node = 0;
    Boot boot;
    std::uint64_t number = 0;

    STARLING_FIELDS(node, boot, number)
};

struct ReportedHop {
    Prefix peer = 0;
    std::uint32_t round_trip_us = 0;

    STARLING_FIELDS(peer, round_trip_us)
};

// This boot was a hop of the reporter, and now its address refuses connections.
struct ReportedRefusal {
    Prefix peer = 0;
    Boot boot;

    STARLING_FIELDS(peer, boot)
};

struct Report {
    static constexpr std::string_view domain = "starling/v1/hops";

    ReportStamp stamp;
    std::vector<ReportedHop> hops;  // ascending
    std::vector<ReportedRefusal> refusals;

    STARLING_FIELDS(stamp, hops, refusals)
};

struct SignedReport {
    Bytes report;
    Signature signature;

    STARLING_FIELDS(report, signature)
};

// The beat of a hop.
struct HopNews {
    static constexpr Kind kind = Kind::hop_news;

    std::uint32_t left_ms = 0;  // until the map ends, unless a member needs it again
    std::uint32_t sent_us = 0;  // by the sender's clock
    std::uint32_t echo_us = 0;  // the receiver's last `sent_us` and the time since; 0: none
    std::uint32_t map_hash = 0;
    std::vector<SignedReport> reports{};
    std::optional<std::vector<ReportStamp>> known{};  // it asks for all reports but these

    STARLING_FIELDS_LATER((left_ms, sent_us, echo_us, map_hash), reports, known)
};

// ---- routed links

// A part of the bytes of one lane. It may be empty, to ask how much has arrived.
struct Segment {
    LinkId link;
    std::uint8_t lane = 0;
    std::uint32_t round = 1;  // it grows whenever the sender goes back
    std::uint64_t offset = 0;
    bool is_awaited = false;  // the sender waits for a confirmation
    Bytes bytes;

    STARLING_FIELDS(link, lane, round, offset, is_awaited, bytes)
};

struct Confirmation {
    LinkId link;
    std::uint8_t lane = 0;
    std::uint64_t received = 0;
    std::uint32_t gap_round = 0;  // a segment of this round came after a gap; 0: none did

    STARLING_FIELDS(link, lane, received, gap_round)
};

// The sender's own connection to the receiver.
enum class Dialled : std::uint8_t {
    unsaid,
    trial,   // it has just connected, and waits for the receiver to connect too
    direct,  // in response to that: it is in use
};

constexpr Dialled last_of(Dialled) {
    return Dialled::direct;
}

// The sealed part of a packet.
struct Contents {
    std::optional<Segment> segment{};
    std::vector<Confirmation> confirmations{};
    bool is_missing = false;   // the receiver's direct link does not seem to reach the sender
    std::uint64_t probe = 0;   // not 0: the receiver sends it back on the same path
    std::uint64_t answer = 0;  // to that probe
    Dialled dialled{};

    STARLING_FIELDS_LATER((segment), confirmations, is_missing, probe, answer, dialled)
};

// Its kind is that of its lane.
struct Packet {
    Path path;
    Boot boot;  // of the sender
    std::uint64_t nonce = 0;
    Bytes sealed;

    STARLING_FIELDS(path, boot, nonce, sealed)
};

[[nodiscard]] constexpr Kind routed_kind(Lane lane) {
    return static_cast<Kind>(static_cast<unsigned>(Kind::routed_membership) +
                             static_cast<unsigned>(lane));
}

static_assert(lane_of(routed_kind(Lane::membership)) == Lane::membership &&
              lane_of(routed_kind(Lane::votes)) == Lane::votes &&
              lane_of(routed_kind(Lane::ordinary)) == Lane::ordinary &&
              lane_of(routed_kind(Lane::bulk)) == Lane::bulk);

}  // namespace starling::node::routes
