#include "node/policy/skill_limits.hpp"

#include "base/durations.hpp"
#include "base/hash.hpp"
#include "base/value_codec.hpp"

#include <charconv>

namespace starling::node {
namespace {

constexpr std::uint64_t skill_limit_max = 1'000'000;

bool take_max_running(const Value& value, SkillLimits& into) {
    const auto* count = value.as<std::int64_t>();
    into.max_running = count == nullptr || *count < 0 ? 0 : static_cast<std::uint64_t>(*count);
    return into.max_running > 0 && into.max_running <= skill_limit_max;
}

// "100/1m", or "100/m".
bool take_rate(std::string_view text, SkillLimits& into) {
    const char* end = text.data() + text.size();
    const auto [slash, error] = std::from_chars(text.data(), end, into.rate);
    if (error != std::errc() || slash == end || *slash != '/') return false;
    const std::string time(slash + 1, end);
    const bool has_number = !time.empty() && time.front() >= '0' && time.front() <= '9';
    into.period = parse_duration(has_number ? time : '1' + time).value_or(std::chrono::seconds{0});
    return into.rate > 0 && into.rate <= skill_limit_max && into.period > Duration{0};
}

}  // namespace

bool SkillLimits::has_field(std::string_view field) {
    return field == "max_running" || field == "rate" || field == "per";
}

std::optional<std::string> SkillLimits::take(std::string_view field, const Value& rules) {
    if (field == "max_running") {
        if (take_max_running(rules[field], *this)) return std::nullopt;
        return "expected a whole number from 1 to 1,000,000; to hold all tasks, pause the skill";
    }
    const auto* given = rules[field].as<std::string>();
    const std::string_view text = given == nullptr ? std::string_view() : *given;
    if (field == "rate") {
        if (take_rate(text, *this)) return std::nullopt;
        return R"(expected 1 to 1,000,000 starts per time, such as "100/1m"; the units are ms, s, )"
               "m, h and d, and the time is at most a year";
    }
    const auto path = Condition::parse(text);
    if (!path || !path->is_path()) return R"(expected a field of the payload, such as ".customer")";
    per = *path;
    return std::nullopt;
}

std::uint64_t SkillLimits::lane_of(ByteView payload) const {
    if (!per) return 0;
    const Value field = per->field_in(value_from(payload).value_or(Value()));
    return Hasher("starling/v1/lane").add(value_bytes(field)).finish64();
}

}  // namespace starling::node
