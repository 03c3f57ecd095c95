// Calls for limits and their reservations.
//
// Values, thread safe.
#pragma once

#include "node/calls/call.hpp"
#include <starling/limit.hpp>

#include <cstdint>
#include <string>

namespace starling {

constexpr ReservationState last_of(ReservationState) {
    return ReservationState::settled;
}

constexpr ShareState last_of(ShareState) {
    return ShareState::lost;
}

STARLING_DESCRIBE(LimitAmount, millionths)
STARLING_DESCRIBE(Reservation, limit, id, agent, node, state, amount, counted, period, since_ms,
                  repeated, conflicted)
STARLING_DESCRIBE(LimitShare, node, state, size, used)
STARLING_DESCRIBE(LimitState, name, unit, amount, period, period_number, resets_ms, spent, held,
                  unreported, free, over, stale, shares, holders)
STARLING_DESCRIBE(LimitPage, limits, more, last)
STARLING_DESCRIBE(LimitOptions, unit, period, timeout)
STARLING_DESCRIBE(ReserveOptions, id, agent, term, unit, unique, timeout)
STARLING_DESCRIBE(ReserveOutcome, reservation, refusal, limit)
STARLING_DESCRIBE(SettleOptions, limit)
STARLING_DESCRIBE(ReconcileOptions, stopped, timeout)

}  // namespace starling

namespace starling::node {

struct LimitSetAsk {
    static constexpr Call call{275, Effect::kept, Repeat::admin, Values::small, Causes::none};
    using Answer = LimitState;

    std::string name;
    LimitAmount amount{};
    LimitOptions options{};

    Footprint footprint() const { return {Target::record(name), Growth::steady, Actor::none()}; }
    STARLING_FIELDS(name, amount, options)
};

struct LimitShowAsk {
    static constexpr Call call{276, Effect::none};
    using Answer = LimitState;

    std::string name;
    Duration timeout{};

    STARLING_FIELDS(name, timeout)
};

struct LimitListAsk {
    static constexpr Call call{277, Effect::none};
    using Answer = LimitPage;

    std::string prefix;
    std::string after{};

    STARLING_FIELDS(prefix, after)
};

struct LimitRemoveAsk {
    static constexpr Call call{278, Effect::some, Repeat::admin, Values::small, Causes::none};
    using Answer = Done;

    std::string name;
    Duration timeout{};

    Footprint footprint() const { return {Target::record(name), Growth::steady, Actor::none()}; }
    STARLING_FIELDS(name, timeout)
};

struct LimitReconcileAsk {
    static constexpr Call call{279, Effect::kept, Repeat::admin, Values::small, Causes::none};
    using Answer = LimitState;

    std::string name;
    std::string node;
    LimitAmount spent{};
    ReconcileOptions options{};

    Footprint footprint() const { return {Target::record(name), Growth::steady, Actor::none()}; }
    STARLING_FIELDS(name, node, spent, options)
};

struct ReserveAsk {
    static constexpr Call call{280, Effect::kept, Repeat::again, Values::small, Causes::response};
    using Answer = ReserveOutcome;

    std::string limit;
    LimitAmount amount{};
    ReserveOptions options{};

    Footprint footprint() const {
        return {Target::none(), Growth::steady, Actor::agent(options.agent)};
    }
    STARLING_FIELDS(limit, amount, options)
};

// `revise` also replaces an earlier settlement. It is for the reservations of tasks. `charge`
// makes a settled reservation at this node, and is never sent to another.
enum class SettlementKind : std::uint8_t { settle, end_hold, give_back, revise, charge };

constexpr SettlementKind last_of(SettlementKind) {
    return SettlementKind::charge;
}

// A change of a reservation.
struct Settlement {
    SettlementKind kind{};
    std::string id;
    LimitAmount amount{};
    std::string return_id{};

    STARLING_FIELDS(kind, id, amount, return_id)
};

struct SettleAsk {
    static constexpr Call call{281, Effect::some, Repeat::once, Values::small, Causes::response};
    using Answer = Reservation;

    Settlement settlement;
    SettleOptions options{};

    Footprint footprint() const { return {Target::none(), Growth::steady, Actor::none()}; }
    STARLING_FIELDS(settlement, options)
};

}  // namespace starling::node
