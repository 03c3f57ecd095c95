// The ids of acts and claims, and the lease sessions that belong to them.
//
// Pure functions, thread safe.
#pragma once

#include "base/hash.hpp"
#include "node/calls/agreement.hpp"
#include "node/kit/inputs.hpp"
#include "quorum/lease.hpp"

#include <cstddef>
#include <string>
#include <string_view>

namespace starling::node {

inline constexpr std::size_t lock_id_bytes = 200;

// The session follows from the id, so that a client can resume its lock after a node restart.
[[nodiscard]] inline std::string lock_session(std::string_view id) {
    const Hash256 hash = Hasher("starling/v1/lock-session").add(id).finish();
    return hash.hex().substr(0, 2 * quorum::SessionId::size);
}

[[nodiscard]] inline bool is_held_elsewhere(const Lease& lease, const Setup& setup) {
    return lease.held && !lease.node.empty() && lease.node != setup.key.id().hex();
}

// For a call that names no id.
[[nodiscard]] inline std::string fresh_lock_id(const Setup& setup, CallId call) {
    const Hash256 hash = Hasher("starling/v1/lock-id")
                             .add(setup.key.id().view())
                             .add(setup.boot.value)
                             .add(setup.random_seed)
                             .add(call.value)
                             .finish();
    return hash.hex().substr(0, 2 * quorum::SessionId::size);
}

}  // namespace starling::node
