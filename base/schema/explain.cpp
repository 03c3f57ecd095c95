#include "base/schema/explain.hpp"

#include "base/json_numbers.hpp"
#include "base/nearest.hpp"

#include <algorithm>
#include <limits>

namespace starling::schemas {
namespace {

// The subschema and those that it always includes, as far as a message needs them.
Links included_in(const Subschema& schema) {
    constexpr std::size_t enough = 32;
    Links all{schema.target};
    for (std::size_t next = 0; next < all.size() && all.size() < enough; ++next) {
        const Subschema& part = *all[next];
        for (const Link each : part.references) all.push_back(each->target);
        for (const Link each : part.all_of) all.push_back(each->target);
    }
    return all;
}

Value::List literals_of(const Subschema& schema) {
    if (schema.constant) return {*schema.constant};
    return schema.choices.value_or(Value::List{});
}

struct Resemblance {
    std::int64_t score = 0;
    std::map<std::string, Value::List> wrong_tags;  // the values that each field should have
};

void compare_fields(const Subschema& part, const Value::Map& map, Resemblance& result) {
    constexpr std::int64_t tag_score = 1000;
    for (const std::string& name : part.required) result.score -= map.contains(name) ? 0 : 1;
    for (const auto& [name, field] : part.fields) {
        const auto found = map.find(name);
        if (found == map.end()) continue;
        result.score += 2;
        const Value::List literals = literals_of(*field->target);
        if (literals.empty()) continue;
        const bool is_match = std::ranges::any_of(
            literals, [&](const Value& each) { return json::equal(each, found->second); });
        if (literals.size() == 1) result.score += is_match ? tag_score : -tag_score;
        if (!is_match) result.wrong_tags[name] = literals;
    }
}

// A field that has a wrong value for each of several alternatives.
std::optional<Schema::Fault> common_wrong_tag(const std::vector<Resemblance>& all,
                                              const Value& value) {
    if (all.size() < 2) return std::nullopt;
    for (const auto& entry : all.front().wrong_tags) {
        const std::string& name = entry.first;
        const auto has_it = [&](const Resemblance& each) { return each.wrong_tags.contains(name); };
        if (!std::ranges::all_of(all, has_it)) continue;
        Value::List allowed;
        for (const Resemblance& each : all) {
            const Value::List& more = each.wrong_tags.at(name);
            if (more != allowed) allowed.insert(allowed.end(), more.begin(), more.end());
        }
        return Schema::Fault{pointer_to({}, name), {}, not_among(value[name], allowed)};
    }
    return std::nullopt;
}

}  // namespace

std::string wrong_count(std::uint64_t count, const Count& allowed, std::string_view noun) {
    const bool is_short = count < allowed.min;
    return "it has " + std::to_string(count) + ' ' + std::string(noun) + (count == 1 ? "" : "s") +
           (is_short ? ", at least " : ", at most ") +
           std::to_string(is_short ? allowed.min : allowed.max) + " are allowed";
}

std::string not_among(const Value& value, const Value::List& choices) {
    constexpr std::size_t shown = 5;
    std::string text = json::in_short(value) + " is not one of ";
    for (std::size_t index = 0; index < std::min(choices.size(), shown); ++index) {
        if (index > 0) text += ", ";
        text += json::in_short(choices[index]);
    }
    return choices.size() > shown ? text + ", .." : text;
}

std::string unknown_field(const std::string& name, const NamedLinks& fields) {
    std::vector<std::string> names;
    for (const auto& [known, part] : fields) names.push_back(known);
    const auto meant = nearest(name, names);
    return "the field is not allowed" + (meant ? ": did you mean " + *meant + "?" : std::string());
}

Diagnosis diagnose(const Links& alternatives, const Value& value) {
    Diagnosis diagnosis;
    std::vector<Resemblance> all;
    std::int64_t best = std::numeric_limits<std::int64_t>::min();
    const auto* map = value.as<Value::Map>();
    for (const Link each : alternatives) {
        if ((each->admits & type_of(value)) == 0) continue;
        Resemblance& resemblance = all.emplace_back();
        for (const Link part : map == nullptr ? Links{} : included_in(*each)) {
            compare_fields(*part, *map, resemblance);
        }
        if (resemblance.score > best) diagnosis.closest.clear();
        best = std::max(best, resemblance.score);
        if (resemblance.score == best) diagnosis.closest.push_back(each);
    }
    diagnosis.tag = common_wrong_tag(all, value);
    return diagnosis;
}

}  // namespace starling::schemas
