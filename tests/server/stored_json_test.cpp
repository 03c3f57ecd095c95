#include "base/json_text.hpp"
#include "base/value_codec.hpp"

#include <catch2/catch.hpp>

#include <string>

namespace starling::cli::stored_json_test {

TEST_CASE("a huge list that ends inside a number is shown as bytes", "[server][sql]") {
    std::string json;
    append_stored_json(json, Bytes{0x91, 0xdd, 0xff, 0xff, 0xff, 0xff, 0xcb, 0x00});
    CHECK_THAT(json, Catch::Contains("$base64"));
}

TEST_CASE("values that grow most as JSON are written whole", "[server][sql]") {
    const Value value = GENERATE(Value(std::string(1000, '\1')), Value(Value::List(1000, false)),
                                 Value(Value::List(1000, -0.00012345678901234567)), Value(false));
    std::string json;
    append_stored_json(json, value_bytes(value));
    CHECK(json == value.json());
    CHECK(Value::from_json(json).value() == value);
}

}  // namespace starling::cli::stored_json_test
