// A lease: the right to act under a name for a while, with a fence that only rises.
//
//   free ──acquire──> held ──renew──> held ──release──> free
//                      └── unchanged for taken_after(term), as a voter measured ──> free
//
// Invariants:
//   I1  The fence is the register's version at the grant; renewals keep it, every grant raises it.
//   I2  A holder relies on the lease only until held_for(term) after it sent the request.  The next
//       grant comes no earlier than taken_after(term) after a voter first kept the version that it
//       replaces.  So grants do not overlap while clock rates err by at most clock_rate_error; if
//       they do, the fence tells.
//   I3  A session holds it.  No other session gets it before its time, whatever its name and node,
//       and a restart of the node changes nothing.
//   I4  A renewal with LeaseKey::is_portable moves the lease to its node, and keeps the fence. The
//       previous node can then neither renew nor release it by its session.
//
// Only the fence protects a resource, and only if the resource checks it.  Not thread safe.
#pragma once

#include "base/codec.hpp"
#include "base/ids.hpp"
#include "base/limits.hpp"
#include "base/moment.hpp"
#include "base/mutant.hpp"

#include <cstdint>
#include <optional>
#include <string>

namespace starling::quorum {

// 128 bits that one program made for itself, or that its node made for one call of it.
using SessionId = Id<struct SessionTag, 16>;

struct Holder {
    NodeId node;
    Boot boot;            // of the node, at the grant
    std::string agent;    // who at that node, for people; may be empty
    SessionId session{};  // zero: of a lease that was granted before there were sessions

    friend auto operator<=>(const Holder&, const Holder&) = default;

    void encode(Writer& out) const;
    static bool decode(Reader& in, Holder& holder);
};

// A holder shows this to renew or release: its fence, its session or both.
struct LeaseKey {
    NodeId node;
    std::uint64_t fence = 0;   // 0: whichever its session was granted
    SessionId session{};       // zero: whoever knows the fence
    bool is_portable = false;  // it also names a lease that another node holds
};

struct Lease {
    Holder holder;
    Duration term{};
    std::uint64_t fence = 0;
    bool released = false;
    std::string purpose;

    friend bool operator==(const Lease&, const Lease&) = default;

    [[nodiscard]] bool is_named_by(const LeaseKey& key) const {
        const bool any_fence = key.fence == 0 && !key.session.is_zero();
        // A forced recovery has left a lease without a node, so that it cannot be renewed.
        const bool any_node = key.is_portable && key.fence != 0 && !holder.node.is_zero();
        return (any_node || holder.node == key.node) &&
               (key.session.is_zero() || holder.session == key.session) &&
               STARLING_MUTANT(18, any_fence || fence == key.fence, true);
    }

    [[nodiscard]] bool is_held_as(const LeaseKey& key) const {
        return !released && is_named_by(key);
    }

    // `unchanged`: how long a voter has kept it as it is.
    [[nodiscard]] bool is_over(Duration unchanged) const;

    void encode(Writer& out) const;
    static bool decode(Reader& in, Lease& lease);
};

struct AcquireLease {
    Holder holder;
    Duration term{};
    std::string purpose;
};

[[nodiscard]] constexpr bool is_term(Duration term) {
    return term >= limits::lease_term_min && term <= limits::lease_term_max;
}

struct RenewLease {
    LeaseKey lease;
    std::optional<Duration> term;  // a new one
    Boot boot{};                   // of the key's node, if the lease moves there
};

struct ReleaseLease {
    LeaseKey lease;
};

// How much the clocks of two machines may err in rate, as a part of the time that passes.  chronyd
// slews a clock by up to 8.33 % (its maxslewrate) unless told otherwise: 1/11 is above that.
inline constexpr std::int64_t clock_rate_error = 11;

[[nodiscard]] constexpr Duration held_for(Duration term) {
    return term - term / clock_rate_error;
}

[[nodiscard]] constexpr Duration taken_after(Duration term) {
    return term + term / clock_rate_error + std::chrono::milliseconds{10};
}

}  // namespace starling::quorum
