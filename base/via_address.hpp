// The address of a node that only dials out: "via:" and the HOST:PORT of one of its relays.
//
// Pure functions: thread safe.
#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace starling {

inline constexpr std::string_view via_prefix = "via:";

[[nodiscard]] inline std::string via_address(const std::string& relay) {
    return std::string(via_prefix) + relay;
}

// A host may be named "via", so the rest must have a port of its own.
[[nodiscard]] inline std::optional<std::string_view> relay_in(std::string_view address) {
    if (!address.starts_with(via_prefix)) return std::nullopt;
    address.remove_prefix(via_prefix.size());
    if (address.find(':') == std::string_view::npos) return std::nullopt;
    return address;
}

}  // namespace starling
