#include "cli/exec/results.hpp"

#include "server/common/json.hpp"
#include "tests/server/test_place.hpp"

#include <chrono>
#include <filesystem>

namespace starling::cli::results_test {
namespace {

namespace fs = std::filesystem;

Value task(const std::string& id, const Value& payload) {
    return Value::Map{{"id", id}, {"skill", "s"}, {"payload", payload}};
}

TEST_CASE("a result is kept for the same work only", "[cli][results]") {
    const TestPlace place;
    const Results results(place / "kept");
    REQUIRE(results.keep(task("0a", 1), Value("done")));
    CHECK(results.find(task("0a", 1)) == Value("done"));
    CHECK_FALSE(results.find(task("0a", 2)));
    CHECK_FALSE(results.find(task("0b", 1)));
    results.forget("0a");
    CHECK_FALSE(results.find(task("0a", 1)));
}

TEST_CASE("nobody else may read a kept result", "[cli][results]") {
    const TestPlace place;
    REQUIRE(Results(place / "kept").keep(task("0a", 1), Value("secret")));
    constexpr auto owner = fs::perms::owner_read | fs::perms::owner_write;
    CHECK(fs::status(place / "kept/0a.json").permissions() == owner);
    CHECK(fs::status(place / "kept").permissions() == fs::perms::owner_all);
}

TEST_CASE("a kept result is forgotten after a day", "[cli][results]") {
    const TestPlace place;
    const Results results(place / "kept");
    REQUIRE(results.keep(task("0a", 1), Value(1)));
    REQUIRE(results.keep(task("0b", 1), Value(1)));
    const auto long_ago = fs::file_time_type::clock::now() - std::chrono::hours(25);
    fs::last_write_time(place / "kept/0a.json", long_ago);
    CHECK(results.tasks_of({"s", "t"}) == std::vector<std::string>{"0b"});
    CHECK(results.tasks_of({"t"}).empty());
    CHECK_FALSE(fs::exists(place / "kept/0a.json"));
}

TEST_CASE("an id that is a path names no file", "[cli][results]") {
    const TestPlace place;
    CHECK_FALSE(Results(place / "kept").keep(task("../x", 1), Value(1)));
    CHECK_FALSE(fs::exists(place / "x.json"));
}

}  // namespace
}  // namespace starling::cli::results_test
