#include "server/common/words.hpp"

#include "base/timestamp.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cctype>
#include <charconv>
#include <numeric>

namespace starling::cli {
namespace {

using std::chrono::milliseconds;

}  // namespace

std::optional<std::uint64_t> parse_number(std::string_view text) {
    std::uint64_t number = 0;
    const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
    if (text.empty() || error != std::errc{} || end != text.data() + text.size())
        return std::nullopt;
    return number;
}

std::string duration_text(std::chrono::nanoseconds duration) {
    const auto ms = std::max<std::int64_t>(0, duration / milliseconds(1));
    if (ms < 10) return "now";
    if (ms < 1000) return fmt::format("{}ms", ms);
    if (ms < 60'000) return fmt::format("{}.{}s", ms / 1000, ms % 1000 / 100);
    if (ms < 3'600'000) return fmt::format("{}m{:02}s", ms / 60'000, ms / 1000 % 60);
    return fmt::format("{}h{:02}m", ms / 3'600'000, ms / 60'000 % 60);
}

std::string time_text(std::uint64_t ms_since_1970) {
    const auto time = std::chrono::sys_time<milliseconds>(milliseconds(
        static_cast<std::int64_t>(std::min<std::uint64_t>(ms_since_1970, 253'402'300'799'999))));
    const auto day = std::chrono::floor<std::chrono::days>(time);
    const std::chrono::year_month_day date(day);
    const std::chrono::hh_mm_ss clock(time - day);
    // A listing has one time for each key, and fmt would parse its format for each.
    std::string text = "0000-00-00T00:00:00.000Z";
    const auto put = [&text](std::size_t end, std::int64_t number) {
        for (; number > 0; number /= 10) text[--end] = static_cast<char>('0' + number % 10);
    };
    put(4, static_cast<int>(date.year()));
    put(7, static_cast<unsigned>(date.month()));
    put(10, static_cast<unsigned>(date.day()));
    put(13, clock.hours().count());
    put(16, clock.minutes().count());
    put(19, clock.seconds().count());
    put(23, clock.subseconds().count());
    return text;
}

std::optional<std::uint64_t> ms_since_1970(std::string_view time) {
    const auto parsed = Timestamp::parse(time);
    return parsed && parsed->offset ? parsed->utc_ms() : std::nullopt;
}

std::vector<std::string> split(std::string_view text, char separator) {
    std::vector<std::string> parts;
    std::size_t start = 0;
    while (start <= text.size()) {
        const std::size_t end = std::min(text.find(separator, start), text.size());
        std::string_view part = text.substr(start, end - start);
        while (separator == ',' && part.starts_with(' ')) part.remove_prefix(1);
        while (separator == ',' && part.ends_with(' ')) part.remove_suffix(1);
        if (!part.empty()) parts.emplace_back(part);
        start = end + 1;
    }
    return parts;
}

}  // namespace starling::cli
