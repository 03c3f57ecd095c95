#include "base/protocol.hpp"

namespace starling {

// The table of levels:
//
//   15  release 0.3.0
//   16  release 0.4.0; see "Level 16" in docs/internals/protocol.md
//
// The definition is weak so that a test program can link another table
// (tests/nemesis/next_levels.cpp).
[[gnu::weak]] Levels release_levels() {
    return {.min = protocol, .max = level_16};
}

}  // namespace starling
