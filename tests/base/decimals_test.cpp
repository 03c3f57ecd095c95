#include "base/decimals.hpp"

#include <catch2/catch.hpp>

#include <string>

namespace starling {

TEST_CASE("a decimal is scaled exactly, and only zero becomes zero", "[base][decimals]") {
    const auto scaled = [](const std::string& text) { return scaled_decimal(text, 1000, 50'000); };
    CHECK(scaled("1.001") == 1001);
    CHECK(scaled("+.5") == 500);
    CHECK(scaled("50.") == 50'000);
    CHECK(scaled("1.250000000000000000e+01") == 12'500);
    CHECK(scaled("1" + std::string(40, '0') + "E-40") == 1000);
    CHECK(scaled("0." + std::string(40, '0') + "2e41") == 2000);
    CHECK(scaled("0.00249") == 2);
    CHECK(scaled("0.0025") == 3);
    CHECK(scaled("1e-300") == 1);
    CHECK(scaled("0.0e300") == 0);
    for (const char* bad : {"", ".", "-1", "1.2.3", "1,5", "e1", "1e", "1e1.5", "inf", "50.001",
                            "1e300", "1e99999"}) {
        CAPTURE(bad);
        CHECK_FALSE(scaled(bad));
    }
}

}  // namespace starling
