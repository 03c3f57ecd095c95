// The layouts of calls that a node accepts from a client of starling::connect().
//
// A layout is a hash of the number and the field types of every request and response. The test
// released_layouts computes it, so that the program need not compile that walk over all calls.
//
// Invariants:
//   I1  The last layout is that of this source tree, and the client sends it. An older node does
//       not know it and refuses the connection, so it never ignores an option of a newer client.
//   I2  The calls of this tree extend those of each earlier layout, by new calls and later fields.
//
// Constants, thread safe.
#pragma once

#include <array>
#include <string_view>

namespace starling::node {

// Keep the layout of the previous release. After a change of a call, add or replace one unreleased
// layout.
inline constexpr auto call_layouts = std::to_array<std::string_view>({
    "d03fef44361b8323",  // 0.4.0
    "4f21a90bec1c1940",  // 0.5.0
});

}  // namespace starling::node
