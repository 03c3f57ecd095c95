// Values of request headers as RFC 9110 spells them: quoted strings, lists and media types.
//
// Pure functions, thread safe.
#pragma once

#include "server/http/message.hpp"

#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace starling::cli {

// `name` is in lower case.
[[nodiscard]] std::optional<std::string> header_in(const HttpRequest& request,
                                                   std::string_view name);

[[nodiscard]] std::string lower_case(std::string_view text);

// The contents of a quoted string, without its backslash escapes. Any other text is returned as is.
[[nodiscard]] std::string unquoted(std::string_view text);

// Splits at separators outside quoted strings, trims the elements and drops empty ones.
[[nodiscard]] std::vector<std::string> elements_of(std::string_view text, char separator = ',');

struct MediaType {
    std::string name{};     // "text/plain": lower case, without parameters; empty if there is none
    std::string charset{};  // lower case; empty if there is none

    [[nodiscard]] static MediaType of(std::string_view content_type);

    // Whether the subtype is `format` or has it as a suffix: application/ld+json is "json".
    [[nodiscard]] bool has_format(std::string_view format) const;
};

}  // namespace starling::cli
