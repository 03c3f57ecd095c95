#include "node/policy/contracts.hpp"

#include "crdt/operation.hpp"
#include "crdt/store.hpp"
#include "node/kit/public_values.hpp"
#include "node/kit/reserved.hpp"
#include "node/kit/undecodable.hpp"

#include <algorithm>
#include <charconv>
#include <utility>

namespace starling::node {
namespace {

constexpr std::size_t contract_name_max = 200;
constexpr std::size_t versions_per_page = 256;

const Value* field_in(const Value::Map& map, std::string_view name) {
    const auto found = map.find(name);
    return found == map.end() ? nullptr : &found->second;
}

std::optional<Value> agreed_value(const std::string& key, crdt::Store& store, Effects& out) {
    for (const crdt::View& view : store.read(key, out)) {
        if (view.type == crdt::Type::agreed) return detail::unpacked(view.value);
    }
    return std::nullopt;
}

}  // namespace

std::optional<ContractName> ContractName::parse(std::string_view text) {
    const std::size_t slash = text.find('/');
    if (slash == std::string_view::npos || slash > contract_name_max) return std::nullopt;
    ContractName parsed{std::string(text.substr(0, slash)), 0};
    const std::string_view digits = text.substr(slash + 1);
    const char* last = digits.data() + digits.size();
    const auto [end, error] = std::from_chars(digits.data(), last, parsed.version);
    const bool is_number = error == std::errc() && end == last && !digits.starts_with('0');
    if (!is_number || !crdt::is_key(parsed.name)) return std::nullopt;
    return parsed;
}

std::optional<ContractName> ContractName::of_key(std::string_view key) {
    if (!key.starts_with(contract_prefix)) return std::nullopt;
    return parse(key.substr(contract_prefix.size()));
}

std::string ContractName::text() const {
    return name + '/' + std::to_string(version);
}

Result<Contract> Contract::from(const Value& record) {
    const auto* fields = record.as<Value::Map>();
    const Value* schema = fields == nullptr ? nullptr : field_in(*fields, "schema");
    if (schema == nullptr) {
        return failure(ErrorCode::invalid, "contract_malformed",
                       "invalid contract: expected an object with a schema and a level",
                       "starling contract push FILE");
    }
    auto parsed = Schema::parse(*schema);
    if (!parsed) return tl::unexpected(parsed.error());
    Contract contract{std::move(*parsed), {}};
    const Value* level = field_in(*fields, "level");
    if (level == nullptr) return contract;
    const auto* text = level->as<std::string>();
    if (text == nullptr || !schema_level(*text)) {
        return failure(
            ErrorCode::invalid, "contract_malformed", "invalid compatibility level",
            "use NONE, BACKWARD, FORWARD or FULL; the last three may end in _TRANSITIVE");
    }
    contract.level = *text;
    return contract;
}

std::map<std::uint64_t, Contract> versions_of(const std::string& name, crdt::Store& store,
                                              Effects& out) {
    std::map<std::uint64_t, Contract> versions;
    const std::string prefix = std::string(contract_prefix) + name + '/';
    std::string after;
    while (true) {
        const auto views = store.list(prefix, after, versions_per_page, out);
        for (const crdt::View& view : views) {
            const auto place = ContractName::of_key(view.key);
            if (!place || view.type != crdt::Type::agreed) continue;
            auto contract = Contract::from(detail::unpacked(view.value));
            if (contract)
                versions.emplace(place->version, std::move(*contract));
            else
                log_undecodable(view.key, out);
        }
        if (views.size() < versions_per_page) return versions;
        after = views.back().key;
    }
}

void Contracts::want(const std::map<std::string, std::string>& names) {
    std::map<std::string, std::optional<Schema>> next;
    for (const auto& [name, place] : names) {
        const auto known = wanted_.find(name);
        next[name] = known == wanted_.end() ? std::nullopt : std::move(known->second);
    }
    wanted_ = std::move(next);
    is_complete_ = false;
}

void Contracts::read(crdt::Store& store, Effects& out) {
    if (is_complete_) return;
    is_complete_ = true;
    for (auto& [name, schema] : wanted_) {
        if (schema) continue;
        const auto record = agreed_value(std::string(contract_prefix) + name, store, out);
        auto contract = Contract::from(record.value_or(Value()));
        if (contract) schema = std::move(contract->schema);
        is_complete_ = is_complete_ && schema.has_value();
    }
}

std::optional<Error> Contracts::fault_in(const std::string& name, const Value& value,
                                         const std::string& subject) const {
    const auto found = wanted_.find(name);
    if (found == wanted_.end() || !found->second) {
        return Error{ErrorCode::not_found, "contract_missing",
                     subject + ": its contract " + name + " has not reached this node yet",
                     "retry once the node has caught up: starling status", Changed::no};
    }
    const auto fault = found->second->fault_in(value);
    if (!fault) return std::nullopt;
    Error error{ErrorCode::invalid, "broken_contract",
                subject + " violates " + name + ": " + fault->text(),
                "starling contract show " + name, Changed::no};
    error.rule = name + '#' + fault->rule;
    return error;
}

}  // namespace starling::node
