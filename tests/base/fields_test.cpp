// Structs that gain later fields keep their bytes, and read those of their earlier versions.
#include "base/fields.hpp"

#include "base/bounded_fields.hpp"

#include <catch2/catch.hpp>

namespace starling::fields_test {

struct Released {
    std::string name;

    STARLING_FIELDS(name)
};

struct Grown {
    std::string name;
    std::uint32_t attempts = 3;
    std::optional<bool> flag{};
    std::vector<Released> items{};
    Value value{};

    STARLING_FIELDS_LATER((name), attempts, flag, items, value)
};

struct GrownPublic {
    std::string name;
    std::uint32_t attempts = 3;
    std::optional<bool> flag{};
    std::vector<Released> items{};
    Value value{};
};

STARLING_DESCRIBE_LATER(GrownPublic, (name), attempts, flag, items, value)

struct OnceEmpty {
    bool flag = false;

    STARLING_FIELDS_LATER((), flag)
};

template <class Inner>
struct Outer {
    Inner inner;
    std::uint32_t after = 7;

    STARLING_FIELDS(inner, after)
};

TEMPLATE_TEST_CASE("later fields are written only up to the last one that is set", "[fields]",
                   Grown, GrownPublic) {
    using New = Outer<TestType>;
    const auto [sent, digits] = GENERATE(table<TestType, std::string>({
        {TestType{"a"}, "91a161"},
        {TestType{"a", 0}, "92a16100"},
        {TestType{"a", 3, false}, "93a16103c2"},
        {TestType{"a", 3, {}, {Released{"b"}}}, "94a16103c09191a162"},
        {TestType{"a", 3, {}, {}, Value(1)}, "95a16103c090c4029101"},
    }));
    const Bytes bytes = encoded(New{sent});
    CHECK(to_hex(bytes) == "92" + digits + "07");

    Decoder decoder;
    const New got = decoded<New>(decoder, bytes).value();
    CHECK(got.inner.attempts == sent.attempts);
    CHECK(encoded(got) == bytes);
    CHECK(encoded(decoded<Outer<Released>>(decoder, bytes).value()) == encoded(New{{"a"}}));
}

TEMPLATE_TEST_CASE("a missing first field or a later field of another type does not decode",
                   "[fields]", Grown, GrownPublic) {
    Decoder decoder;
    for (const char* digits : {"929007", "9292a161a16107"}) {
        CHECK_FALSE(decoded<Outer<TestType>>(decoder, from_hex(digits).value()));
    }
}

TEST_CASE("a message without fields can gain a later field", "[fields]") {
    Decoder decoder;
    CHECK(to_hex(encoded(OnceEmpty{})) == "90");
    CHECK(decoded<OnceEmpty>(decoder, encoded(OnceEmpty{true})).value().flag);
}

enum class Colour : std::uint8_t { red, green, blue };

struct Bounded {
    std::uint32_t number = 0;
    Colour colour{};
    std::string text{};
    std::string name{};
    Bytes content{};
    std::vector<Released> items{};
    Duration left{};

    STARLING_BOUNDED_FIELDS(up_to(number, 9U), up_to(colour, Colour::green), up_to(text, 1U),
                            bytes_up_to(name, 1), up_to(content, 1U), up_to(items, 1U),
                            up_to(left, Duration{5}))
};

TEST_CASE("a bounded field decodes at its bound, and not beyond it", "[fields]") {
    Decoder decoder;
    const Bytes bytes = encoded(Bounded{9, Colour::green, "a", "b", {1}, {{"c"}}, Duration{5}});
    CHECK(to_hex(bytes) == "970901a161c40162c401019191a16305");
    CHECK(encoded(decoded<Bounded>(decoder, bytes).value()) == bytes);
    for (const Bounded& over :
         {Bounded{.number = 10}, Bounded{.colour = Colour::blue}, Bounded{.text = "aa"},
          Bounded{.name = "bb"}, Bounded{.content = Bytes(2)},
          Bounded{.items = std::vector<Released>(2)}, Bounded{.left = Duration{6}}}) {
        CHECK_FALSE(decoded<Bounded>(decoder, encoded(over)));
    }
}

}  // namespace starling::fields_test
