// Checks of a class's internal state, which the simulator and the unit tests run between inputs.
//
// A check may visit all of the state, so real nodes do not run it. They use STARLING_ASSERT where
// going on would store or send something wrong.
//
// Not thread safe.
#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

namespace starling {

// Collects what `void check(Invariants&) const` of a class finds. A check changes nothing, so a
// simulation does the same with and without it.
class Invariants {
public:
    // `statement` is a literal that names the class and says what must be true.
    bool require(bool holds, std::string_view statement) {
        ++compared_;
        if (!holds) broken_.push_back(statement);
        return holds;
    }

    [[nodiscard]] const std::vector<std::string_view>& broken() const { return broken_; }

    // The calls of require(), which measure the work. A check calls it for each element it visits.
    [[nodiscard]] std::uint64_t compared() const { return compared_; }

private:
    std::vector<std::string_view> broken_;
    std::uint64_t compared_ = 0;
};

// Keeps repeated checks at a fixed share of the work: the larger the state, the more inputs pass
// between two checks. The schedule depends on nothing but the state, so it repeats in every run.
class CheckSchedule {
public:
    // Counts one input, which pays for this many comparisons.
    [[nodiscard]] bool is_due(std::uint64_t allowance) {
        paid_ += allowance;
        return paid_ >= cost_;
    }

    void on_checked(const Invariants& found) {
        cost_ = found.compared() + call_cost;
        paid_ = 0;
    }

private:
    static constexpr std::uint64_t call_cost = 64;  // even an empty state takes time to reach

    std::uint64_t cost_ = 0;
    std::uint64_t paid_ = 0;
};

// A checked class names its specialization as a friend. A test defines it to corrupt the state.
template <class Checked>
struct Tamper;

}  // namespace starling
