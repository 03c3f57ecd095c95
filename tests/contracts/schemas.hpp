// Schemas and values from JSON text.
#pragma once

#include "base/json_schema.hpp"

#include <catch2/catch.hpp>

#include <string>

namespace starling {

inline Value read_json(const std::string& text) {
    INFO(text);
    const auto value = Value::from_json(text);
    REQUIRE(value);
    return *value;
}

inline Schema schema(const std::string& text) {
    const auto parsed = Schema::parse(read_json(text));
    INFO(text << (parsed ? "" : ": " + parsed.error().message));
    REQUIRE(parsed);
    return *parsed;
}

// "": the value is fine; else the place in the value and the rule.
inline std::string fault(const std::string& schema_text, const std::string& value_text) {
    const auto found = schema(schema_text).fault_in(read_json(value_text));
    return found ? found->place + " " + found->rule : "";
}

inline std::string words(const std::string& schema_text, const std::string& value_text) {
    const auto found = schema(schema_text).fault_in(read_json(value_text));
    return found ? found->what : "";
}

inline std::string refusal(const std::string& text) {
    const auto parsed = Schema::parse(read_json(text));
    if (parsed) return "";
    CHECK(parsed.error().name == "contract_malformed");
    return parsed.error().message;
}

}  // namespace starling
