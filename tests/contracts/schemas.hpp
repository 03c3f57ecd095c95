// Schemas and values from JSON text.
#pragma once

#include "base/json_schema.hpp"
#include "server/common/json.hpp"

#include <catch2/catch.hpp>

#include <string>

namespace starling {

inline Value read_json(const std::string& text) {
    INFO(text);
    const auto value = cli::json_value(text);
    REQUIRE(value);
    return *value;
}

inline Schema schema(const std::string& text) {
    const auto parsed = Schema::parse(read_json(text));
    INFO(text << (parsed ? "" : ": " + parsed.error().message));
    REQUIRE(parsed);
    return *parsed;
}

}  // namespace starling
