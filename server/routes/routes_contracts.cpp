#include "base/json_schema.hpp"
#include "server/common/json.hpp"
#include "server/documents/documents.hpp"
#include "server/routes/fields.hpp"
#include "server/routes/handlers.hpp"
#include "server/routes/read_into.hpp"

#include <algorithm>
#include <charconv>
#include <functional>
#include <memory>
#include <tuple>
#include <utility>
#include <vector>

namespace starling::cli {
namespace {

constexpr std::string_view contracts_path = "/v1/contracts/";
constexpr std::string_view contract_keys = "starling/contract/";
constexpr std::uint32_t contracts_page = 64;
constexpr int pushes_tried = 5;  // others push versions, too

// A version as it is stored.
struct KeptContract {
    std::string name;
    std::uint64_t version = 0;
    Entry entry;
};

using KeptContracts = std::vector<KeptContract>;
using TakeContracts = std::function<void(Result<KeptContracts>)>;

KeptContract kept_contract(const Entry& entry) {
    const std::string_view label = std::string_view(entry.key).substr(contract_keys.size());
    const std::size_t slash = std::min(label.find('/'), label.size());
    KeptContract kept{std::string(label.substr(0, slash)), 0, entry};
    const std::string_view digits = label.substr(std::min(slash + 1, label.size()));
    std::from_chars(digits.data(), digits.data() + digits.size(), kept.version);
    return kept;
}

std::string label_of(const KeptContract& kept) {
    return kept.name + '/' + std::to_string(kept.version);
}

// All versions under a prefix, by name and number.
void gather(Node& node, const std::string& prefix, const std::string& after,
            const std::shared_ptr<KeptContracts>& all, const TakeContracts& take) {
    node.list(prefix, after, contracts_page).then([=, &node](const Result<EntryPage>& page) {
        if (!page) return take(tl::unexpected(page.error()));
        for (const Entry& entry : page->entries) all->push_back(kept_contract(entry));
        if (page->more) return gather(node, prefix, page->last, all, take);
        std::ranges::sort(*all, [](const KeptContract& one, const KeptContract& other) {
            return std::tie(one.name, one.version) < std::tie(other.name, other.version);
        });
        take(std::move(*all));
    });
}

void contracts_under(Node& node, const std::string& prefix, const TakeContracts& take) {
    gather(node, std::string(contract_keys) + prefix, {}, std::make_shared<KeptContracts>(), take);
}

Value::Map shown_contract(const KeptContract& kept) {
    const Value value = kept.entry.value();
    Value::Map document = document_of(kept.entry);
    for (const char* field : {"key", "type", "value", "version", "acts"}) document.erase(field);
    document["contract"] = label_of(kept);
    document["level"] = at(value, "level");
    return document;
}

void list_contracts(Node& node, const HttpRequest& /*request*/, const Exchange& exchange) {
    contracts_under(node, {}, [exchange](const Result<KeptContracts>& all) {
        if (!all) return exchange.fail(all.error());
        Value::List items;
        for (const KeptContract& each : *all) items.emplace_back(shown_contract(each));
        exchange.reply(Value(Value::Map{{"items", std::move(items)}}));
    });
}

// "customer/2", or the newest version of "customer".
void find_contract(Node& node, const std::string& wanted, const Exchange& exchange,
                   const std::function<void(const KeptContract&)>& take) {
    const std::string name = wanted.substr(0, wanted.find('/'));
    contracts_under(node, name + '/', [=](const Result<KeptContracts>& all) {
        if (!all) return exchange.fail(all.error());
        const auto found = std::find_if(all->rbegin(), all->rend(), [&](const KeptContract& each) {
            return wanted == name || wanted == label_of(each);
        });
        if (found != all->rend()) return take(*found);
        exchange.fail({ErrorCode::not_found, "contract_missing", "there is no contract " + wanted,
                       "starling contract ls shows them", Changed::no});
    });
}

void show_contract(Node& node, const HttpRequest& request, const Exchange& exchange) {
    find_contract(node, path_rest(request, contracts_path), exchange,
                  [exchange](const KeptContract& kept) {
                      Value::Map document = shown_contract(kept);
                      document["schema"] = at(kept.entry.value(), "schema");
                      exchange.reply(Value(std::move(document)));
                  });
}

void check_value(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_body(request);
    const Value value = in.required_value("value");
    if (const auto error = in.error()) return exchange.fail(*error);
    const std::string wanted = path_rest(request, contracts_path, "/check");
    find_contract(node, wanted, exchange, [=](const KeptContract& kept) {
        const auto schema = Schema::parse(at(kept.entry.value(), "schema"));
        if (!schema) return exchange.fail(schema.error());
        const auto fault = schema->fault_in(value);
        const std::string name = label_of(kept);
        if (!fault) return exchange.reply(Value(Value::Map{{"contract", name}}));
        Error error{ErrorCode::invalid, "broken_contract",
                    "the value breaks " + name + ": " + fault->text(),
                    "starling contract show " + name, Changed::no};
        error.rule = name + '#' + fault->rule;
        exchange.fail(error);
    });
}

struct ContractPush {
    std::string name;
    Value schema;
    std::string level;
    WriteOptions options;
};

// Versions never change, so a different level needs a new one, even with the same schema.
bool is_repeated_by(const KeptContract& last, const ContractPush& push) {
    const Value stored = last.entry.value();
    return at(stored, "schema") == push.schema &&
           (push.level.empty() || text_at(stored, "level") == push.level);
}

void push_next(Node& node, const ContractPush& push, int tries, const Exchange& exchange) {
    contracts_under(node, push.name + '/', [=, &node](const Result<KeptContracts>& all) {
        if (!all) return exchange.fail(all.error());
        if (!all->empty() && is_repeated_by(all->back(), push)) {
            Value::Map document = shown_contract(all->back());
            document["new"] = false;
            return exchange.reply(Value(std::move(document)));
        }
        const std::uint64_t version = all->empty() ? 1 : all->back().version + 1;
        const std::string name = push.name + '/' + std::to_string(version);
        Value::Map contract{{"schema", push.schema}};
        if (!push.level.empty()) contract["level"] = push.level;
        const auto step = WriteStep::set(std::string(contract_keys) + name, std::move(contract));
        node.write({step}, push.options).then([=, &node](const Result<Written>& written) {
            if (!written && written.error().name == "conflict" && tries > 1) {
                return push_next(node, push, tries - 1, exchange);
            }
            if (!written) return exchange.fail(written.error());
            exchange.reply(Value(Value::Map{
                {"contract", name}, {"copies", std::int64_t{written->copies}}, {"new", true}}));
        });
    });
}

void push_contract(Node& node, const HttpRequest& request, const Exchange& exchange) {
    Fields in = Fields::of_body(request);
    ContractPush push{
        path_rest(request, contracts_path), in.required_value("schema"), in.text("level"), {}};
    read_into(in, push.options,
              {{.field = "within", .called = "timeout_ms"},
               {.field = "trace", .is_elsewhere = true},
               {.field = "copies", .is_elsewhere = true},
               {.field = "id", .is_elsewhere = true},
               {.field = "waited", .is_elsewhere = true},
               {.field = "root_signature", .is_elsewhere = true}});
    if (const auto error = in.error()) return exchange.fail(*error);
    push_next(node, push, pushes_tried, exchange);
}

const std::vector<Route> contract_route_table{
    {"GET", "/v1/contracts", "lists all versions of all contracts, without schemas",
     list_contracts},
    {"GET", "/v1/contracts/{contract}",
     "returns a contract and its schema: customer/2, or customer for the latest version",
     show_contract},
    {"POST",
     "/v1/contracts/{contract}",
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
     "validates a value against a contract; the error broken_contract locates a violation",
     check_value,
     {{"value", "any JSON", Field::value, Field::required}}},
};

}  // namespace

std::span<const Route> contract_routes() {
    return contract_route_table;
}

}  // namespace starling::cli
