// The frames between a node that needs permits and the gatekeeper of a skill.
//
//   coordinator:  wait ──granted──> keep ──> release
//   worker:       start ──granted──> run ──> release
//                                    └──> lend | yield ──> rejoin ──granted──> run
//
// A request states what the node wants now, so it is safe to repeat. The node repeats it until it
// has a reply, and then every permit_renewal.
//
// Values, thread safe.
#pragma once

#include "base/fields.hpp"
#include "base/ids.hpp"
#include "base/kinds.hpp"
#include "base/moment.hpp"

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace starling::node {

inline constexpr Duration permit_renewal = std::chrono::seconds{2};
// A handler starts within this time of the first request for it, or not at all.
inline constexpr Duration permit_start_within = std::chrono::seconds{3};
// A handler is stopped this long after the last request that got a reply.
inline constexpr Duration permit_lifetime = std::chrono::seconds{10};
// A gatekeeper replies only within this time of a quorum read that named it.
inline constexpr Duration gatekeeper_lease = std::chrono::seconds{3};
// A gatekeeper forgets a silent permit after this time, and a successor grants none before it.
inline constexpr Duration permit_memory = std::chrono::seconds{15};

static_assert(gatekeeper_lease + permit_lifetime < permit_memory);

inline constexpr std::size_t permits_per_frame = 512;

enum class PermitWish : std::uint8_t {
    wait,    // reserve a permit for this task
    keep,    // the reservation is still needed
    start,   // bind the task's reservation, or else a free permit, to a handler
    run,     // the handler has started
    lend,    // the handler waits for a subtask, and does not count
    rejoin,  // its wait has ended
    release,
    yield,  // the handler waits for a lock, and counts except against a `rejoin`
};

constexpr PermitWish last_of(PermitWish) {
    return PermitWish::yield;
}

enum class PermitVerdict : std::uint8_t {
    granted,
    max_running,  // it is queued
    rate,         // the same
    unknown,      // it was released, used or forgotten
};

constexpr PermitVerdict last_of(PermitVerdict) {
    return PermitVerdict::unknown;
}

struct PermitRequest {
    std::uint64_t id = 0;        // unique within the sender's boot
    std::uint64_t revision = 0;  // rises with each new wish
    PermitWish wish{};
    TaskId task{};
    std::uint64_t lane = 0;
    std::int64_t order = 0;  // in the queue: a time on the sender's boot clock

    STARLING_FIELDS(id, revision, wish, task, lane, order)
};

struct PermitsWanted {
    static constexpr Kind kind = Kind::permits_wanted;
    static constexpr std::string_view name = "permits_wanted";
    static constexpr std::size_t body_bytes = 64 * 1024;

    std::string skill;
    Boot boot{};
    std::uint64_t sequence = 0;  // a frame that was overtaken is ignored
    std::int64_t sent = 0;       // on the sender's boot clock
    std::vector<PermitRequest> requests{};

    STARLING_FIELDS(skill, boot, sequence, sent, requests)
};

// It repeats `revision` and `sent` of the latest request.
struct PermitReply {
    std::uint64_t id = 0;
    std::uint64_t revision = 0;
    std::int64_t sent = 0;
    PermitVerdict verdict{};

    STARLING_FIELDS(id, revision, sent, verdict)
};

struct PermitsGiven {
    static constexpr Kind kind = Kind::permits_given;
    static constexpr std::string_view name = "permits_given";
    static constexpr std::size_t body_bytes = 64 * 1024;

    Boot boot{};             // of the receiver
    std::uint64_t term = 0;  // of the gatekeeper
    std::vector<PermitReply> replies{};

    STARLING_FIELDS(boot, term, replies)
};

}  // namespace starling::node
