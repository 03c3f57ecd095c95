// The due times of a schedule, and the keys of the tasks that they make.
//
// Times are milliseconds since 1970, and end with the year 9999.
//
// Invariants:
//   I1  Due times are whole seconds, and do not depend on the time from which they are asked for.
//
// Error: schedule_malformed. Values and pure functions, thread safe.
#pragma once

#include "node/kit/cron.hpp"
#include "node/kit/zone_rule.hpp"
#include <starling/schedule.hpp>

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace starling::node {

inline constexpr std::chrono::days schedule_duration_max{366};

class ScheduleTimes {
public:
    // Counting the times of a cron expression visits each of them.
    static constexpr std::uint64_t counted_max = 1000;

    [[nodiscard]] static Result<ScheduleTimes> of(const ScheduleSpec& spec);

    [[nodiscard]] std::optional<std::uint64_t> next_after(std::uint64_t time) const;

    // These two are about the due times in (after, until]. REQUIRES: there is one.
    [[nodiscard]] std::uint64_t latest(std::uint64_t after, std::uint64_t until) const;
    [[nodiscard]] std::uint64_t count(std::uint64_t after, std::uint64_t until) const;

private:
    std::optional<Cron> cron_;
    ZoneRule zone_;
    std::uint64_t every_ms_ = 0;
};

// starling/schedule/NAME/2027-03-28T01:00:00Z. The time of a manual run has milliseconds, so that
// its key differs from that of every due time.
[[nodiscard]] std::string scheduled_key(std::string_view name, std::uint64_t time, bool is_manual);

// The time in such a key; 0 for any other key.
[[nodiscard]] std::uint64_t due_time_in_key(std::string_view key);

}  // namespace starling::node
