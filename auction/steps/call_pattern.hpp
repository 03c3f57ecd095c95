// Patterns for the names of a task's calls (Differences in starling/task_choice.hpp).
//
// Values and pure functions: thread safe to read.
#pragma once

#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace starling::auction {

class CallPattern {
public:
    explicit CallPattern(std::string_view text);

    [[nodiscard]] std::size_t stars() const { return parts_.size() - 1; }

    // The text for each star, which is as short as possible. Nothing: the name does not match.
    [[nodiscard]] std::optional<std::vector<std::string>> match(std::string_view name) const;
    // Whether it matches the name or its label.
    [[nodiscard]] bool covers(std::string_view name) const;
    // REQUIRES: a text for each star.
    [[nodiscard]] std::string filled(std::span<const std::string> texts) const;

private:
    std::vector<std::string> parts_{1};  // between the stars
};

// The skill or operation in the automatic name LABEL-HASH-NUMBER. Empty for any other name.
[[nodiscard]] std::string_view label_of_call(std::string_view name);

// The pattern that matches only this name.
[[nodiscard]] std::string pattern_for_call(std::string_view name);

}  // namespace starling::auction
