// The rows of check_call(), which call_rights.cpp and the rights of each feature add.
//
// A call that needs only a scope goes into add_scoped(). A call whose fields matter has an overload
// of token_rule(), and goes into add_ruled(). Any other call needs the scope admin.
//
// Pure functions, thread safe.
#pragma once

#include "node/services/tokens/call_check.hpp"
#include "node/services/tokens/response_rights.hpp"

#include <cstddef>
#include <cstdint>
#include <string_view>
#include <vector>

namespace starling::node {

using Presented = Handle::Kind;

inline bool is_hex_name(std::string_view name, std::size_t digits) {
    return name.size() == digits && from_hex(name).has_value();
}

struct RightsRow {
    std::uint16_t number = 0;
    Scopes scopes = 0;  // all that a call without `apply` needs
    Result<CheckedCall> (*apply)(CallCheck& check, Decoder& decoder, ByteView request) = nullptr;
};

inline Result<CheckedCall> undecodable_call() {
    return failure(ErrorCode::invalid, "call_malformed", "the node cannot decode the request",
                   "use a client of the same version as the node");
}

template <class Ask>
Result<CheckedCall> apply_token_rule(CallCheck& check, Decoder& decoder, ByteView request) {
    auto ask = request_from<Ask>(decoder, request);
    if (!ask) return undecodable_call();
    token_rule(check, *ask);
    auto checked = check.result(request_bytes(*ask));
    if (checked && !check.is_admin()) checked->filter = response_filter_of(*ask);
    return checked;
}

template <class... Asks>
void add_ruled(std::vector<RightsRow>& rows) {
    (rows.push_back({Asks::call.number, 0, apply_token_rule<Asks>}), ...);
}

template <class... Asks>
void add_scoped(std::vector<RightsRow>& rows, Scopes scopes) {
    (rows.push_back({Asks::call.number, scopes}), ...);
}

}  // namespace starling::node
