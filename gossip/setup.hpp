// The arguments with which a node's membership starts.
//
// Values: thread safe to read.
#pragma once

#include "base/crypto.hpp"
#include "base/ids.hpp"
#include "base/protocol.hpp"
#include "gossip/authority.hpp"
#include "gossip/certificate.hpp"
#include "gossip/commons.hpp"
#include "gossip/genesis.hpp"
#include "gossip/messages.hpp"

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

namespace starling::gossip {

struct Setup {
    SigningKey key;
    Genesis genesis;
    Certificate certificate;  // this node's own
    Boot boot;
    std::vector<std::string> addresses;
    std::string name;
    Contacts contacts;               // null: nobody; this node may be among them
    std::vector<std::string> seeds;  // addresses to try for contacts not yet met
    std::uint64_t random_seed = 0;
    std::shared_ptr<Commons> commons;  // of this mesh; null: this node has its own
    Bytes attributes{};                // of its claims
    Rotations rotations{};             // of the mesh file
    Levels levels{};                   // of its release
    Duration ephemeral{};              // see ClaimTerms
};

}  // namespace starling::gossip
