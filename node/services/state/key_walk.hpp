// Visits the names of the keys that a listing shows, without copying values and within a budget.
//
// A shared key costs one unit. A strict key costs more, because its record must be decoded.
//
// Not thread safe. A walk must end before the values or the policy change.
#pragma once

#include "crdt/values.hpp"
#include "node/policy/policy.hpp"

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

namespace starling::node {

struct KeyWalk {
    const crdt::Values& values;
    const Policy& policy;
    std::string_view listed{};  // the prefix of the listing, which decides what is hidden
    std::size_t budget = 0;
    std::uint64_t now_ms = 0;  // keys that have expired by then are not visited

    // Visits the keys with this prefix from `from` on, until `visit` returns false. Returns false
    // if the budget ran out first.
    bool each(std::string_view prefix, std::string from,
              const std::function<bool(std::string_view key)>& visit);
};

}  // namespace starling::node
