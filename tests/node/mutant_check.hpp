// Shows that a test notices a mutant of sim/mutants.hpp.
#pragma once

#include "base/mutant.hpp"

#include <catch2/catch.hpp>

#include <cstdint>

namespace starling::node {

// Checks that `holds`, and in a build with mutants that it does not with this one.
inline void check_unless_mutant([[maybe_unused]] std::uint32_t mutant, bool (*holds)()) {
    CHECK(holds());
#ifdef STARLING_MUTANTS
    INFO("mutant " << mutant);
    choose_mutant(mutant);
    const bool held = holds();
    choose_mutant(0);
    CHECK_FALSE(held);
#endif
}

}  // namespace starling::node
