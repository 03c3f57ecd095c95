#include "server/sql/stored_json.hpp"

#include <catch2/catch.hpp>

#include <string>

namespace starling::cli::stored_json_test {

TEST_CASE("a huge list that ends inside a number is shown as bytes", "[server][sql]") {
    std::string json;
    write_stored_json(Bytes{0x91, 0xdd, 0xff, 0xff, 0xff, 0xff, 0xcb, 0x00}, json);
    CHECK_THAT(json, Catch::Contains("$base64"));
}

}  // namespace starling::cli::stored_json_test
