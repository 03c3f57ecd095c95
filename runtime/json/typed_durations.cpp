// The durations of starling/typed.hpp, in the form of ISO 8601 that the Python client uses.
#include <starling/typed.hpp>

#include <fmt/format.h>

#include <array>
#include <charconv>
#include <cmath>
#include <stdexcept>

namespace starling::detail::typed {
namespace {

// An int64 of nanoseconds has only 292 years, which is less than seconds::max().
__extension__ using WideNanoseconds = __int128;

constexpr std::int64_t second_in_ns = 1'000'000'000;
constexpr std::int64_t day_in_seconds = 86'400;
constexpr WideNanoseconds duration_max = WideNanoseconds{INT64_MAX} * day_in_seconds * second_in_ns;
constexpr std::string_view duration_expected = "a duration such as \"PT90S\"";

struct DurationUnit {
    char letter;
    std::int64_t seconds;
};

constexpr std::array<DurationUnit, 6> duration_units{{{'Y', 365 * day_in_seconds},
                                                      {'W', 7 * day_in_seconds},
                                                      {'D', day_in_seconds},
                                                      {'H', 3600},
                                                      {'M', 60},
                                                      {'S', 1}}};

[[noreturn]] void refuse_duration() {
    throw std::out_of_range("a duration in a Value must be finite and shorter than 2^63 days");
}

WideNanoseconds nearest_quotient(WideNanoseconds dividend, std::int64_t divisor) {
    return (dividend + (dividend < 0 ? -divisor : divisor) / 2) / divisor;
}

Value duration_text(WideNanoseconds time) {
    const WideNanoseconds length = time < 0 ? -time : time;
    if (length > duration_max) refuse_duration();
    const auto days = static_cast<std::int64_t>(length / second_in_ns / day_in_seconds);
    std::string seconds =
        fmt::format("{}.{:09}", static_cast<std::int64_t>(length / second_in_ns % day_in_seconds),
                    static_cast<std::int64_t>(length % second_in_ns));
    seconds.erase(seconds.find_last_not_of('0') + 1);
    if (seconds.ends_with('.')) seconds.pop_back();
    return fmt::format("{}P{}T{}S", time < 0 ? "-" : "", days > 0 ? fmt::format("{}D", days) : "",
                       seconds);
}

bool take_letter(std::string_view& text, char letter) {
    const bool is_there = text.starts_with(letter);
    if (is_there) text.remove_prefix(1);
    return is_there;
}

// Takes a number and this unit from the start of the text, if they are there.
WideNanoseconds take_duration_part(std::string_view& text, const DurationUnit& unit) {
    std::uint64_t count = 0;
    const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), count);
    if (error != std::errc()) return 0;
    std::string_view rest = text.substr(static_cast<std::size_t>(end - text.data()));
    WideNanoseconds part = WideNanoseconds{count} * unit.seconds * second_in_ns;
    if (unit.letter == 'S' && take_letter(rest, '.')) {
        const std::string_view digits = rest.substr(0, rest.find_first_not_of("0123456789"));
        if (digits.empty() || digits.find_first_not_of('0', 9) != std::string_view::npos) return 0;
        std::int64_t weight = second_in_ns;
        for (const char digit : digits) {
            weight /= 10;
            part += (digit - '0') * weight;
        }
        rest.remove_prefix(digits.size());
    }
    if (!take_letter(rest, unit.letter)) return 0;
    text = rest;
    return part;
}

std::optional<WideNanoseconds> nanoseconds_in(const Value& value) {
    const auto* whole = value.as<std::string>();
    if (whole == nullptr) return std::nullopt;
    std::string_view text = *whole;
    const bool is_negative = !take_letter(text, '+') && take_letter(text, '-');
    if (!take_letter(text, 'P') || text.empty() || text.ends_with('T')) return std::nullopt;
    WideNanoseconds time = 0;
    for (const DurationUnit& unit : duration_units) {
        if (unit.letter == 'H' && !take_letter(text, 'T')) break;
        time += take_duration_part(text, unit);
    }
    if (!text.empty() || time > duration_max) return std::nullopt;
    return is_negative ? -time : time;
}

}  // namespace

Value duration_of_ticks(std::int64_t count, Tick tick) {
    return duration_text(nearest_quotient(WideNanoseconds{count} * tick.nanoseconds, tick.per));
}

Value duration_of_seconds(double seconds) {
    if (!(std::abs(seconds) < 0x1p63 * day_in_seconds)) refuse_duration();
    const double whole = std::trunc(seconds);
    return duration_text(static_cast<WideNanoseconds>(whole) * second_in_ns +
                         std::llround((seconds - whole) * second_in_ns));
}

Result<std::int64_t> ticks_in(const Value& value, const Path& path, Tick tick, std::int64_t min,
                              std::uint64_t max) {
    const auto time = nanoseconds_in(value);
    if (!time) return path.mismatch(duration_expected, value);
    const WideNanoseconds count =
        nearest_quotient(*time % tick.nanoseconds * tick.per, tick.nanoseconds) +
        *time / tick.nanoseconds * tick.per;
    if (count < min || count > std::min<std::uint64_t>(max, INT64_MAX))
        return path.mismatch("a duration within the range of its type", value);
    if (nearest_quotient(count * tick.nanoseconds, tick.per) == *time)
        return static_cast<std::int64_t>(count);
    return path.mismatch("a multiple of " + duration_of_ticks(1, tick).json(), value);
}

Result<double> seconds_in(const Value& value, const Path& path) {
    const auto time = nanoseconds_in(value);
    if (!time) return path.mismatch(duration_expected, value);
    return static_cast<double>(*time) / second_in_ns;
}

}  // namespace starling::detail::typed
