#include "base/invariants.hpp"

#include <catch2/catch.hpp>

namespace starling::invariants_test {
namespace {

TEST_CASE("checks keep to their allowance while the state grows", "[base][invariants]") {
    constexpr std::uint64_t inputs = 10'000;
    constexpr std::uint64_t allowance = 4;
    CheckSchedule schedule;
    std::uint64_t compared = 0;
    std::uint64_t last_checked = 0;
    for (std::uint64_t size = 1; size <= inputs; ++size) {
        if (!schedule.is_due(allowance)) continue;
        Invariants found;
        for (std::uint64_t element = 0; element < size; ++element) found.require(true, "it holds");
        schedule.on_checked(found);
        compared += found.compared();
        last_checked = size;
    }
    CHECK(compared <= (allowance + 1) * inputs);  // the last check is not paid for yet
    CHECK(last_checked > inputs / 2);
}

}  // namespace
}  // namespace starling::invariants_test
