#include "node/services/claims/claims.hpp"

#include <algorithm>

namespace starling::node {
namespace {

constexpr std::string_view all_below = "/**";

std::string_view folder_of(std::string_view pattern) {
    return pattern.substr(0, pattern.size() - all_below.size());
}

bool is_below(std::string_view name, std::string_view folder) {
    return name == folder || (name.starts_with(folder) && name[folder.size()] == '/');
}

// Whether some thing has both names.
bool overlap(std::string_view one, std::string_view other) {
    const bool one_is_folder = one.ends_with(all_below);
    const bool other_is_folder = other.ends_with(all_below);
    if (one_is_folder) one = folder_of(one);
    if (other_is_folder) other = folder_of(other);
    return one == other || (one_is_folder && is_below(other, one)) ||
           (other_is_folder && is_below(one, other));
}

template <class T>
T field(const Value& value, const char* name) {
    const auto* fields = value.as<Value::Map>();
    const auto found = fields == nullptr ? Value::Map::const_iterator() : fields->find(name);
    const bool is_there = fields != nullptr && found != fields->end();
    const T* field = is_there ? found->second.template as<T>() : nullptr;
    return field == nullptr ? T{} : *field;
}

Value::List values_of(const std::vector<std::string>& texts) {
    return {texts.begin(), texts.end()};
}

}  // namespace

Value claim_value(const Claim& claim) {
    return Value::Map{{"agent", claim.agent},   {"patterns", values_of(claim.patterns)},
                      {"reason", claim.reason}, {"in", claim.project},
                      {"under", claim.under},   {"since_ms", claim.since_ms}};
}

std::vector<Claim> claims_in(const Value& record) {
    std::vector<Claim> claims;
    const auto* all = record.as<Value::Map>();
    if (all == nullptr) return claims;
    for (const auto& [id, value] : *all) {
        Claim claim{id,
                    field<std::string>(value, "agent"),
                    {},
                    field<std::string>(value, "reason"),
                    field<std::string>(value, "in"),
                    field<std::string>(value, "under"),
                    field<std::int64_t>(value, "since_ms")};
        for (const Value& pattern : field<Value::List>(value, "patterns")) {
            if (const auto* text = pattern.as<std::string>()) claim.patterns.push_back(*text);
        }
        if (!claim.patterns.empty()) claims.push_back(std::move(claim));
    }
    return claims;
}

Result<std::string> pattern_from(std::string_view text) {
    const std::string_view given = text;
    while (text.starts_with("./")) text.remove_prefix(2);
    while (text.size() > 1 && text.ends_with('/')) text.remove_suffix(1);
    const std::string_view name = text.ends_with(all_below) ? folder_of(text) : text;
    const std::string framed = "/" + std::string(name) + "/";
    const bool is_fine = !name.empty() && name.find('*') == std::string_view::npos &&
                         name.find('?') == std::string_view::npos && !name.starts_with('/') &&
                         framed.find("/../") == std::string::npos &&
                         framed.find("//") == std::string::npos;
    if (is_fine) return std::string(text);
    return failure(ErrorCode::invalid, "pattern_malformed",
                   "'" + std::string(given) + "' names nothing that can be claimed",
                   "names look like src/db/schema.sql, or src/db/** for all below a folder");
}

std::string overlap_with(const Claim& claim, const std::vector<std::string>& patterns) {
    for (const std::string& held : claim.patterns) {
        const auto meets = [&](const std::string& wanted) { return overlap(held, wanted); };
        if (std::ranges::any_of(patterns, meets)) return held;
    }
    return {};
}

}  // namespace starling::node
