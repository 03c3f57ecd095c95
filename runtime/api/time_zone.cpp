// Reads a zone's POSIX rule from the footer of its TZif file (RFC 8536).
#include "base/characters.hpp"
#include "node/kit/zone_rule.hpp"
#include "runtime/identity/key_file.hpp"
#include "runtime/os/clocks.hpp"
#include <starling/schedule.hpp>

#include <algorithm>
#include <cctype>
#include <cstdlib>
#include <optional>
#include <utility>
#include <vector>

namespace starling {
namespace {

constexpr std::size_t zone_file_bytes_max = 64 * 1024;
constexpr std::size_t zone_name_bytes_max = 128;
constexpr std::size_t zone_header_bytes = 44;
constexpr std::int64_t zone_checked_seconds = 2 * 366 * node::seconds_per_day;

struct ZoneTransition {
    std::int64_t utc = 0;
    std::int64_t offset = 0;  // from then on
};

struct ZoneFile {
    std::vector<ZoneTransition> transitions;
    std::string rule;
};

// Big-endian. Bytes past the end are left out; the caller checks the size of the file.
std::uint64_t zone_number(std::string_view file, std::size_t at, std::size_t bytes) {
    std::uint64_t number = 0;
    for (const char byte : file.substr(std::min(at, file.size()), bytes))
        number = number << 8U | static_cast<unsigned char>(byte);
    return number;
}

// The size of a header and its data, in which a time takes `time_bytes`.
std::size_t zone_block_bytes(std::string_view block, std::size_t time_bytes) {
    const auto count = [&](std::size_t place) { return zone_number(block, 20 + 4 * place, 4); };
    return zone_header_bytes + count(0) + count(1) + count(2) * (time_bytes + 4) +
           count(3) * (time_bytes + 1) + count(4) * 6 + count(5);
}

std::optional<ZoneFile> zone_file_of(std::string_view file) {
    if (!file.starts_with("TZif")) return std::nullopt;
    const std::string_view block = file.substr(std::min(file.size(), zone_block_bytes(file, 4)));
    const std::size_t footer = zone_block_bytes(block, 8);
    if (!block.starts_with("TZif") || block.size() < footer + 2) return std::nullopt;
    ZoneFile zone{{}, std::string(block.substr(footer + 1, block.size() - footer - 2))};
    const std::size_t count = zone_number(block, 32, 4);
    for (std::size_t i = 0; i < count; ++i) {
        const std::size_t type = zone_number(block, zone_header_bytes + 8 * count + i, 1);
        const std::uint64_t offset =
            zone_number(block, zone_header_bytes + 9 * count + 6 * type, 4);
        zone.transitions.push_back(
            {static_cast<std::int64_t>(zone_number(block, zone_header_bytes + 8 * i, 8)),
             static_cast<std::int32_t>(offset)});
    }
    return zone;
}

// The rule applies only after the last transition that the file lists. Until then the two can
// differ, as in Morocco, whose clocks follow the lunar calendar.
bool follows_its_rule(const ZoneFile& zone) {
    const auto rule = node::ZoneRule::parse(zone.rule);
    if (!rule || zone.rule.empty()) return false;
    const auto now = static_cast<std::int64_t>(wall_ms(io::read_clocks().wall) / 1000);
    for (std::size_t i = 1; i < zone.transitions.size(); ++i) {
        const std::int64_t first = std::max(zone.transitions[i - 1].utc, now);
        const std::int64_t end = std::min(zone.transitions[i].utc, now + zone_checked_seconds);
        if (first >= end) continue;
        const std::int64_t offset = zone.transitions[i - 1].offset;
        if (rule->offset_at(first) != offset || rule->offset_at(end - 1) != offset) return false;
    }
    return true;
}

// Without dots, a name cannot lead out of the database.
bool is_zone_name(std::string_view name) {
    return name.size() <= zone_name_bytes_max && !name.starts_with('/') &&
           std::ranges::all_of(name, [](unsigned char each) {
               return std::isalnum(each) != 0 || each == '/' || each == '_' || each == '-' ||
                      each == '+';
           });
}

tl::unexpected<Error> zone_unknown(std::string message, std::string hint) {
    return failure(ErrorCode::invalid, "zone_unknown", std::move(message), std::move(hint));
}

}  // namespace

Result<TimeZone> find_time_zone(const std::string& name) {
    if (name.empty() || name == "UTC" || name == "utc") return TimeZone{};
    const char* named = std::getenv("TZDIR");
    const std::string folder = named != nullptr && *named != 0 ? named : "/usr/share/zoneinfo";
    std::optional<ZoneFile> zone;
    if (is_zone_name(name))
        zone = zone_file_of(io::read_file(folder + '/' + name, zone_file_bytes_max).value_or(""));
    if (!zone) {
        return zone_unknown("there is no time zone '" +
                                printable(shortened(name, zone_name_bytes_max)) + "' in " + folder,
                            "use a name such as Europe/Berlin, in its exact case; the package "
                            "tzdata installs the zones");
    }
    if (!follows_its_rule(*zone)) {
        return zone_unknown("the coming clock changes of " + name + " fit no yearly rule",
                            "use UTC, or a fixed offset such as Etc/GMT-1, which is UTC+1");
    }
    return TimeZone{name, std::move(zone->rule)};
}

}  // namespace starling
