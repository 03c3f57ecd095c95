// JSON of requests: what is read prints as a text that reads as the same value.
#include "base/assert.hpp"
#include "base/value_codec.hpp"
#include "runtime/json/json_forms.hpp"
#include "server/common/json.hpp"

#include <cstdint>
#include <string_view>

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* bytes, std::size_t size) {
    // NOLINTNEXTLINE(cppcoreguidelines-pro-type-reinterpret-cast)
    const std::string_view input(reinterpret_cast<const char*>(bytes), size);
    const auto value = starling::cli::json_value(input);
    const auto tree = starling::io::tree_from_json(input);
    STARLING_ASSERT(tree.has_value() == value.has_value());
    if (!value) return 0;
    STARLING_ASSERT(starling::value_bytes(*tree) == starling::value_bytes(*value));
    const std::string text = starling::cli::json_text(*value);
    const auto again = starling::cli::json_value(text);
    STARLING_ASSERT(again.has_value());
    STARLING_ASSERT(starling::value_bytes(*again) == starling::value_bytes(*value));
    return 0;
}
