#include "node/policy/vector_rule.hpp"

#include "base/field_error.hpp"
#include "base/packed_vectors.hpp"
#include "crdt/operation.hpp"
#include "node/kit/public_values.hpp"
#include "node/policy/policy.hpp"
#include <starling/state.hpp>

#include <array>
#include <utility>

namespace starling::node {
namespace {

constexpr std::size_t vector_ef_max = 1000;

// 0 if the value is not a whole number from 1 to `most`.
std::size_t count_up_to(const Value& value, std::size_t most) {
    const auto* number = value.as<std::int64_t>();
    const bool fits = number != nullptr && *number > 0 && static_cast<std::size_t>(*number) <= most;
    return fits ? static_cast<std::size_t>(*number) : 0;
}

// Returns what is wrong with the field, or an empty string.
std::string take_vector_field(const std::string& name, const Value& value, VectorRule& rule) {
    const std::string text = value.as<std::string>() == nullptr ? "" : *value.as<std::string>();
    if (name == "field") {
        rule.field = text;
        return text.empty() ? R"(expected the name of a field, such as "embedding")" : "";
    }
    if (name == "dimensions") {
        rule.dimensions = count_up_to(value, vector_dimensions_max);
        return rule.dimensions == 0 ? "expected a whole number from 1 to 4,096" : "";
    }
    if (name == "metric") {
        const auto metric = vector_metric_named(text);
        rule.metric = metric.value_or(VectorMetric::cosine);
        return metric ? "" : R"(expected "cosine", "dot" or "l2")";
    }
    if (name == "index") {
        rule.approximate = text == "hnsw";
        return rule.approximate || text == "exact" ? "" : R"(expected "exact" or "hnsw")";
    }
    if (name == "ef") {
        rule.ef = count_up_to(value, vector_ef_max);
        return rule.ef == 0 ? "expected a whole number from 1 to 1,000" : "";
    }
    return "";  // Policy::parse() refuses other fields
}

// The value with its vector rounded, or nothing if that does not change it.
Result<std::optional<Value>> rounded_value(const Policy& policy, std::string_view key,
                                           const Value& value) {
    const VectorRule* rule = policy.vector_of(key);
    if (rule == nullptr || value[rule->field].is_null()) return std::optional<Value>();
    const auto vector = rule->vector_of(value[rule->field], std::string(key) + ": " + rule->field);
    if (!vector) return tl::unexpected(vector.error());
    Value list = value_of_vector(*vector);
    if (list == value[rule->field]) return std::optional<Value>();
    Value::Map fields = *value.as<Value::Map>();
    fields[rule->field] = std::move(list);
    Value rounded(std::move(fields));
    // Integers grow when they become doubles.
    if (auto fault = rule->fault_in(key, rounded)) return tl::unexpected(std::move(*fault));
    return std::optional(std::move(rounded));
}

}  // namespace

Value VectorRule::value() const {
    constexpr auto metrics = std::to_array<std::string_view>({"cosine", "dot", "l2"});
    Value::Map fields{{"field", field},
                      {"dimensions", dimensions},
                      {"metric", metrics.at(static_cast<std::size_t>(metric))},
                      {"index", approximate ? "hnsw" : "exact"}};
    if (approximate) fields["ef"] = ef;
    return fields;
}

Result<VectorRule> VectorRule::parse(const std::string& prefix, const Value& rule) {
    const auto malformed = [&](const std::string& field, const std::string& what) {
        const std::string path =
            "records." + prefix + ".vector" + (field.empty() ? "" : ".") + field;
        return tl::unexpected(
            field_error("policy_malformed", path, path + ": " + what, "see starling help search"));
    };
    const auto* fields = rule.as<Value::Map>();
    if (fields == nullptr)
        return malformed("", R"(expected an object such as {"dimensions": 384})");
    VectorRule parsed{prefix};
    for (const auto& [name, value] : *fields) {
        const std::string mistake = take_vector_field(name, value, parsed);
        if (!mistake.empty()) return malformed(name, mistake);
    }
    if (parsed.dimensions == 0) return malformed("dimensions", "this field is required");
    if (fields->contains("ef") && !parsed.approximate) {
        return malformed("ef", R"(has no effect without "index": "hnsw")");
    }
    return parsed;
}

Result<std::vector<float>> VectorRule::vector_of(const Value& list,
                                                 const std::string& subject) const {
    auto vector = vector_from(list);
    if (!vector) {
        vector.error().message = subject + ": " + vector.error().message;
        return vector;
    }
    if (vector->size() == dimensions) return vector;
    return failure(ErrorCode::invalid, "vector_malformed",
                   subject + ": the vector has " + std::to_string(vector->size()) +
                       " dimensions, but the policy gives '" + prefix + "' " +
                       std::to_string(dimensions),
                   "use one embedding model for all values and queries of a prefix");
}

std::optional<Error> VectorRule::fault_in(std::string_view key, const Value& value) const {
    if (value[field].is_null()) return std::nullopt;
    const auto vector = vector_of(value[field], std::string(key) + ": " + field);
    if (!vector) return vector.error();
    auto fault = detail::fault_in(value);
    if (fault && fault->name == "value_too_long") {
        fault->message = std::string(key) + ": " + fault->message + " in a value with a vector";
        fault->hint = "split the text into chunks, or store it under another key";
    }
    return fault;
}

std::optional<Error> round_vector(const Policy& policy, std::string_view key, Value& value) {
    auto rounded = rounded_value(policy, key, value);
    if (!rounded) return std::move(rounded.error());
    if (std::optional<Value>& changed = *rounded) value = std::move(*changed);
    return std::nullopt;
}

Result<std::vector<WriteStep>> with_rounded_vectors(const Policy& policy,
                                                    const std::vector<WriteStep>& steps) {
    std::vector<WriteStep> changed;
    if (policy.vector_prefixes().empty()) return changed;
    for (std::size_t place = 0; place < steps.size(); ++place) {
        const WriteAction action = steps[place].action;
        const bool has_fields = action == WriteAction::put || action == WriteAction::patch ||
                                action == WriteAction::begin || action == WriteAction::end;
        if (!has_fields || steps[place].only_checks) continue;
        auto rounded = rounded_value(policy, steps[place].key, steps[place].value);
        if (!rounded) return tl::unexpected(std::move(rounded.error()));
        std::optional<Value>& value = *rounded;
        if (!value) continue;
        if (changed.empty()) changed = steps;
        changed[place].value = std::move(*value);
    }
    return changed;
}

void pack_vectors(const Policy& policy, std::vector<crdt::Operation>& operations) {
    if (policy.vector_prefixes().empty()) return;
    for (crdt::Operation& each : operations) {
        const bool stores_value = each.type == crdt::Type::lww || each.type == crdt::Type::mv ||
                                  each.type == crdt::Type::agreed;
        const VectorRule* rule = stores_value ? policy.vector_of(each.key) : nullptr;
        if (rule == nullptr) continue;
        if (auto packed = with_packed_vector(each.value, rule->field)) {
            each.value = std::move(*packed);
        }
    }
}

}  // namespace starling::node
