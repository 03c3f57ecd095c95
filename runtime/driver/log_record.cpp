// Trace records as what a program is told: names, texts and lines.
#include "runtime/driver/log_causes.hpp"
#include "runtime/driver/trace_log.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <string_view>

namespace starling::io {
namespace {

// Numbers: everything that counts, orders or measures.  All others are the first eight bytes of an
// id or a hash.
constexpr std::array identity_fields = {
    "node",     "peer",       "from",     "about",     "by",        "winner",
    "loser",    "origin",     "curve",    "task",      "announcer", "their_mesh",
    "our_mesh", "rival_node", "key_hash", "name_hash", "skill_hash"};

bool is_identity(std::string_view field) {
    for (const std::string_view each : identity_fields) {
        if (each == field) return true;
    }
    return false;
}

std::string field_text(std::string_view field, std::uint64_t value) {
    if (field == "address") {
        return fmt::format("{}.{}.{}.{}", value >> 24U & 0xFFU, value >> 16U & 0xFFU,
                           value >> 8U & 0xFFU, value & 0xFFU);
    }
    return is_identity(field) ? fmt::format("{:016x}", value) : std::to_string(value);
}

LogLevel public_level(Level level) {
    switch (level) {
        case Level::debug:
            return LogLevel::debug;
        case Level::info:
            return LogLevel::info;
        case Level::warn:
            return LogLevel::warn;
        case Level::error:
            return LogLevel::error;
    }
    return LogLevel::error;
}

}  // namespace

LogRecord record_of(const TraceRecord& record, WallTime time) {
    const EventInfo& info = info_of(record.event);
    const auto since =
        std::chrono::duration_cast<std::chrono::microseconds>(time.time_since_epoch());
    LogRecord told{
        public_level(info.level), static_cast<std::uint64_t>(since.count()), info.name, {}};
    std::string_view names = info.fields;
    for (std::size_t i = 0; i < record.count; ++i) {
        const std::string_view name = names.substr(0, names.find(' '));
        names.remove_prefix(std::min(names.size(), name.size() + 1));
        const std::string cause(cause_in_words(record.event, name, record.fields[i]));
        told.fields.push_back({name.empty() ? "more" : name,
                               cause.empty() ? field_text(name, record.fields[i]) : cause});
    }
    return told;
}

}  // namespace starling::io

namespace starling {

std::string LogRecord::text() const {
    std::string text(event);
    for (const LogField& field : fields) text += fmt::format(" {}={}", field.name, field.value);
    return text;
}

std::string LogRecord::line() const {
    using std::chrono::microseconds;
    const auto time =
        std::chrono::sys_time<microseconds>(microseconds(static_cast<std::int64_t>(time_us)));
    const auto day = std::chrono::floor<std::chrono::days>(time);
    const std::chrono::year_month_day date(day);
    const std::chrono::hh_mm_ss clock(time - day);
    return fmt::format("{:04}-{:02}-{:02}T{:02}:{:02}:{:02}.{:06}Z {} {}",
                       static_cast<int>(date.year()), static_cast<unsigned>(date.month()),
                       static_cast<unsigned>(date.day()), clock.hours().count(),
                       clock.minutes().count(), clock.seconds().count(), clock.subseconds().count(),
                       name_of(level), text());
}

std::string_view name_of(LogLevel level) {
    switch (level) {
        case LogLevel::debug:
            return "debug";
        case LogLevel::info:
            return "info";
        case LogLevel::warn:
            return "warn";
        case LogLevel::error:
            return "error";
        case LogLevel::off:
            return "off";
    }
    return "off";
}

}  // namespace starling
