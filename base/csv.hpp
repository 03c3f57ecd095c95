// Fields of CSV files (RFC 4180), which spreadsheets may open.
//
// Pure functions: thread safe.
#pragma once

#include <algorithm>
#include <array>
#include <string>
#include <string_view>

namespace starling {

// Spreadsheets skip leading blanks, and some accept the full-width signs.
[[nodiscard]] inline bool looks_like_formula(std::string_view text) {
    constexpr auto signs = std::to_array<std::string_view>(
        {"=", "+", "-", "@", "\uff1d", "\uff0b", "\uff0d", "\uff20"});
    if (text.starts_with('\t') || text.starts_with('\r')) return true;
    const bool is_number = text.size() > 1 && text.front() == '-' &&
                           text.find_first_not_of("0123456789.", 1) == std::string_view::npos;
    text.remove_prefix(std::min(text.find_first_not_of(" \t\r\n"), text.size()));
    return !is_number && std::ranges::any_of(
                             signs, [&](std::string_view sign) { return text.starts_with(sign); });
}

// Adds quotes if the field needs them.
[[nodiscard]] inline std::string csv_quoted(const std::string& text) {
    if (!text.empty() && text.find_first_of("\",;\t\r\n") == std::string::npos) return text;
    std::string quoted = "\"";
    for (const char letter : text) quoted.append(letter == '"' ? 2 : 1, letter);
    return quoted + '"';
}

// A user's string, which a spreadsheet must not run as a formula.
[[nodiscard]] inline std::string csv_text(const std::string& text) {
    return csv_quoted(looks_like_formula(text) ? '\'' + text : text);
}

}  // namespace starling
