#include "server/common/json.hpp"
#include "server/documents/documents.hpp"
#include "server/routes/handlers.hpp"
#include "server/routes/requests/fields.hpp"
#include "server/routes/requests/read_into.hpp"
#include <starling/contract.hpp>

#include <utility>
#include <vector>

namespace starling::cli {
namespace {

constexpr std::string_view contracts_path = "/v1/contracts/";

Value::Map shown_contract(const ContractVersion& contract) {
    Value::Map document = document_of(contract.entry);
    for (const char* field : {"key", "type", "value", "version", "acts", "expires_at"}) {
        document.erase(field);
    }
    document["contract"] = contract.label();
    document["level"] = text_or_null(contract.level);
    return document;
}

void reply_with_contracts(Node& node, const std::string& after, Value::List items,
                          const Exchange& exchange) {
    node.ask(calls::list_contracts(after))
        .then(
            [&node, items = std::move(items), exchange](const Result<ContractPage>& page) mutable {
                if (!page) return exchange.fail(page.error());
                for (const auto& each : page->contracts) items.emplace_back(shown_contract(each));
                if (page->more)
                    return reply_with_contracts(node, page->last, std::move(items), exchange);
                exchange.reply(Value(Value::Map{{"items", std::move(items)}}));
            });
}

void list_contracts(Node& node, const HttpRequest& /*request*/, const Exchange& exchange) {
    reply_with_contracts(node, {}, {}, exchange);
}

void show_contract(Node& node, const HttpRequest& request, const Exchange& exchange) {
    answer_with(node.ask(calls::find_contract(path_rest(request, contracts_path))), exchange,
                [](const ContractVersion& contract) {
                    Value::Map document = shown_contract(contract);
                    document["schema"] = contract.schema;
                    return document;
                });
}

void check_value(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_body(request);
    const Value value = in.required_value("value");
    if (const auto error = in.error()) return exchange.fail(*error);
    const std::string wanted = path_rest(request, contracts_path, "/check");
    answer_with(node.ask(calls::check_contract(wanted, value)), exchange,
                [](const ContractVersion& contract) {
                    return Value::Map{{"contract", contract.label()}};
                });
}

Value::Map shown_push(const ContractPushed& pushed) {
    Value::Map document = pushed.is_new ? Value::Map{{"contract", pushed.contract.label()},
                                                     {"copies", std::int64_t{pushed.copies}}}
                                        : shown_contract(pushed.contract);
    document["new"] = pushed.is_new;
    return document;
}

void push_contract(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_body(request);
    const ContractDraft draft{path_rest(request, contracts_path), in.required_value("schema"),
                              in.text("level")};
    WriteOptions options;
    read_into(in, options,
              {{.field = "within", .called = "timeout_ms"},
               {.field = "trace", .is_elsewhere = true},
               {.field = "copies", .is_elsewhere = true},
               {.field = "id", .is_elsewhere = true},
               {.field = "waited", .is_elsewhere = true},
               {.field = "local", .is_elsewhere = true},
               {.field = "root_signature", .is_elsewhere = true},
               {.field = "seen_by", .is_elsewhere = true},
               {.field = "seen_within", .is_elsewhere = true}});
    if (const auto error = in.error()) return exchange.fail(*error);
    answer_with(node.ask(calls::push_contract(draft, options)), exchange, shown_push);
}

const std::vector<Route> contract_route_table{
    {"GET", "/v1/contracts", needs(scope::any), "ContractList",
     "lists all versions of all contracts, without schemas", list_contracts},
    {"GET", "/v1/contracts/{contract}", needs(scope::any), "Contract",
     "returns a contract and its schema: customer/2, or customer for the latest version",
     show_contract},
    {"POST",
     "/v1/contracts/{contract}",
     needs(scope::write),
     "NewContract|KnownContract",
     "creates the next version of a contract, unless schema and level are unchanged",
     push_contract,
     {{"schema", "a JSON Schema", Field::value, Field::required},
      {"level",
       "compatibility with earlier versions: NONE, BACKWARD, FORWARD or FULL, optionally with "
       "_TRANSITIVE (default the previous level, initially FULL)"},
      {"agent", "the agent name to act as"},
      {"reason", "a human-readable reason"},
      {"timeout_ms", "how long to wait for replication to all nodes", Field::duration}},
     Answer::late},
    {"POST",
     "/v1/contracts/{contract}/check",
     needs(scope::any),
     "ContractName The value matches this version.",
     "validates a value against a contract; the error broken_contract locates a violation",
     check_value,
     {{"value", "any JSON", Field::value, Field::required}}},
};

}  // namespace

std::span<const Route> contract_routes() {
    return contract_route_table;
}

}  // namespace starling::cli
