// The keys and event types that Starling reserves for itself, and the names that are part of them.
//
// Listings of keys hide the records of groups, contracts and services unless the caller's own
// prefix is reserved.  Event patterns match reserved types only if they start with the reserved
// prefix.
//
// Constants and pure functions, thread safe.
#pragma once

#include <cstddef>
#include <string_view>

namespace starling::node {

// Keys with this prefix are always strict, and the policy has no rules for such keys or types.
inline constexpr std::string_view reserved_prefix = "starling/";

inline constexpr std::string_view group_prefix = "starling/group/";
inline constexpr std::string_view contract_prefix = "starling/contract/";
inline constexpr std::string_view feature_value_prefix = "starling/feature-value/";

inline constexpr std::string_view mail_types = "starling/mail/";
inline constexpr std::string_view receipt_types = "starling/receipt/";
inline constexpr std::string_view gap_types = "starling/gap/";
inline constexpr std::string_view stuck_types = "starling/stuck/";
inline constexpr std::string_view diverged_types = "starling/diverged/";

// The agent under which nodes publish the events of the last three kinds.
inline constexpr std::string_view mesh_agent = "starling";

// The prefix of the service's records that the key lies under, or an empty view. Clients cannot
// write such keys. A service NAME owns starling/NAME/ and every starling/NAME-SUFFIX/.
[[nodiscard]] std::string_view service_range(std::string_view key);

// The hidden prefix that `key` lies under; empty if a listing of `prefix` shows the key. Records of
// groups, contracts and services appear only in listings under starling/.
[[nodiscard]] std::string_view hidden_range(std::string_view key, std::string_view prefix);

// Whether the name can be part of a group's keys: 1 to 200 bytes, without slashes.
[[nodiscard]] bool is_group_name(std::string_view name);

// The id of a question that a task's wait asks ends with this many hexadecimal digits.
inline constexpr std::size_t wait_suffix_digits = 16;

// A client that took such an id first could answer in the place of the person.
[[nodiscard]] bool is_question_of_wait(std::string_view id);

// The id of the task within such an id; empty for any other.
[[nodiscard]] std::string_view task_of_question(std::string_view id);

}  // namespace starling::node
