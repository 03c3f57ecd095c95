#include "features/claims/service/claims.hpp"

#include <algorithm>

namespace starling::node {
namespace {

constexpr std::string_view all_below = "/**";
constexpr std::string_view whole_project = "**";

std::string_view folder_of(std::string_view pattern) {
    return pattern.substr(0, pattern.size() - all_below.size());
}

bool is_below(std::string_view name, std::string_view folder) {
    return name == folder || (name.starts_with(folder) && name[folder.size()] == '/');
}

// Whether some name matches both patterns.
bool overlap(std::string_view one, std::string_view other) {
    if (one == whole_project || other == whole_project) return true;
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

Result<std::string> pattern_from(const std::string& given) {
    std::string text = "/" + given;
    if (text.ends_with("/.")) text.pop_back();
    for (auto dot = text.find("/./"); dot != std::string::npos; dot = text.find("/./", dot)) {
        text.erase(dot, 2);
    }
    const bool is_folder = text.ends_with('/') || text.ends_with(all_below);
    while (text.ends_with('/')) text.pop_back();
    if (text.ends_with(all_below)) text.resize(folder_of(text).size());
    const bool is_fine = !given.empty() && !given.starts_with('/') &&
                         text.find_first_of("*?") == std::string::npos &&
                         (text + "/").find("/../") == std::string::npos &&
                         (text + "/").find("//") == std::string::npos;
    if (is_fine) return (is_folder ? text + std::string(all_below) : text).substr(1);
    return failure(
        ErrorCode::invalid, "pattern_malformed",
        "invalid claim pattern '" + given + "': expected a name or FOLDER/** inside the project",
        "use a name such as src/db/schema.sql, or src/db/** for a whole folder");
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

std::optional<Error> normalize_patterns(std::vector<std::string>& patterns) {
    if (patterns.empty()) {
        return Error{ErrorCode::invalid, "pattern_malformed", "a claim needs at least one pattern",
                     "pass patterns such as [\"src/db/**\"]", Changed::no};
    }
    for (std::string& text : patterns) {
        auto pattern = pattern_from(text);
        if (!pattern) return pattern.error();
        text = std::move(*pattern);
    }
    return std::nullopt;
}

std::string overlap_with(const Claim& claim, const std::vector<std::string>& patterns) {
    for (const std::string& held : claim.patterns) {
        const auto meets = [&](const std::string& wanted) { return overlap(held, wanted); };
        if (std::ranges::any_of(patterns, meets)) return held;
    }
    return {};
}

std::set<std::string> parents_of(const Claim& claim, const std::vector<Claim>& all) {
    std::set<std::string> parents;
    for (std::string id = claim.under; !id.empty() && parents.insert(id).second;) {
        const auto parent = std::ranges::find(all, id, &Claim::id);
        id = parent == all.end() ? std::string() : parent->under;
    }
    return parents;
}

std::vector<Claim> rivals_of(const Claim& wish, const std::vector<Claim>& all) {
    const auto parents = parents_of(wish, all);
    std::vector<Claim> rivals;
    for (const Claim& claim : all) {
        if (claim.id == wish.id || claim.project != wish.project) continue;
        if (parents.contains(claim.id) || overlap_with(claim, wish.patterns).empty()) continue;
        if (!parents_of(claim, all).contains(wish.id)) rivals.push_back(claim);
    }
    return rivals;
}

std::vector<Claim> matching(const ClaimQuery& query, const std::vector<Claim>& all) {
    const auto covers = [&](const Claim& claim) {
        return query.names.empty() || !overlap_with(claim, query.names).empty();
    };
    const auto own = std::ranges::find(all, query.against, &Claim::id);
    std::set<std::string> exempt{query.against};
    if (own != all.end() && covers(*own)) exempt.merge(parents_of(*own, all));
    std::vector<Claim> found;
    for (const Claim& claim : all) {
        if (!query.project.empty() && claim.project != query.project) continue;
        if (exempt.contains(claim.id) || !covers(claim)) continue;
        if (!parents_of(claim, all).contains(query.against)) found.push_back(claim);
    }
    return found;
}

}  // namespace starling::node
