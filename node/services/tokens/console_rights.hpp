// The scope console allows reading, and the few calls behind the console's actions.
//
// Pure functions, thread safe.
#pragma once

#include "node/calls/tokens.hpp"

#include <cstdint>
#include <optional>

namespace starling::node {

// For a console token and a call of an action: the same token with the one further scope that this
// call needs. The call's usual rule then applies. Nothing for all other tokens and calls.
[[nodiscard]] std::optional<TokenInfo> token_for_console_action(const TokenInfo& token,
                                                                std::uint16_t call);

}  // namespace starling::node
