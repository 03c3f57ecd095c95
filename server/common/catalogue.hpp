// Every error a user can meet: its code, its name, its ErrorCode, the exit code, what it means and
// what to do.
//
//   E1  use of the program      E4  agreement                  E7  limits and the machine
//   E2  reaching a node         E5  work                       E8  local interface
//   E3  state                   E6  identity, mesh, files      E9  simulator
//
// A code is never reused.  tests/cli checks every pair of an ErrorCode and a name in the tree
// against this table, and scripts/named_errors generates Python's classes from it.
// Thread safe: constants.
#pragma once

#include <starling/error.hpp>
#include <starling/value.hpp>

#include <span>
#include <string>
#include <string_view>

namespace starling::cli {

// What a shell learns.
enum class Exit : int {
    ok = 0,
    failed = 1,
    usage = 2,
    unreachable = 3,
    timed_out = 4,
    precondition = 5,
    no_quorum = 6,
    no_bidder = 7,
    not_permitted = 8,
    invariant_broken = 9,
    retry_later = 75,
    interrupted = 130,
};

struct CatalogueEntry {
    std::string_view code;  // "E201"
    std::string_view name;  // Error::name
    ErrorCode kind{};       // Error::code
    Exit exit{};
    std::string_view meaning;
    std::string_view next;  // what to do
};

[[nodiscard]] std::span<const CatalogueEntry> catalogue();

// By code, in any case, or by name; null when there is no such entry.
[[nodiscard]] const CatalogueEntry* entry_of(std::string_view code_or_name);

// The entry of an error; one for its ErrorCode when its name is unknown.
[[nodiscard]] const CatalogueEntry& entry_of(const Error& error);

// What to do about an error: its own hint, else that of its catalogue entry.
[[nodiscard]] std::string next_step(const Error& error);

// An error as a document: code, name, message, hint, changed.
[[nodiscard]] Value::Map document_of(const Error& error);

}  // namespace starling::cli
