#include "base/condition.hpp"

#include "base/merge_patch.hpp"

#include <catch2/catch.hpp>

#include <string>

namespace starling {
namespace {

using Map = Value::Map;
using List = Value::List;

Value plan() {
    return Map{{"left", 5},
               {"price", "keep"},
               {"ticket", 0},
               {"open", false},
               {"none", Value()},
               {"share", 0.5},
               {"order", Map{{"qty", 500}, {"by hand", true}}}};
}

bool holds(const std::string& text) {
    INFO(text);
    const auto condition = Condition::parse(text);
    REQUIRE(condition);
    return condition->holds(plan());
}

TEST_CASE("unmet_term names the first term that is false or has no field", "[condition]") {
    const auto condition = Condition::parse(R"(.a in [1, "x"]  and .b != 2 and .bid.cost < 5)");
    REQUIRE(condition);
    CHECK(condition->unmet_term(Value::Map{{"a", 2}}) == R"(.a in [1, "x"])");
    CHECK(condition->unmet_term(Value::Map{{"a", 1.0}}) == ".b != 2");
    const Value labels = Value::Map{{"a", "x"}, {"b", 3}};
    CHECK(condition->unmet_term(labels) == ".bid.cost < 5");
    CHECK_FALSE(condition->unmet_term(labels, "bid"));
    for (const char* text : {".a in []", ".a in [1", ".a in 1", ".a in [1,]"}) {
        CHECK_FALSE(Condition::parse(text));
    }
}

TEST_CASE("a path alone asks whether there is something that is not false", "[condition]") {
    for (const char* text :
         {".left", ".ticket", ".order", ".order.qty", ".", ".order.\"by hand\""}) {
        CHECK(holds(text));
    }
    for (const char* text : {".open", ".none", ".missing", ".left.deeper", ".order.missing"}) {
        CHECK_FALSE(holds(text));
    }
}

TEST_CASE("values compare with their kind only", "[condition]") {
    for (const char* text :
         {".left == 5", ".left == 5.0", ".left != 6", ".left<6", ".left <= 5", ".left > -1",
          ".left >= 4.5", ".share < 1", ".price == \"keep\"", ".price < \"raise\"",
          ".missing == null", ".open == false", ".left != \"5\"",
          ".left < 10 and .price == \"keep\" and .order.qty >= 500", ".price == \"k\\u0065ep\""}) {
        CHECK(holds(text));
    }
    for (const char* text : {".left == \"5\"", ".left < \"9\"", ".price > 3", ".missing < 1",
                             ".missing >= 0", ".left < 10 and .open", ".price == \"Keep\""}) {
        CHECK_FALSE(holds(text));
    }
}

TEST_CASE("what is no condition is refused and the place is named", "[condition]") {
    for (const char* text :
         {"", "left", ".a.", "..a", ".a ==", ".a = 5", ".a == x", ".a == \"x", ".a == 1 or .b",
          ".a and", ".a == 1 .b", ".a == 5x", ".a == [1]", ".a == \"\\ud800\"", ".a == \"\\q\""}) {
        INFO(text);
        const auto condition = Condition::parse(text);
        REQUIRE_FALSE(condition);
        CHECK(condition.error().name == "condition_malformed");
    }
}

TEST_CASE("a field name without its closing quote is refused", "[condition]") {
    for (const char* text : {R"(."a)", R"(.a."b == 1)", R"(.a and ."b\")", R"(."a\ == 1)"}) {
        INFO(text);
        CHECK_FALSE(Condition::parse(text));
    }
}

TEST_CASE("a merge patch does what RFC 7396 says", "[merge_patch]") {
    const Value null;

    struct Case {
        Value target;
        Value patch;
        Value result;
    };

    for (const Case& each :
         std::vector<Case>{{Map{{"a", "b"}}, Map{{"a", "c"}}, Map{{"a", "c"}}},
                           {Map{{"a", "b"}}, Map{{"b", "c"}}, Map{{"a", "b"}, {"b", "c"}}},
                           {Map{{"a", "b"}, {"b", "c"}}, Map{{"a", null}}, Map{{"b", "c"}}},
                           {Map{{"a", List{"b"}}}, Map{{"a", "c"}}, Map{{"a", "c"}}},
                           {Map{{"a", Map{{"b", "c"}}}}, Map{{"a", Map{{"b", "d"}, {"c", null}}}},
                            Map{{"a", Map{{"b", "d"}}}}},
                           {List{"a", "b"}, List{"c", "d"}, List{"c", "d"}},
                           {Map{{"a", "foo"}}, null, null},
                           {Map{{"e", null}}, Map{{"a", 1}}, Map{{"e", null}, {"a", 1}}},
                           {List{1, 2}, Map{{"a", "b"}, {"c", null}}, Map{{"a", "b"}}},
                           {Map(), Map{{"a", Map{{"bb", Map{{"ccc", null}}}}}},
                            Map{{"a", Map{{"bb", Map()}}}}}}) {
        CHECK(merged(each.target, each.patch) == each.result);
    }
}

}  // namespace
}  // namespace starling
