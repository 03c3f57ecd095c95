#include "base/protocol.hpp"

namespace starling {

// The table of levels:
//
//   16  release 0.4.0
//   17  release 0.5.0; see "Level 17" in docs/internals/protocol.md
//
// The definition is weak so that a test program can link another table
// (tests/nemesis/next_levels.cpp).
[[gnu::weak]] Levels release_levels() {
    return {.min = protocol, .max = level_17};
}

}  // namespace starling
