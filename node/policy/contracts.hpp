// Contracts: versions of JSON Schemas that a mesh gives to its records, events, tasks and results.
//
//   starling/contract/customer/2   {"schema": {"type": "object", ..}, "level": "FULL"}
//
// Each version is a strict key of its own, written once.  What the policy names is read from the
// copies that this node has, once, and then kept as a Schema.
//
// Invariants:
//   I1  A version never changes, and none is left out: 1, 2, 3.
//   I2  What is not here yet is no contract that everything keeps: whoever judges by it is told.
//
// Not thread safe; const functions are.
#pragma once

#include "base/effects.hpp"
#include "base/json_schema.hpp"
#include "base/schema_changes.hpp"
#include <starling/error.hpp>
#include <starling/value.hpp>

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

namespace starling::crdt {
class Store;
}

namespace starling::node {

// What a contract can be given to.
enum class Governed : std::uint8_t { records, events, tasks, results };

// "customer/2"
struct ContractName {
    std::string name;
    std::uint64_t version = 0;  // from 1 on

    [[nodiscard]] static std::optional<ContractName> parse(std::string_view text);
    // Nothing: the key is not that of a contract.
    [[nodiscard]] static std::optional<ContractName> of_key(std::string_view key);
    [[nodiscard]] std::string text() const;
};

// What stands under its key.
struct Contract {
    Schema schema;
    std::string level;  // towards the versions before it; empty: not told

    // contract_malformed
    [[nodiscard]] static Result<Contract> from(const Value& record);
};

// The versions of a contract that this node has, by number.
[[nodiscard]] std::map<std::uint64_t, Contract> versions_of(const std::string& name,
                                                            crdt::Store& store, Effects& out);

class Contracts {
public:
    // From now on these are needed, by "customer/2".
    void want(const std::map<std::string, std::string>& names);

    // Reads those that are not here yet.
    void read(crdt::Store& store, Effects& out);

    // What is wrong with a value; `subject`: what it is, for people.  broken_contract,
    // contract_missing.
    [[nodiscard]] std::optional<Error> fault_in(const std::string& name, const Value& value,
                                                const std::string& subject) const;

private:
    std::map<std::string, std::optional<Schema>> wanted_;
    bool is_complete_ = true;
};

}  // namespace starling::node
