#include "server/common/moments.hpp"

#include <catch2/catch.hpp>

namespace starling::cli::moments_test {
namespace {

constexpr std::uint64_t now_ms = 1'736'935'230'000;  // 2025-01-15T10:00:30Z
constexpr std::uint64_t day_ms = 86'400'000;

TEST_CASE("a duration is a time before now, or after now for a coming moment", "[cli][moments]") {
    CHECK(parse_moment("5m", now_ms) == now_ms - 300'000);
    CHECK(parse_coming_moment("5m", now_ms) == now_ms + 300'000);
    CHECK_FALSE(parse_coming_moment("soon", now_ms));
}

TEST_CASE("a time of day is the last such time, or the next one", "[cli][moments]") {
    for (const char* text : {"00:00", "09:30", "10:00", "23:59:59"}) {
        INFO(text);
        const std::uint64_t last = parse_moment(text, now_ms).value_or(0);
        CHECK(now_ms - last < day_ms);
        CHECK(parse_coming_moment(text, now_ms) == last + day_ms);
    }
}

TEST_CASE("a time with a date keeps its milliseconds", "[cli][moments]") {
    CHECK(parse_moment("2025-01-15T10:00:30.25Z", 0) == now_ms + 250);
    CHECK(parse_coming_moment("2025-01-15T11:00:30.123456+01:00", 2 * now_ms) == now_ms + 123);
}

}  // namespace
}  // namespace starling::cli::moments_test
