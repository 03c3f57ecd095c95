#include "quorum/past_decisions.hpp"

#include "base/characters.hpp"
#include "base/limits.hpp"

#include <algorithm>
#include <chrono>

namespace starling::quorum {
namespace {

constexpr std::uint64_t last_second = 253'402'300'799;  // of the year 9999

std::string padded(std::int64_t number, std::size_t digits) {
    const std::string text = std::to_string(number);
    return std::string(digits - std::min(digits, text.size()), '0') + text;
}

std::string utc_text(std::uint64_t unix_ms) {
    const std::chrono::seconds time(std::min(unix_ms / 1000, last_second));
    const auto days = std::chrono::floor<std::chrono::days>(time);
    const std::chrono::year_month_day date{std::chrono::sys_days(days)};
    const std::chrono::hh_mm_ss of_day(time - days);
    return padded(static_cast<int>(date.year()), 4) + "-" +
           padded(static_cast<unsigned>(date.month()), 2) + "-" +
           padded(static_cast<unsigned>(date.day()), 2) + "T" + padded(of_day.hours().count(), 2) +
           ":" + padded(of_day.minutes().count(), 2) + ":" + padded(of_day.seconds().count(), 2) +
           "Z";
}

}  // namespace

bool is_replaceable(const Decision& decision, Duration age) {
    return decision.state != DecisionState::open && !decision.is_superseded &&  // I2
           age >= limits::decision_name_held;
}

std::string superseded_name(std::string_view name, std::uint64_t closed_ms) {
    const std::string suffix = "@" + utc_text(closed_ms);
    return std::string(text_start(name, limits::key_bytes - suffix.size())) + suffix;
}

Duration decision_retention(std::uint64_t bytes, std::uint64_t bytes_max) {
    constexpr std::uint64_t steps = 1000;
    const std::uint64_t quarter = std::max<std::uint64_t>(bytes_max / 4, 1);
    const std::uint64_t over = std::clamp(bytes, quarter, 2 * quarter) - quarter;
    const Duration step = (limits::decision_kept - limits::decision_name_held) / steps;
    return limits::decision_kept - step * static_cast<Duration::rep>(over * steps / quarter);
}

}  // namespace starling::quorum
