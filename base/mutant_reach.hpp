// Which mutants (base/mutant.hpp) a process has passed. A test can only find those that it reaches,
// so scripts/measure/mutants runs no others.
//
// Exists only with STARLING_MUTANTS. Thread safe.
#pragma once

#include <cstdint>
#include <vector>

namespace starling {

[[nodiscard]] std::vector<std::uint32_t> reached_mutants();

}  // namespace starling
