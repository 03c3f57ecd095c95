// JSON of requests: what is read prints as a text that reads as the same value.
#include "base/assert.hpp"
#include "base/value_codec.hpp"
#include "server/common/json.hpp"

#include <cstdint>
#include <string_view>

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* bytes, std::size_t size) {
    // NOLINTNEXTLINE(cppcoreguidelines-pro-type-reinterpret-cast)
    const std::string_view input(reinterpret_cast<const char*>(bytes), size);
    const auto value = starling::cli::json_value(input);
    const auto members = starling::cli::json_members(input);
    STARLING_ASSERT(members.has_value() == value.has_value());
    if (!value) return 0;
    STARLING_ASSERT(starling::value_bytes(*members) == starling::value_bytes(*value));
    const std::string text = starling::cli::json_text(*value);
    STARLING_ASSERT(starling::cli::json_text(*members) == text);
    const auto again = starling::cli::json_value(text);
    STARLING_ASSERT(again.has_value());
    STARLING_ASSERT(starling::value_bytes(*again) == starling::value_bytes(*value));
    return 0;
}
