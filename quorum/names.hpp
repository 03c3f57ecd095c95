// Register names: what a program calls it, behind one letter for what it holds, so that a lease, a
// decision and a plain register of the same name do not meet.
//
// Thread safe: pure functions.
#pragma once

#include "base/hash.hpp"
#include "base/limits.hpp"

#include <algorithm>
#include <array>
#include <cstdint>
#include <string>
#include <string_view>

namespace starling::quorum {

[[nodiscard]] inline bool is_name(std::string_view name) {
    return !name.empty() && name.size() <= limits::key_bytes;
}

[[nodiscard]] inline std::string plain_name(std::string_view name) {
    return "r/" + std::string(name);
}

// What programs call it; empty when it holds a lease or a decision.
[[nodiscard]] inline std::string_view called_name(std::string_view register_name) {
    return register_name.starts_with("r/") ? register_name.substr(2) : std::string_view{};
}

[[nodiscard]] inline std::string lease_name(std::string_view name) {
    return "l/" + std::string(name);
}

// Of the name of a register that holds a lease, as lease_name() made it; else nothing.
[[nodiscard]] inline std::string_view leased_name(std::string_view register_name) {
    return register_name.starts_with("l/") ? register_name.substr(2) : std::string_view{};
}

[[nodiscard]] inline std::string decision_name(std::string_view name) {
    return "d/" + std::string(name);
}

// As programs call it, whatever it holds.
[[nodiscard]] inline std::string without_letter(std::string_view register_name) {
    return std::string(register_name.substr(std::min<std::size_t>(2, register_name.size())));
}

// Leases that belong to something else which has a list of its own: an act, a claim, a task's lock.
// Only who asks for names that begin so is told them.
[[nodiscard]] inline bool is_beside(std::string_view register_name, std::string_view asked_prefix) {
    constexpr std::array<std::string_view, 3> beginnings{"l/act/", "l/claim/",
                                                         "l/starling/task-lock/"};
    return std::ranges::any_of(beginnings, [&](std::string_view beginning) {
        return register_name.starts_with(beginning) && !asked_prefix.starts_with(beginning);
    });
}

// The name as a number: for traces.
[[nodiscard]] inline std::uint64_t trace_name(std::string_view name) {
    return Hasher("starling/v1/register").add(name).finish64();
}

}  // namespace starling::quorum
