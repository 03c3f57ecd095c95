#include "base/value_codec.hpp"

#include "base/limits.hpp"

#include <catch2/catch.hpp>

#include <bit>

namespace starling::value_codec_test {
namespace {

TEST_CASE("a value that is written in place has the shortest header", "[base][value]") {
    for (const std::size_t size : {0U, 252U, 253U, 65'531U, 65'532U}) {
        const Value value = std::string(size, 'x');
        Bytes in_place{7};
        Bytes copied{7};
        Writer out(in_place);
        write_value(out, value);
        Writer(copied).bytes(value_bytes(value));
        CHECK(in_place == copied);
    }
}

TEST_CASE("copies of a value share a long string, which outlives the first", "[base][value]") {
    Value value = Value::Map{{"text", std::string(5000, 'x')}};
    const std::string* text = value["text"].as<std::string>();
    value = value["text"];
    CHECK(value.as<std::string>() == text);
    CHECK(value == Value(std::string(5000, 'x').c_str()));
    value = 7;
    CHECK(value == Value(7));
}

TEST_CASE("every kind of value survives its bytes", "[base][value]") {
    const Value value(Value::List{Value(), Value(true), Value(std::int64_t{-7}), Value(2.5),
                                  Value("ann"), Value(Value::Bytes{0, 255}),
                                  Value(Value::Map{{"a", Value(1)}, {"b", Value(Value::List{})}})});
    CHECK(value_from(value_bytes(value)) == value);
}

TEST_CASE("a whole double stays a double, with its sign", "[base][value]") {
    for (const double number : {0.0, -0.0, 1.0, -3.0, 1e19, 0x1p63, 0x1p64, -0x1p63, 1e300}) {
        const auto back = value_from(value_bytes(number));
        REQUIRE(back);
        REQUIRE(back->as<double>() != nullptr);
        CHECK(std::bit_cast<std::uint64_t>(*back->as<double>()) ==
              std::bit_cast<std::uint64_t>(number));
    }
}

TEST_CASE("whole doubles as f58e42e stored them are read", "[base][value]") {
    CHECK(value_from(Bytes{0x91, 0x02}) == Value(2));
    CHECK(value_from(Bytes{0x91, 0xcf, 0x8a, 0xc7, 0x23, 0x04, 0x89, 0xe8, 0, 0}) == Value(1e19));
}

TEST_CASE("a list may fill a whole value", "[base][value][limits]") {
    const Value list = Value::List(limits::result_value_bytes - 8, Value(1));
    CHECK(value_from(value_bytes(list)) == list);
}

TEST_CASE("equal maps have equal bytes however they were made", "[base][value]") {
    Value::Map forward;
    forward.emplace("a", 1);
    forward.emplace("b", 2);
    Value::Map backward;
    backward.emplace("b", 2);
    backward.emplace("a", 1);
    CHECK(value_bytes(forward) == value_bytes(backward));
}

TEST_CASE("a value nested past the depth limit is refused", "[base][value][limits]") {
    const auto nested = [](std::size_t depth) {
        Value value;
        for (std::size_t i = 0; i < depth; ++i) value = Value(Value::List{value});
        return value_bytes(value);
    };
    CHECK(value_from(nested(limits::codec_depth - 1)).has_value());
    CHECK_FALSE(value_from(nested(limits::codec_depth)).has_value());
}

}  // namespace
}  // namespace starling::value_codec_test
