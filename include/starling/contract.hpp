// Contracts: versioned JSON Schemas, which the policy applies to keys, events, tasks and results.
//
//   node.ask(calls::push_contract({.name = "customer", .schema = schema}));      customer/1
//   node.ask(calls::check_contract("customer", value));
//
// Versions are numbered from 1 without gaps, and never change. Lookups read this node's replicas.
// Values, not thread safe; const ones are.
#pragma once

#include <starling/export.hpp>
#include <starling/request.hpp>
#include <starling/state.hpp>
#include <starling/value.hpp>

#include <cstdint>
#include <string>
#include <vector>

namespace starling {

struct ContractDraft {
    std::string name;  // without a version
    Value schema{};
    // Compatibility with earlier versions: NONE, BACKWARD, FORWARD or FULL, the last three also
    // with _TRANSITIVE. Empty: the level of the previous version, or FULL for the first.
    std::string level{};
};

struct STARLING_EXPORT ContractVersion {
    std::string name;
    std::uint64_t version = 0;
    std::string level{};
    Value schema{};  // null in a listing
    Entry entry{};   // who pushed it, when and why; it has no values

    // Such as "customer/2".
    [[nodiscard]] std::string label() const { return name + '/' + std::to_string(version); }
};

struct STARLING_EXPORT ContractPushed {
    ContractVersion contract;  // of a new version, only the name and the number
    bool is_new = false;       // false: the latest version has this schema and level already
    std::uint32_t copies = 0;  // nodes that have stored a new version
};

struct STARLING_EXPORT ContractPage {
    std::vector<ContractVersion> contracts;  // ordered by name and version
    std::string last;                        // the cursor: pass it as `after`
    bool more = false;
};

namespace calls {

// Creates the next version, unless schema and level are those of the latest one.
// Errors: contract_malformed, breaking_change, no_quorum.
[[nodiscard]] STARLING_EXPORT Request<ContractPushed> push_contract(
    const ContractDraft& draft, const WriteOptions& options = {});

// Returns "customer/2", or the latest version of "customer". Error: contract_missing.
[[nodiscard]] STARLING_EXPORT Request<ContractVersion> find_contract(const std::string& contract);

// As find_contract(), but fails with broken_contract if the value violates the schema.
[[nodiscard]] STARLING_EXPORT Request<ContractVersion> check_contract(const std::string& contract,
                                                                      const Value& value);

[[nodiscard]] STARLING_EXPORT Request<ContractPage> list_contracts(const std::string& after = {});

}  // namespace calls
}  // namespace starling
