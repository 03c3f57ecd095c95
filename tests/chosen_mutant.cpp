// Part of every test program in a build with mutants. It enables the mutant that the variable
// STARLING_MUTANT names, and at the end prints the mutants that the tests have reached.
#include "base/mutant.hpp"
#include "base/mutant_reach.hpp"

#include <cstdint>
#include <cstdlib>
#include <iostream>

namespace starling::tests::chosen_mutant {
namespace {

struct Choice {
    Choice() noexcept {
        // NOLINTNEXTLINE(concurrency-mt-unsafe): main() has not started yet
        const char* number = std::getenv("STARLING_MUTANT");
        if (number == nullptr) return;
        choose_mutant(static_cast<std::uint32_t>(std::strtoul(number, nullptr, 10)));
    }

    Choice(const Choice&) = delete;
    Choice& operator=(const Choice&) = delete;

    ~Choice() {
        std::cout << "reached mutants:";
        for (const std::uint32_t number : reached_mutants()) std::cout << ' ' << number;
        std::cout << '\n';
    }
};

const Choice choice;

}  // namespace
}  // namespace starling::tests::chosen_mutant
