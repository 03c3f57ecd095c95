// A time zone as a POSIX rule, with the extensions of RFC 8536: "CET-1CEST,M3.5.0,M10.5.0/3".
//
// Times are seconds since 1970. A local time is counted as if its date and time were in UTC.
//
// Invariants:
//   I1  to_utc never decreases when its argument increases.
//
// Values, thread safe.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

namespace starling::node {

inline constexpr std::int64_t seconds_per_day = 86'400;

class ZoneRule {
public:
    // The day and local time at which daylight saving starts or ends.
    struct Change {
        enum class Form : std::uint8_t { weekday_of_month, day_without_leap, day_from_zero };

        Form form{};
        std::int64_t month = 0;
        std::int64_t week = 0;  // 5: the last
        std::int64_t day = 0;   // of the week from Sunday, or of the year
        std::int64_t time = 7200;
    };

    // An empty text is UTC. Nothing: the text is malformed.
    [[nodiscard]] static std::optional<ZoneRule> parse(std::string_view text);

    // Local time minus UTC.
    [[nodiscard]] std::int64_t offset_at(std::int64_t utc) const;

    // The first moment at which the local clock shows `local` or a later time.
    [[nodiscard]] std::int64_t to_utc(std::int64_t local) const;

private:
    std::int64_t standard_ = 0;
    std::int64_t daylight_ = 0;  // equals standard_ in a zone without daylight saving
    Change start_;
    Change end_;
};

}  // namespace starling::node
