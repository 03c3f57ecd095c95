// Contracts: push, ls, show, check.
#include "cli/client/asking.hpp"
#include "cli/client/values.hpp"
#include "cli/commands.hpp"
#include "cli/typed.hpp"
#include "server/common/json.hpp"
#include "server/common/words.hpp"
#include "server/documents/fields.hpp"
#include "server/http/message.hpp"

#include <fmt/format.h>

#include <filesystem>

namespace starling::cli {
namespace {

constexpr std::string_view contracts_path = "/v1/contracts";

std::string path_to(const std::string& contract, std::string_view what = {}) {
    return std::string(contracts_path) + '/' + percent_encoded(contract) + std::string(what);
}

Result<Exit> push_contract_file(const Invocation& call, Terminal& terminal) {
    const std::string& path = call.words[0];
    std::string name = call.text("name");
    if (name.empty() && path != "-") name = std::filesystem::path(path).stem().string();
    if (name.empty()) {
        return failure(ErrorCode::invalid, "missing_argument",
                       "--name is required when the schema comes from standard input",
                       "starling help contract push");
    }
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    const auto present = client->get(path_to(name));
    if (!present && present.error().name != "contract_missing") {
        return tl::unexpected(present.error());
    }
    auto schema = written_json(path);
    if (!schema) return tl::unexpected(schema.error());
    const auto answer =
        client->post(path_to(name), Value::Map{{"schema", std::move(*schema)},
                                               {"level", call.text("level")},
                                               {"agent", call.text("as")},
                                               {"reason", call.text("reason")},
                                               {"timeout_ms", timeout_value(call)}});
    return print(answer, terminal, [](const Value& pushed) {
        const std::string contract = printable(text_at(pushed, "contract"));
        if (!flag_at(pushed, "new")) return contract + "  already has this schema";
        return fmt::format("{}  on {} nodes", contract, number_at(pushed, "copies"));
    });
}

std::string contracts_text(const Value& list) {
    std::vector<std::vector<std::string>> rows{{"CONTRACT", "LEVEL", "AGE", "BY", "REASON"}};
    for (const Value& each : list_at(list, "items")) {
        rows.push_back({printable(text_at(each, "contract")), text_at(each, "level"),
                        age_at(each, "age_ms"), printable(text_at(each, "agent")),
                        printable(text_at(each, "reason"))});
    }
    return rows.size() == 1 ? "no contracts\n" : table_text(rows);
}

Result<Exit> list_contracts_of_mesh(const Invocation& call, Terminal& terminal) {
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    return print(client->get(std::string(contracts_path)), terminal, contracts_text);
}

Result<Exit> show_contract_schema(const Invocation& call, Terminal& terminal) {
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    return print(client->get(path_to(call.words[0])), terminal,
                 [](const Value& contract) { return json_pages(at(contract, "schema")); });
}

Result<Exit> check_by_contract(const Invocation& call, Terminal& terminal) {
    const auto client = client_for(call);
    if (!client) return tl::unexpected(client.error());
    auto value = value_of_word(call, call.words[1]);
    if (!value) return tl::unexpected(value.error());
    const auto answer =
        client->post(path_to(call.words[0], "/check"), Value::Map{{"value", std::move(*value)}});
    return print(answer, terminal, [](const Value& checked) {
        return "matches " + printable(text_at(checked, "contract"));
    });
}

constexpr std::string_view push_notes =
    "The contract is named after its file, without .json, or by --name. Each push creates the next "
    "version. The policy says which data must match it: {\"events\": {\"log.raw\": {\"contract\": "
    "\"line/1\"}}}, and likewise in the sections records (by prefix), skills and results. BACKWARD "
    "means that the new version accepts old data, FORWARD that the old version accepts new data, "
    "and FULL both. With _TRANSITIVE, the check covers all earlier versions. Without --level, a "
    "push uses the previous level, or FULL for the first version. The same schema with another "
    "level creates a new version. In an object that allows additional fields, a field that a "
    "version does not name is assumed to be unused. If compatibility cannot be decided, as for a "
    "changed pattern, the push "
    "is refused and says so. Schemas are JSON Schema 2020-12 or draft 7, as pydantic, zod and "
    "TypeBox write them. Keywords: type, enum, const, $ref within the schema, allOf, anyOf, oneOf, "
    "not, if, then, else, minimum, maximum, exclusiveMinimum, exclusiveMaximum, multipleOf, "
    "minLength, maxLength, pattern, items, prefixItems, contains, minContains, maxContains, "
    "minItems, maxItems, uniqueItems, unevaluatedItems, properties, patternProperties, "
    "additionalProperties, propertyNames, required, dependentRequired, dependentSchemas, "
    "minProperties, maxProperties, unevaluatedProperties. format is checked only if the root has "
    "\"assertFormats\": true, or a list of formats there. Other keywords are rejected, except "
    "annotations such as title and description, and those that begin with x-.";

const std::vector<Command> contract_table{
    {.name = "contract push",
     .group = "state",
     .summary = "publish a JSON Schema as the next version of a contract",
     .usage = "FILE",
     .options = {{"level", "LEVEL", "the compatibility level to enforce, such as FULL or BACKWARD"},
                 {.name = "name",
                  .value = "NAME",
                  .help = "the contract name (default the file name)",
                  .only_flag = true},
                 {"reason", "TEXT", "a human-readable reason"},
                 {"as", "AGENT", "the agent name to act as (default this program)"}},
     .examples = {"starling contract push discount.json --level FULL"},
     .notes = push_notes,
     .run = push_contract_file},
    {.name = "contract ls",
     .group = "state",
     .summary = "list all contracts and their versions",
     .examples = {"starling contract ls"},
     .run = list_contracts_of_mesh},
    {.name = "contract show",
     .group = "state",
     .summary = "print the schema of a contract",
     .usage = "CONTRACT",
     .examples = {"starling contract show discount/2 > discount.json",
                  "starling contract show discount"},
     .notes = "Without a version, prints the latest.",
     .run = show_contract_schema},
    {.name = "contract check",
     .group = "state",
     .summary = "validate a value against a contract",
     .usage = "CONTRACT VALUE",
     .options = options_and({}),
     .examples = {"starling contract check discount/2 '{\"percent\": 5}'",
                  "starling contract check discount - < order.json"},
     .notes = "Exit code 5: the value violates the contract; the message says where.",
     .run = check_by_contract},
};

}  // namespace

std::span<const Command> contract_commands() {
    return contract_table;
}

}  // namespace starling::cli
