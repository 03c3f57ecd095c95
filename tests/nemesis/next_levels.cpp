// The table of levels of starling_next, a release that exists only in tests. It replaces the weak
// definition in base/protocol.cpp, and treats leaving a mark as the feature of one more level.
#include "base/protocol.hpp"
#include "features/marks/calls.hpp"

#include <array>

namespace starling {

Levels release_levels() {
    constexpr std::uint8_t next = level_17 + 1;
    static constexpr std::array calls{GatedCall{node::MarkAddAsk::call.number, next}};
    return {.min = protocol, .max = next, .calls = calls};
}

}  // namespace starling
