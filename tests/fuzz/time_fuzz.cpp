// Durations, timestamps, cron expressions, POSIX time zone rules and TZif files.
#include "base/assert.hpp"
#include "base/durations.hpp"
#include "node/kit/schedule_times.hpp"
#include "node/kit/zone_rule.hpp"
#include "server/common/moments.hpp"
#include "server/common/words.hpp"
#include "tests/fuzz/parsers.hpp"
#include "tests/fuzz/scratch.hpp"
#include <starling/schedule.hpp>

#include <cstdlib>
#include <string>

namespace starling::fuzz {
namespace {

constexpr std::uint64_t now_ms = 1'800'000'000'000;

void check_duration(std::string_view text) {
    const auto duration = parse_duration(text);
    if (!duration) return;
    STARLING_ASSERT(parse_duration(std::to_string(duration->count()) + "ms") == duration);
}

void check_timestamp(std::string_view text) {
    ignore(cli::parse_moment(std::string(text), now_ms),
           cli::parse_coming_moment(std::string(text), now_ms));
    const auto time = cli::ms_since_1970(text);
    if (!time) return;
    STARLING_ASSERT(cli::ms_since_1970(cli::time_text(*time)) == time);
}

// A cron expression, and a zone rule on the second line.
void check_schedule(std::string_view text) {
    ScheduleSpec spec;
    spec.cron = take_line(text);
    spec.zone = {"Test/Zone", std::string(text)};
    const auto times = due_times(spec, now_ms, 4);
    if (!times) return;
    std::uint64_t previous = now_ms;
    for (const std::uint64_t time : *times) {
        STARLING_ASSERT(time > previous && time % 1000 == 0);
        previous = time;
    }
}

void check_zone_rule(std::string_view text) {
    const auto rule = node::ZoneRule::parse(text);
    if (!rule) return;
    constexpr auto first = static_cast<std::int64_t>(now_ms / 1000);
    constexpr std::int64_t step = 9 * node::seconds_per_day + 3600;
    for (std::int64_t local = first; local < first + 42 * step; local += step) {
        ignore(rule->offset_at(local));
        STARLING_ASSERT(rule->to_utc(local) <= rule->to_utc(local + step));
    }
}

void check_zone_file(std::string_view contents) {
    static const int status = ::setenv("TZDIR", Scratch::directory().c_str(), 1);
    STARLING_ASSERT(status == 0);
    Scratch::write("Zone", contents);
    const auto zone = find_time_zone("Zone");
    if (!zone) return;
    STARLING_ASSERT(node::ZoneRule::parse(zone->rule).has_value());
}

void check_scheduled_key(std::string_view key) {
    const std::uint64_t time = node::due_time_in_key(key);
    if (time == 0) return;
    STARLING_ASSERT(node::due_time_in_key(node::scheduled_key("name", time, true)) == time);
}

}  // namespace
}  // namespace starling::fuzz

STARLING_FUZZ_PARSERS({'d', check_duration}, {'t', check_timestamp}, {'c', check_schedule},
                      {'r', check_zone_rule}, {'z', check_zone_file}, {'k', check_scheduled_key})
