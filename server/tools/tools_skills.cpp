// Skills as tools: a worker's description describes the tool. Its schema is the contract, or else
// the one that a worker has published.
#include "server/common/json.hpp"
#include "server/tools/tools.hpp"
#include <starling/contract.hpp>

#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <utility>

namespace starling::cli {
namespace {

constexpr std::size_t tool_name_bytes = 64;

// One call of find_skill_tools(): the policy, then each skill's workers, then each contract.
struct SkillLookup {
    Node& node;
    std::function<void(const Result<std::vector<SkillTool>>&)> then;
    std::vector<SkillTool> found{};
    std::map<std::string, std::string> contracts{};  // such as "order/4", by skill
    std::size_t surveys = 1;  // that have not ended, and the loop that begins them
    std::optional<Error> error{};
};

// pydantic writes a recursive model as a reference to one of its definitions.
Value with_root_resolved(const Value& schema) {
    constexpr std::string_view definitions = "#/$defs/";
    const std::string target = text_at(schema, "$ref");
    if (!target.starts_with(definitions) || schema.as<Value::Map>()->size() != 2) return schema;
    const auto* root = schema["$defs"][target.substr(definitions.size())].as<Value::Map>();
    if (root == nullptr || root->contains("$defs")) return schema;
    Value::Map resolved = *root;
    resolved["$defs"] = schema["$defs"];
    return resolved;
}

void read_skill_contracts(const std::shared_ptr<SkillLookup>& lookup, std::size_t index) {
    const std::vector<SkillTool>& found = lookup->found;
    while (index < found.size() && lookup->contracts[found[index].skill].empty()) ++index;
    if (index == found.size()) return lookup->then(found);
    lookup->node.ask(calls::find_contract(lookup->contracts[found[index].skill]))
        .then([lookup, index](const Result<ContractVersion>& contract) {
            if (!contract) return lookup->then(tl::unexpected(contract.error()));
            lookup->found[index].contract = with_root_resolved(contract->schema);
            lookup->found[index].source = SkillTool::Source::policy;
            read_skill_contracts(lookup, index + 1);
        });
}

void learn_from_worker(SkillLookup& lookup, SkillTool& tool, const WorkerInfo& worker) {
    if (worker.skill != tool.skill) return;
    if (tool.description.empty()) tool.description = worker.description;
    if (tool.contract.is_null()) tool.contract = with_root_resolved(worker.schema);
    tool.source = SkillTool::Source::worker;
    lookup.contracts.try_emplace(worker.skill, worker.contract);
}

void end_skill_survey(const std::shared_ptr<SkillLookup>& lookup) {
    if (--lookup->surveys > 0) return;
    if (lookup->error) return lookup->then(tl::unexpected(*lookup->error));
    read_skill_contracts(lookup, 0);
}

void read_skill_workers(const std::shared_ptr<SkillLookup>& lookup, std::size_t index,
                        const std::string& after) {
    lookup->node.ask(calls::agents_of_skill(lookup->found[index].skill, after))
        .then([lookup, index](const Result<AgentPage>& page) {
            if (!page) {
                lookup->error = page.error();
                return end_skill_survey(lookup);
            }
            for (const AttachedAgent& agent : page->agents) {
                for (const WorkerInfo& worker : agent.workers)
                    learn_from_worker(*lookup, lookup->found[index], worker);
            }
            if (page->more) return read_skill_workers(lookup, index, page->last);
            end_skill_survey(lookup);
        });
}

bool is_definitions_keyword(std::string_view keyword) {
    return keyword == "$defs" || keyword == "definitions";
}

// The schema with its references adjusted to a root that has it as the property `data`.
Value under_data(const Value& schema) {
    if (const auto* list = schema.as<Value::List>()) {
        Value::List moved;
        for (const Value& each : *list) moved.push_back(under_data(each));
        return moved;
    }
    const auto* map = schema.as<Value::Map>();
    if (map == nullptr) return schema;
    Value::Map moved;
    for (const auto& [keyword, each] : *map) moved[keyword] = under_data(each);
    const std::string target = text_at(schema, "$ref");
    const bool stays = target.starts_with("#/$defs/") || target.starts_with("#/definitions/");
    if (target.starts_with('#') && !stays) moved["$ref"] = "#/properties/data" + target.substr(1);
    return moved;
}

// Collects the JSON types that a schema names, through unions and references to definitions.
// A part that names no type adds "any".
void collect_schema_types(const Value& schema, const Value& root, std::set<std::string>& types,
                          std::set<std::string>& followed) {
    const Value& type = schema["type"];
    if (const auto* one = type.as<std::string>()) types.insert(*one);
    for (const Value& each : list_at(schema, "type")) {
        if (const auto* name = each.as<std::string>()) types.insert(*name);
    }
    if (!type.is_null()) return;
    const std::string target = text_at(schema, "$ref");
    if (!target.empty()) {
        if (!followed.insert(target).second) return;
        const Value& definitions = root[target.starts_with("#/$defs/") ? "$defs" : "definitions"];
        const Value& named =
            target == "#" ? root : definitions[target.substr(target.rfind('/') + 1)];
        return collect_schema_types(named, root, types, followed);
    }
    bool has_parts = false;
    for (const char* keyword : {"anyOf", "oneOf", "allOf"}) {
        for (const Value& part : list_at(schema, keyword)) {
            collect_schema_types(part, root, types, followed);
            has_parts = true;
        }
    }
    if (!has_parts) types.insert("any");
}

}  // namespace

std::string SkillTool::name() const {
    std::string plain = skill.substr(0, tool_name_bytes);
    for (char& sign : plain) {
        const bool is_letter = (sign >= 'a' && sign <= 'z') || (sign >= 'A' && sign <= 'Z');
        if (!is_letter && (sign < '0' || sign > '9') && sign != '-') sign = '_';
    }
    const bool is_taken = std::ranges::find(tools(), plain, &Tool::name) != tools().end();
    return is_taken ? "skill_" + plain : plain;
}

// Providers accept only a plain object as the schema of all arguments.
bool SkillTool::wraps() const {
    for (const char* keyword : {"anyOf", "oneOf", "allOf", "not", "enum", "$ref"}) {
        if (!at(contract, keyword).is_null()) return true;
    }
    // A model would take an object without properties for a tool without arguments.
    if (source != Source::policy && at(contract, "properties").as<Value::Map>() == nullptr)
        return true;
    return text_at(contract, "type") != "object";
}

bool SkillTool::is_wrapped(const Value::Map& arguments) const {
    const bool has_data = arguments.contains("data");
    if (source == Source::unknown) return has_data || arguments.empty();
    return wraps() || (source == Source::worker && has_data && arguments.size() == 1 &&
                       contract["properties"]["data"].is_null());
}

Value::Map SkillTool::input_schema() const {
    if (!wraps()) {
        Value::Map schema = *contract.as<Value::Map>();
        schema.try_emplace("properties", Value::Map{});
        return schema;
    }
    Value::Map schema{{"type", "object"}, {"required", Value::List{"data"}}};
    const Value moved = under_data(contract);
    Value::Map data = schema_of_any_json();
    if (const auto* keywords = moved.as<Value::Map>()) {
        data.clear();
        for (const auto& [keyword, each] : *keywords) {
            if (keyword == "$id") continue;
            (is_definitions_keyword(keyword) || keyword == "$schema" ? schema : data)[keyword] =
                each;
        }
    }
    data.try_emplace("description", "the input of the skill");
    schema["properties"] = Value::Map{{"data", std::move(data)}};
    return schema;
}

Value SkillTool::payload(Value::Map arguments) const {
    if (is_wrapped(arguments) != wraps())
        return wraps() ? Value(std::move(arguments)) : std::move(arguments["data"]);
    const Value schema = input_schema();
    const Value::List& required = list_at(schema, "required");
    const auto* properties = schema["properties"].as<Value::Map>();
    if (properties == nullptr) return arguments;
    for (const auto& [name, property] : *properties) {
        const auto given = arguments.find(name);
        if (given == arguments.end()) continue;
        std::set<std::string> types;
        std::set<std::string> followed;
        collect_schema_types(property, schema, types, followed);
        if (types.contains("any")) continue;
        if (given->second.is_null()) {
            const bool is_required = std::ranges::find(required, Value(name)) != required.end();
            if (!is_required && !types.contains("null")) arguments.erase(given);
        } else if (!types.contains("string") &&
                   (types.contains("array") || types.contains("object"))) {
            if (auto decoded = json_in_string(given->second)) given->second = std::move(*decoded);
        }
    }
    return wraps() ? std::move(arguments["data"]) : Value(std::move(arguments));
}

void find_skill_tools(Node& node, const std::vector<std::string>& skills, bool describe,
                      std::function<void(const Result<std::vector<SkillTool>>&)> then) {
    const auto lookup = std::make_shared<SkillLookup>(SkillLookup{node, std::move(then)});
    for (const std::string& skill : skills) lookup->found.push_back({skill});
    node.get("starling/policy").then([lookup, describe](const Result<EntryPage>& page) {
        if (page && !page->entries.empty()) {
            const Value policy = page->entries.front().value();
            for (const SkillTool& tool : lookup->found) {
                lookup->contracts[tool.skill] =
                    text_at(at(at(policy, "skills"), tool.skill), "contract");
            }
        }
        for (std::size_t i = 0; i < lookup->found.size(); ++i) {
            const auto contract = lookup->contracts.find(lookup->found[i].skill);
            if (!describe && contract != lookup->contracts.end() && !contract->second.empty())
                continue;
            ++lookup->surveys;
            read_skill_workers(lookup, i, {});
        }
        end_skill_survey(lookup);
    });
}

}  // namespace starling::cli
