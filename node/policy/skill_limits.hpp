// The limits of one skill in the policy. node/services/gates enforces them.
//
//   {"max_running": 5, "rate": "100/1m", "per": ".customer"}
//
// The tasks that share the limits are a lane: all tasks of the skill, or those with one value of
// the field `per`. Lanes also take turns at the workers, so `per` needs no limit.
//
// Values, thread safe to read.
#pragma once

#include "base/bytes.hpp"
#include "base/condition.hpp"
#include "base/moment.hpp"

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace starling::node {

struct SkillLimits {
    std::uint64_t max_running = 0;  // 0: no limit
    std::uint64_t rate = 0;         // starts in any `period`; 0: no limit
    Duration period{};
    std::optional<Condition> per{};

    [[nodiscard]] bool limits_anything() const { return max_running > 0 || rate > 0; }

    [[nodiscard]] static bool has_field(std::string_view field);

    // Takes one of its fields from the skill's `rules`. Returns what is wrong with it, if anything.
    [[nodiscard]] std::optional<std::string> take(std::string_view field, const Value& rules);

    // Hashes the payload's value of `per`. A missing field counts as null, and so does a payload
    // that does not decode.
    [[nodiscard]] std::uint64_t lane_of(ByteView payload) const;
};

}  // namespace starling::node
