// Reaches the parts of a running node, so that a test can corrupt one.
//
// Not thread safe.
#pragma once

#include "node/core/parts.hpp"

template <>
struct starling::Tamper<starling::node::NodeCore> {
    static node::NodeCore::Parts& parts_of(const node::NodeCore& core) { return *core.parts_; }
};
