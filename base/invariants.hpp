// Checks of a class's internal state, which the simulator and the unit tests run between inputs.
//
// A check may visit all of the state, so real nodes do not run it. They use STARLING_ASSERT where
// going on would store or send something wrong.
//
// Not thread safe.
#pragma once

#include <string_view>
#include <vector>

namespace starling {

// Collects what `void check(Invariants&) const` of a class finds. A check changes nothing, so a
// simulation does the same with and without it.
class Invariants {
public:
    // `statement` is a literal that names the class and says what must be true.
    bool require(bool holds, std::string_view statement) {
        if (!holds) broken_.push_back(statement);
        return holds;
    }

    [[nodiscard]] const std::vector<std::string_view>& broken() const { return broken_; }

private:
    std::vector<std::string_view> broken_;
};

// A checked class names its specialization as a friend. A test defines it to corrupt the state.
template <class Checked>
struct Tamper;

}  // namespace starling
