#include "node/policy/voter_rules.hpp"

#include "base/durations.hpp"
#include "base/field_error.hpp"

#include <optional>
#include <string>

namespace starling::node {
namespace {

// A shorter time would replace voters that only restart.
constexpr Duration replace_after_min = std::chrono::seconds{1};

tl::unexpected<Error> bad_voter_rule(const std::string& field, const std::string& what) {
    const std::string path = "voters" + field;
    return tl::unexpected(
        field_error("policy_malformed", path, path + ": " + what, "see starling help apply"));
}

std::optional<std::size_t> voter_count_of(const Value& value) {
    for (std::size_t count = 1; count <= limits::voters; count += 2) {
        if (value == Value(static_cast<std::int64_t>(count))) return count;
    }
    return std::nullopt;
}

}  // namespace

Result<VoterRules> VoterRules::parse(const Value& section) {
    const auto* fields = section.as<Value::Map>();
    if (fields == nullptr) return bad_voter_rule("", R"(expected an object such as {"count": 3})");
    VoterRules rules;
    for (const auto& [field, value] : *fields) {
        if (field == "count") {
            rules.is_automatic = value == Value("auto");
            rules.count = voter_count_of(value).value_or(0);
            if (rules.is_automatic || rules.count != 0) continue;
            return bad_voter_rule(".count", R"(expected 1, 3, 5, 7 or "auto")");
        }
        if (field == "replace_after") {
            const auto* text = value.as<std::string>();
            const auto time = text == nullptr ? std::nullopt : parse_duration(*text);
            rules.replace_after = time ? Duration(*time) : Duration{};
            if (rules.replace_after >= replace_after_min) continue;
            return bad_voter_rule(".replace_after",
                                  R"(expected a time from one second to a year, such as "30s")");
        }
    }
    return rules;
}

}  // namespace starling::node
