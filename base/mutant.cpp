#include "base/mutant.hpp"

#ifdef STARLING_MUTANTS

#include "base/mutant_reach.hpp"

#include <array>
#include <atomic>

namespace starling {
namespace {

std::uint32_t chosen = 0;
std::array<std::atomic<bool>, 1024> is_reached{};

}  // namespace

void choose_mutant(std::uint32_t number) {
    chosen = number;
}

bool is_mutant(std::uint32_t number) {
    is_reached.at(number).store(true, std::memory_order_relaxed);
    return chosen == number;
}

std::vector<std::uint32_t> reached_mutants() {
    std::vector<std::uint32_t> numbers;
    for (std::uint32_t number = 0; number < is_reached.size(); ++number) {
        if (is_reached.at(number)) numbers.push_back(number);
    }
    return numbers;
}

}  // namespace starling

#endif
