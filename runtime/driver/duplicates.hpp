// Keeps two copies of a data directory from ending each other in turns.
//
// A superseded process stores a boot number above its rival's, because the rival may be only its
// own past. Its next start would therefore end a rival that does run, so it looks for one first.
//
//   superseded ──> DIR/superseded ──next start──> handshake with the rival ──> start, or refuse
//
// Invariants:
//   I1  The node does not start while a process with its transport key answers at those addresses.
//   I2  It passes over a rival that it cannot reach only once in a row.
//
// Thread safe: functions of their arguments, the file system and the network.
#pragma once

#include "base/crypto.hpp"
#include "base/fields.hpp"
#include "runtime/identity/identity.hpp"
#include <starling/error.hpp>

#include <optional>
#include <string>
#include <vector>

namespace starling::io {

// The process that superseded this node.
struct RivalProcess {
    std::vector<std::string> addresses{};  // empty: none, or the peers told only its boot number
    bool has_returned = false;             // it also superseded the process before

    STARLING_FIELDS(addresses, has_returned)
};

// Returns the rival that this start passes over. It waits for one dial to each address. Call it
// before the node listens, or the node may find itself.
// Errors: node_duplicate, and those of Transport::open().
[[nodiscard]] Result<RivalProcess> check_rival(const std::string& directory, const Identity& own);

// Returns the first of the addresses at which a process proves that it has this transport key.
// Errors: those of Transport::open().
[[nodiscard]] Result<std::optional<std::string>> find_rival(
    const Identity& own, const std::vector<std::string>& addresses);

// Makes the next start look for this rival first.
void remember_rival(const std::string& directory, const RivalProcess& rival);

void forget_rival(const std::string& directory);

// Stores the rival for the next start, and returns the error node_superseded.
[[nodiscard]] Error yield_to_rival(const std::string& directory,
                                   const std::vector<std::string>& theirs,
                                   const std::vector<std::string>& own, const RivalProcess& passed);

}  // namespace starling::io
