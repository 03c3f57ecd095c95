#include "server/common/moments.hpp"

#include "server/common/words.hpp"

#include <cctype>
#include <ctime>

namespace starling::cli {
namespace {

std::optional<std::uint64_t> ms_of(std::time_t seconds, std::uint64_t ms = 0) {
    if (seconds < 0) return std::nullopt;
    return static_cast<std::uint64_t>(seconds) * 1000 + ms;
}

// The rest of the text behind what was read; null: it is not of this form.
const char* read_as(const std::string& text, const char* form, std::tm& out) {
    return strptime(text.c_str(), form, &out);
}

// This local time, `days` after today.
std::optional<std::uint64_t> time_of_day(const std::string& text, std::uint64_t now_ms, int days) {
    const auto now = static_cast<std::time_t>(now_ms / 1000);
    for (const char* form : {"%H:%M:%S", "%H:%M"}) {
        std::tm day{};
        if (localtime_r(&now, &day) == nullptr) return std::nullopt;
        day.tm_sec = 0;
        const char* rest = read_as(text, form, day);
        if (rest == nullptr || *rest != 0) continue;
        day.tm_isdst = -1;
        day.tm_mday += days;
        return ms_of(std::mktime(&day));
    }
    return std::nullopt;
}

// +01:00, in seconds.
std::optional<long> offset_of(std::string_view zone) {
    const bool fits = zone.size() == 6 && (zone[0] == '+' || zone[0] == '-') && zone[3] == ':';
    if (!fits) return std::nullopt;
    const auto hours = parse_number(zone.substr(1, 2));
    const auto minutes = parse_number(zone.substr(4, 2));
    if (!hours || !minutes) return std::nullopt;
    const auto seconds = static_cast<long>(*hours * 3600 + *minutes * 60);
    return zone[0] == '+' ? seconds : -seconds;
}

std::optional<std::uint64_t> date_and_time(const std::string& text) {
    for (const char* form : {"%Y-%m-%dT%H:%M:%S", "%Y-%m-%dT%H:%M"}) {
        std::tm date{};
        const char* rest = read_as(text, form, date);
        if (rest == nullptr) continue;
        std::uint64_t ms = 0;
        if (*rest == '.') {
            for (std::uint64_t unit = 100; std::isdigit(static_cast<unsigned char>(*++rest)) != 0;
                 unit /= 10) {
                ms += unit * static_cast<std::uint64_t>(*rest - '0');
            }
        }
        const std::string_view zone = rest;
        if (zone == "Z") return ms_of(timegm(&date), ms);
        if (const auto offset = offset_of(zone)) return ms_of(timegm(&date) - *offset, ms);
        date.tm_isdst = -1;
        if (zone.empty()) return ms_of(std::mktime(&date), ms);
    }
    return std::nullopt;
}

}  // namespace

std::optional<std::uint64_t> parse_moment(const std::string& text, std::uint64_t now_ms) {
    if (const auto ago = parse_duration(text)) {
        const auto ms = static_cast<std::uint64_t>(ago->count());
        return ms < now_ms ? now_ms - ms : 0;
    }
    const auto today = time_of_day(text, now_ms, 0);
    if (!today) return date_and_time(text);
    return *today > now_ms ? time_of_day(text, now_ms, -1) : today;
}

std::optional<std::uint64_t> parse_coming_moment(const std::string& text, std::uint64_t now_ms) {
    if (const auto delay = parse_duration(text)) {
        return now_ms + static_cast<std::uint64_t>(delay->count());
    }
    const auto today = time_of_day(text, now_ms, 0);
    if (!today) return date_and_time(text);
    return *today < now_ms ? time_of_day(text, now_ms, 1) : today;
}

}  // namespace starling::cli
