// The frames of limits. Each leaves its sender only after everything before it is durable.
//
// Values, thread safe.
#pragma once

#include "base/kinds.hpp"
#include "node/services/limits/bookings.hpp"

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace starling::node {

inline constexpr std::size_t ids_per_inquiry = 64;

// It is repeated until its report arrives, so all that it asks for is idempotent.
struct LimitInquiry {
    static constexpr Kind kind = Kind::limit_inquiry;
    static constexpr std::string_view name = "limit_inquiry";
    static constexpr std::size_t body_bytes = 16 * 1024;

    std::uint64_t serial = 0;
    std::string limit{};    // empty: look for `ids` in all limits
    bool releases = false;  // the receiver gives up the unused part of its share
    std::vector<std::string> ids{};
    std::optional<Settlement> settlement{};

    STARLING_FIELDS(serial, limit, releases, ids, settlement)
};

struct LimitReport {
    static constexpr Kind kind = Kind::limit_report;
    static constexpr std::string_view name = "limit_report";
    static constexpr std::size_t body_bytes = limits::body_bytes;

    std::uint64_t serial = 0;
    std::int64_t clock_ms = 0;  // the sender's wall clock
    std::uint64_t generation = 0;
    std::optional<ShareStatement> share{};
    std::vector<Reservation> holders{};
    std::vector<Reservation> found{};  // those with the ids, or the settled one
    std::optional<Error> error{};      // of the settlement

    STARLING_FIELDS(serial, clock_ms, generation, share, holders, found, error)
};

struct LimitIds {
    static constexpr Kind kind = Kind::limit_ids;
    static constexpr std::string_view name = "limit_ids";
    static constexpr std::size_t body_bytes = 64 * 1024;

    std::uint64_t batch = 0;         // to acknowledge; 0: this is a reply
    std::uint64_t acknowledged = 0;  // the receiver's batch
    std::vector<GrantedId> ids{};

    STARLING_FIELDS(batch, acknowledged, ids)
};

// A part of the account of a node that leaves for ever. It is repeated until it is confirmed.
struct LimitBequest {
    static constexpr Kind kind = Kind::limit_bequest;
    static constexpr std::string_view name = "limit_bequest";
    static constexpr std::size_t body_bytes = 192 * 1024;

    std::uint64_t serial = 0;
    std::string limit{};  // empty: the bookings only remember returns
    std::uint64_t generation = 0;
    std::uint64_t share = 0;
    std::uint64_t period = 0;
    std::vector<StoredBooking> bookings{};
    std::optional<Millionths> rest{};  // in the last part: what is used beyond the bookings

    STARLING_FIELDS(serial, limit, generation, share, period, bookings, rest)
};

struct LimitInherited {
    static constexpr Kind kind = Kind::limit_inherited;
    static constexpr std::string_view name = "limit_inherited";
    static constexpr std::size_t body_bytes = 32 * 1024;

    std::uint64_t serial = 0;
    std::vector<BookingKey> refused{};

    STARLING_FIELDS(serial, refused)
};

struct LimitSliceStored {
    static constexpr Kind kind = Kind::limit_slice_stored;
    static constexpr std::string_view name = "limit_slice_stored";
    static constexpr std::size_t body_bytes = 4096;

    std::string limit;
    Boot boot;
    std::uint64_t share = 0;
    std::uint64_t number = 0;

    STARLING_FIELDS(limit, boot, share, number)
};

}  // namespace starling::node
