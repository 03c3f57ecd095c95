#include "base/protocol.hpp"

namespace starling {

// The table of levels:
//
//   13  everything up to rolling upgrades
//   14  see "Level 14" in docs/internals/protocol.md
//   15  see "Level 15" there
//
// The definition is weak so that a test program can link another table
// (tests/nemesis/next_levels.cpp).
[[gnu::weak]] Levels release_levels() {
    return {.min = protocol, .max = level_15};
}

}  // namespace starling
