// The values of the keyword `format` that a contract can assert.
//
// Pure functions, thread safe. Each check takes time linear in the text.
#pragma once

#include <string_view>

namespace starling::schemas {

struct Format {
    std::string_view name;
    std::string_view example;
    bool (*accepts)(std::string_view text) = nullptr;
};

// Null if there is no check for this format.
[[nodiscard]] const Format* find_format(std::string_view name);

// Whether the format only describes how a value is used, as `password` does.
[[nodiscard]] bool is_descriptive_format(std::string_view name);

}  // namespace starling::schemas
