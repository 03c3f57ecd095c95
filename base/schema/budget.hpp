// A limit on work that is counted in steps rather than time, so that every node stops at the same
// point.
//
// Not thread safe.
#pragma once

#include <cstdint>

namespace starling::schemas {

class Budget {
public:
    explicit Budget(std::uint64_t steps) : limit_(steps) {}

    // Returns false once the limit is exceeded, and from then on.
    bool spend(std::uint64_t steps) {
        used_ += steps;
        return !is_spent();
    }

    void exhaust() { used_ += limit_ + 1; }

    [[nodiscard]] bool is_spent() const { return used_ > limit_; }

    [[nodiscard]] std::uint64_t used() const { return used_; }

private:
    std::uint64_t limit_;
    std::uint64_t used_ = 0;
};

}  // namespace starling::schemas
