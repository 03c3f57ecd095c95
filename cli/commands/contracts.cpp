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
                       "--name is missing: standard input has none", "starling help contract push");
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
        if (!flag_at(pushed, "new")) return contract + "  has this schema already";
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
        return "keeps " + printable(text_at(checked, "contract"));
    });
}

constexpr std::string_view push_notes =
    "The contract has the name of its file, without .json, or --name; each push makes its "
    "next version. The policy says what must keep it: {\"events\": {\"log.raw\": {\"contract\": "
    "\"line/1\"}}}, and so in the sections records (by prefix), skills and results. BACKWARD: "
    "who has the new version reads old data; FORWARD: who has the old one reads new data; "
    "FULL: both; with _TRANSITIVE for all versions before it. A push without --level keeps "
    "the level of the last one; the first has FULL. The same schema with another level makes a "
    "new version. In an object that takes further fields, "
    "one that a version does not name counts as unused. Keywords: type, enum, const, anyOf, "
    "$ref within the schema, minimum, maximum, exclusiveMinimum, exclusiveMaximum, minLength, "
    "maxLength, items, minItems, maxItems, uniqueItems, properties, required, "
    "additionalProperties, minProperties, maxProperties. Others are refused, unless they say "
    "nothing about values, such as title, description and format.";

const std::vector<Command> contract_table{
    {.name = "contract push",
     .group = "state",
     .summary = "say what data looks like: the next version of a JSON Schema",
     .usage = "FILE",
     .options = {{"level", "LEVEL", "refuse what breaks the last version: FULL, BACKWARD, .."},
                 {"name", "NAME", "of the contract (default the name of the file)"},
                 {"reason", "TEXT", "why, for people"},
                 {"as", "AGENT", "who acts (default this program)"}},
     .examples = {"starling contract push discount.json --level FULL"},
     .notes = push_notes,
     .run = push_contract_file},
    {.name = "contract ls",
     .group = "state",
     .summary = "the contracts of the mesh, each version",
     .examples = {"starling contract ls"},
     .run = list_contracts_of_mesh},
    {.name = "contract show",
     .group = "state",
     .summary = "the schema of a contract",
     .usage = "CONTRACT",
     .examples = {"starling contract show discount/2 > discount.json",
                  "starling contract show discount"},
     .notes = "Without a version it is the newest.",
     .run = show_contract_schema},
    {.name = "contract check",
     .group = "state",
     .summary = "whether a value keeps a contract",
     .usage = "CONTRACT VALUE",
     .options = options_and({}),
     .examples = {"starling contract check discount/2 '{\"percent\": 5}'",
                  "starling contract check discount - < order.json"},
     .notes = "Exit code 5: it does not, and the message says where.",
     .run = check_by_contract},
};

}  // namespace

std::span<const Command> contract_commands() {
    return contract_table;
}

}  // namespace starling::cli
