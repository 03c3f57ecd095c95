// What a step of the node works with: when it is, whom it is linked to, where its effects go.
//
// A value for one call; not thread safe.
#pragma once

#include "base/effects.hpp"
#include "base/ids.hpp"
#include "base/moment.hpp"
#include <starling/trace.hpp>

#include <memory>
#include <span>

namespace starling {
struct TokenInfo;
}

namespace starling::node {

// The access token of a client. Null stands for all rights: those of a local client or the node.
using Rights = std::shared_ptr<const TokenInfo>;

struct Turn {
    std::span<const NodeId> links;       // peers with an outgoing connection, ids ascending
    std::span<const NodeId> neighbours;  // of these, where floods go: on the rings, or the hops
    Moment now;
    Effects& out;
    const CallContext* context = nullptr;  // set while a client's call is served
    Rights rights{};                       // of that client
};

}  // namespace starling::node
