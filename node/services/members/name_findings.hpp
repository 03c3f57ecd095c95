// `starling doctor` reports these findings about host names that do not resolve.
//
// Pure functions, thread safe.
#pragma once

#include <starling/diagnosis.hpp>

#include <optional>
#include <set>
#include <span>
#include <string>

namespace starling::node {

inline constexpr const char* advice_for_names =
    "repair DNS or /etc/hosts on this machine; a container's name resolves only while it runs";

// The first of a member's addresses, or of its relays, that is in `unresolved`.
[[nodiscard]] std::optional<std::string> unresolved_among(std::span<const std::string> addresses,
                                                          const std::set<std::string>& unresolved);

// REQUIRES: there is a name.
[[nodiscard]] Finding unresolved_names_finding(const std::string& node,
                                               const std::set<std::string>& names);

}  // namespace starling::node
