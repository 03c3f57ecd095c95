// Structs, containers and enums as values.
#include <starling/typed.hpp>

#include <catch2/catch.hpp>

#include <chrono>
#include <deque>
#include <map>
#include <set>
#include <sstream>
#include <unordered_map>

template <>
struct starling::ValueCodec<std::chrono::days> {
    static Value encode(std::chrono::days time) { return time.count(); }

    static Result<std::chrono::days> decode(const Value& value, std::string_view name) {
        return value.to<int>(name).map([](int count) { return std::chrono::days(count); });
    }
};

namespace starling::typed_test {
namespace {

enum class Mode { idle, driving };
STARLING_ENUM(Mode, idle, driving)

enum class Gear : std::uint8_t { low = 1, high = 2 };

struct Pose {
    double x = 0;
    float y = 0;
    bool operator==(const Pose&) const = default;
};

STARLING_STRUCT(Pose, x, y)

struct Robot {
    Mode mode{};
    std::vector<Pose> route{};
    std::optional<std::string> dock{};
    std::map<int, Gear> gears{};
    std::vector<Robot> trailers{};
    bool operator==(const Robot&) const = default;
};

struct Service {
    std::chrono::days every{};
};

STARLING_STRUCT(Service, every)
STARLING_STRUCT(Robot, mode, route, dock, gears, trailers)

template <class T>
std::string refusal(std::string_view json) {
    const Result<T> decoded = Value::from_json(json).value().to<T>();
    REQUIRE_FALSE(decoded.has_value());
    CHECK(decoded.error().name == "value_mismatch");
    return decoded.error().message;
}

template <class T>
void check_form(const T& typed, const std::string& json) {
    CHECK(to_value(typed).json() == json);
    CHECK((Value::from_json(json).value().to<T>().value() == typed));
}

TEST_CASE("structs, containers and enums travel as plain JSON", "[api][typed]") {
    const Robot robot{Mode::driving, {{1.5, 2}}, {}, {{-7, Gear::high}}};
    check_form(robot, R"({"dock":null,"gears":{"-7":2},"mode":"driving",)"
                      R"("route":[{"x":1.5,"y":2.0}],"trailers":[]})");
    const Robot train{.dock = "a", .trailers = {robot}};
    CHECK((Value(train).to<Robot>().value() == train));
    check_form(std::vector<bool>{true, false}, "[true,false]");
    check_form(std::deque<std::optional<int>>{1, {}}, "[1,null]");
    check_form(std::set<std::string>{"b", "a"}, R"(["a","b"])");
    check_form(std::array<int, 2>{1, 2}, "[1,2]");
    check_form(std::tuple<int, std::string>{1, "a"}, R"([1,"a"])");
    check_form(std::unordered_map<Mode, Value>{{Mode::idle, 1}}, R"({"idle":1})");
    check_form(Value::Bytes{0, 255}, R"({"$base64":"AP8="})");
    check_form(std::chrono::days(3), "3");
}

TEST_CASE("a number converts within the range of its type", "[api][typed]") {
    CHECK(Value(3).to<double>().value() == 3.0);
    CHECK(Value(3).as<double>() == nullptr);
    CHECK(Value(3.0).to<int>().value() == 3);
    CHECK(refusal<int>("2.5") == "value: expected an integer, got 2.5");
    CHECK(refusal<int>("true") == "value: expected an integer, got true");
    CHECK(refusal<std::uint8_t>("256") == "value: expected an integer from 0 to 255, got 256");
    CHECK_THAT(refusal<std::uint64_t>("-1"), Catch::Contains("from 0 to"));
    CHECK_THAT(refusal<std::uint64_t>("1e19"), Catch::Contains("to 9223372036854775807"));
    CHECK(Value(3.4028235e38).to<float>().value() == std::numeric_limits<float>::max());
    CHECK_THAT(refusal<float>("1e39"), Catch::Contains("a number from"));
}

TEST_CASE("a mismatch names its field", "[api][typed]") {
    CHECK(refusal<Robot>(R"({"mode":"idle","route":[{"x":1,"y":1},{"x":"far"}]})") ==
          R"(value.route[1].x: expected a number, got "far")");
    CHECK(refusal<Robot>(R"({"mode":"fly"})") ==
          R"(value.mode: expected one of idle, driving, got "fly")");
    CHECK(refusal<Pose>(R"({"x":1})") == "value.y: the field is missing");
    CHECK(refusal<Service>(R"({"every":{}})") == "value.every: expected an integer, got an object");
    CHECK(refusal<std::map<int, int>>(R"({"07":1})") ==
          R"(value.07: expected an integer, got "07")");
    CHECK(refusal<std::pair<int, int>>("[1]") ==
          "value: expected an array of length 2, got an array of length 1");
}

TEST_CASE("unknown fields are ignored, and optional ones may be missing", "[api][typed]") {
    const auto sent = R"({"mode":"idle","route":[],"gears":{},"trailers":[],"colour":"red"})";
    CHECK((Value::from_json(sent).value().to<Robot>().value() == Robot()));
}

TEST_CASE("an empty optional still converts to an empty optional value", "[api][typed]") {
    const std::optional<Value> absent = std::optional<std::string>();
    CHECK_FALSE(absent.has_value());
    STATIC_REQUIRE(std::is_convertible_v<std::vector<double>, Value>);
    STATIC_REQUIRE(!std::is_convertible_v<std::vector<void*>, Value>);
}

TEST_CASE("a duration has the form of Python's timedelta, and is never rounded", "[typed]") {
    using namespace std::chrono_literals;
    using std::chrono::duration, std::chrono::nanoseconds, std::chrono::seconds;
    using Frames = duration<int, std::ratio<1, 60>>;
    CHECK(Value(1500ms) == "PT1.5S");
    CHECK(Value(0s) == "PT0S");
    CHECK(Value(-24h - 90s - 1ns) == "-P1DT90.000000001S");
    CHECK(Value(std::vector{0.25s}).json() == R"(["PT0.25S"])");
    CHECK(Value("+P1Y1W1DT1H1M1.000S").to<seconds>() == 373 * 24h + 1h + 1min + 1s);
    CHECK(Value("-PT90S").to<duration<double, std::ratio<60>>>()->count() == -1.5);
    CHECK(Value(seconds::max()).to<seconds>() == seconds::max());
    CHECK(Value(nanoseconds::min()).to<nanoseconds>() == nanoseconds::min());
    CHECK(Value(Frames(-61)).to<Frames>() == Frames(-61));
    CHECK(refusal<seconds>(R"("PT1.5S")") ==
          R"(value: expected a multiple of "PT1S", got "PT1.5S")");
    CHECK_THAT(refusal<nanoseconds>(R"("P293Y")"), Catch::Contains("within the range"));
    for (const char* json : {"90", R"("P")", R"("P1DT")", R"("P1M")", R"("PT1.S")", R"("PT1S1M")",
                             R"("PT-1S")", R"("PT0.0000000001S")", R"("P99999999999999999999D")"}) {
        CHECK_THAT(refusal<nanoseconds>(json), Catch::Contains("expected a duration such as"));
    }
    CHECK_THROWS_AS(Value(duration<double>::max()), std::out_of_range);
}

TEST_CASE("a value prints to a stream as JSON", "[typed]") {
    std::ostringstream out;
    out << Value(Pose{1.5, 2}) << ' ' << Value("a") << ' ' << Value();
    CHECK(out.str() == R"({"x":1.5,"y":2.0} "a" null)");
}

}  // namespace
}  // namespace starling::typed_test
