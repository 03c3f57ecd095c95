#include "node/kit/schedule_times.hpp"

#include "base/characters.hpp"
#include "base/timestamp.hpp"
#include "features/schedules/calls.hpp"

#include <algorithm>

namespace starling::node {
namespace {

constexpr std::uint64_t due_time_max = 253'402'300'799'999;
constexpr std::size_t zone_text_max = 128;

std::string padded_digits(std::int64_t number, std::size_t width) {
    const std::string digits = std::to_string(number);
    return std::string(width - std::min(width, digits.size()), '0') + digits;
}

// The first due time after `utc` at which a local time occurs again, or `limit` if that is earlier.
// `limit` is the next first occurrence, so only a change of the clocks within a day matters.
std::int64_t repeated_due_time(const Cron& cron, const ZoneRule& zone, std::int64_t utc,
                               std::int64_t limit) {
    const std::int64_t offset = zone.offset_at(utc + seconds_per_day);
    auto local = cron.next_after(utc + offset);
    for (; local && *local - offset < limit; local = cron.next_after(*local)) {
        if (zone.offset_at(*local - offset) == offset) return *local - offset;
    }
    return limit;
}

}  // namespace

Result<ScheduleTimes> ScheduleTimes::of(const ScheduleSpec& spec) {
    using std::chrono::seconds;
    ScheduleTimes times;
    const bool has_zone = !spec.zone.name.empty() || !spec.zone.rule.empty();
    if (spec.cron.empty() == (spec.every == Duration{0})) {
        return schedule_malformed(spec.cron.empty() ? "the schedule has neither cron nor every"
                                                    : "the schedule has both cron and every",
                                  "give a cron expression, or an interval of at least 1 s");
    }
    if (spec.cron.empty()) {
        if (spec.every < seconds(1) || spec.every > schedule_duration_max ||
            spec.every % seconds(1) != Duration{0}) {
            return schedule_malformed("every is " + std::to_string(count_ms(spec.every)) + " ms",
                                      "use whole seconds, from 1 s to 366 days");
        }
        if (has_zone) {
            return schedule_malformed("a time zone has no effect on every",
                                      "use cron for local times, or omit the zone");
        }
        times.every_ms_ = static_cast<std::uint64_t>(count_ms(spec.every));
        return times;
    }
    const auto zone = ZoneRule::parse(spec.zone.rule);
    const bool is_long = std::max(spec.zone.name.size(), spec.zone.rule.size()) > zone_text_max;
    if (!zone || is_long || (has_zone && spec.zone.rule.empty())) {
        return schedule_malformed("the time zone '" +
                                      printable(shortened(spec.zone.name, zone_text_max)) +
                                      "' has no valid POSIX rule",
                                  "get the zone from starling::find_time_zone");
    }
    const auto cron = Cron::parse(spec.cron);
    if (!cron) return tl::unexpected(cron.error());
    times.zone_ = *zone;
    times.cron_ = *cron;
    return times;
}

std::optional<std::uint64_t> ScheduleTimes::next_after(std::uint64_t time) const {
    if (time >= due_time_max) return std::nullopt;
    std::uint64_t next = 0;
    if (cron_) {
        const auto utc = static_cast<std::int64_t>(time / 1000);
        auto local = cron_->next_after(utc + zone_.offset_at(utc));
        // While an hour repeats, the first occurrences of its local times have passed.
        while (local && zone_.to_utc(*local) <= utc) local = cron_->next_after(*local);
        if (!local) return std::nullopt;
        std::int64_t due = zone_.to_utc(*local);
        if (cron_->has_wildcard_time()) due = repeated_due_time(*cron_, zone_, utc, due);
        next = static_cast<std::uint64_t>(due) * 1000;
    } else {
        next = (time / every_ms_ + 1) * every_ms_;
    }
    return next <= due_time_max ? std::optional(next) : std::nullopt;
}

// The latest due time is the earliest time that has no successor in the range.
std::uint64_t ScheduleTimes::latest(std::uint64_t after, std::uint64_t until) const {
    std::uint64_t high = until;
    while (high - after > 1) {
        const std::uint64_t middle = after + (high - after) / 2;
        (next_after(middle).value_or(UINT64_MAX) <= until ? after : high) = middle;
    }
    return high;
}

std::uint64_t ScheduleTimes::count(std::uint64_t after, std::uint64_t until) const {
    if (!cron_) return until / every_ms_ - after / every_ms_;
    std::uint64_t counted = 0;
    for (; counted < counted_max; ++counted) {
        after = next_after(after).value_or(UINT64_MAX);
        if (after > until) break;
    }
    return counted;
}

std::string scheduled_key(std::string_view name, std::uint64_t time, bool is_manual) {
    const std::chrono::milliseconds since(static_cast<std::int64_t>(std::min(time, due_time_max)));
    const auto days = std::chrono::floor<std::chrono::days>(since);
    const std::chrono::year_month_day date{std::chrono::sys_days(days)};
    const std::int64_t ms = (since - days).count();
    std::string key = std::string(schedule_prefix) + std::string(name) + '/';
    key += padded_digits(static_cast<int>(date.year()), 4) + '-';
    key += padded_digits(static_cast<unsigned>(date.month()), 2) + '-';
    key += padded_digits(static_cast<unsigned>(date.day()), 2) + 'T';
    key += padded_digits(ms / 3'600'000, 2) + ':' + padded_digits(ms / 60'000 % 60, 2) + ':';
    key += padded_digits(ms / 1000 % 60, 2);
    if (is_manual) key += '.' + padded_digits(ms % 1000, 3);
    return key + 'Z';
}

std::uint64_t due_time_in_key(std::string_view key) {
    if (!key.starts_with(schedule_prefix)) return 0;
    const auto time = Timestamp::parse(key.substr(key.rfind('/') + 1));
    return time && key.ends_with('Z') ? time->utc_ms().value_or(0) : 0;
}

}  // namespace starling::node
