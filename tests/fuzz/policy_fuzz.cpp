// Conditions, policy documents, contract names, JSON Schemas, patterns and formats.
#include "base/assert.hpp"
#include "base/condition.hpp"
#include "base/json_schema.hpp"
#include "base/schema/formats.hpp"
#include "base/schema/pattern.hpp"
#include "base/schema_changes.hpp"
#include "node/policy/contracts.hpp"
#include "node/policy/policy.hpp"
#include "server/documents/policy.hpp"
#include "tests/fuzz/parsers.hpp"

namespace starling::fuzz {
namespace {

// A condition, and a JSON value on the second line.
void check_condition(std::string_view text) {
    const auto condition = Condition::parse(take_line(text));
    if (!condition) return;
    const Value value = Value::from_json(text).value_or(Value());
    const auto unmet = condition->unmet_term(value);
    STARLING_ASSERT(unmet.has_value() || condition->holds(value));
    if (unmet) STARLING_ASSERT(Condition::parse(*unmet).has_value());
    if (condition->is_path()) ignore(condition->field_in(value));
}

// A key, event type or skill to look up, and then the document.
void check_policy(std::string_view text) {
    const std::string_view name = take_line(text);
    const auto document = Value::from_json(text);
    if (!document) return;
    const auto policy = node::Policy::parse(*document);
    if (!policy) return;
    STARLING_ASSERT(policy->changed_kinds(*policy).empty());
    STARLING_ASSERT(cli::policy_changes(*document, *document).empty());
    ignore(cli::policy_warning_items(*document), policy->conflict_rule(name),
           policy->deferral(name, "agent", *document), policy->keep_of(name),
           policy->foreign_change(name, "agent", Value(), *document), policy->preference_of(name));
}

void check_contract_name(std::string_view text) {
    const auto name = node::ContractName::parse(text);
    if (!name) return;
    const auto again = node::ContractName::parse(name->text());
    STARLING_ASSERT(again && again->name == name->name && again->version == name->version);
}

Result<Schema> schema_in(std::string_view text) {
    return Value::from_json(text).and_then(Schema::parse);
}

// A JSON value to validate, and then the schema.
void check_schema(std::string_view text) {
    const Value value = Value::from_json(take_line(text)).value_or(Value());
    const auto schema = schema_in(text);
    if (schema) ignore(schema->fault_in(value));
}

// Two schemas, one on each line.
void check_schema_change(std::string_view text) {
    const auto before = schema_in(take_line(text));
    const auto after = schema_in(text);
    if (before && after) ignore(breach_of(*before, *after, {.backward = true, .forward = true}));
}

// A regular expression, and then the text to search.
void check_pattern(std::string_view text) {
    const auto pattern = schemas::Pattern::compile(take_line(text));
    if (!pattern) return;
    schemas::Budget budget(1'000'000);
    ignore(pattern->search(text, budget));
}

// The name of a format, and then the text to check.
void check_format(std::string_view text) {
    const schemas::Format* format = schemas::find_format(take_line(text));
    if (format != nullptr) ignore(format->accepts(text));
}

}  // namespace
}  // namespace starling::fuzz

STARLING_FUZZ_PARSERS({'c', check_condition}, {'p', check_policy}, {'n', check_contract_name},
                      {'s', check_schema}, {'b', check_schema_change}, {'r', check_pattern},
                      {'f', check_format})
