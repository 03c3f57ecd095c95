#include "cli/client/follow.hpp"

#include "server/common/json.hpp"

#include <catch2/catch.hpp>

namespace starling::cli::follow_test {
namespace {

// Items are {phase, name, now}; a change also says what was before.
const Followed followed{[](const Value& event) { return text_at(event, "name"); },
                        [](const Value& event) { return text_at(event, "now"); },
                        [](const Value& event, const std::string& before) {
                            return Value(Value::Map{{"phase", "change"},
                                                    {"name", text_at(event, "name")},
                                                    {"now", text_at(event, "now")},
                                                    {"before", before}});
                        },
                        [](const std::string& name) {
                            return Value(Value::Map{{"phase", "gone"}, {"name", name}});
                        },
                        {}};

Value event(const std::string& phase, const std::string& name = "", const std::string& now = "") {
    return Value::Map{{"phase", phase}, {"name", name}, {"now", now}};
}

// The changes that these events are shown as: "phase name now before", each.
std::vector<std::string> shown(Memory& memory, const std::vector<Value>& events) {
    std::vector<std::string> texts;
    for (const Value& each : events) {
        for (const Value& item : memory.take(each)) {
            std::string text = text_at(item, "phase");
            for (const char* field : {"name", "now", "before"}) {
                if (!text_at(item, field).empty()) text += " " + text_at(item, field);
            }
            texts.push_back(item["partial"] == Value(true) ? text + " partial" : text);
        }
    }
    return texts;
}

using Texts = std::vector<std::string>;

TEST_CASE("a watch shows what changed while its node was away, and nothing twice",
          "[cli][follow]") {
    Memory memory(followed);
    shown(memory, {event("current", "a", "1"), event("current", "b", "1"),
                   event("current", "c", "1"), event("caught_up"), event("change", "b", "2")});
    CHECK(memory.begin_again().empty());
    CHECK(shown(memory, {event("current", "a", "1"), event("current", "b", "3"),
                         event("current", "d", "1"), event("caught_up")}) ==
          Texts{"change b 3 2", "change d 1", "gone c"});
    CHECK(shown(memory, {event("change", "a", "4")}) == Texts{"change a 4"});
}

TEST_CASE("a change that overtakes the current items is shown once", "[cli][follow]") {
    Memory memory(followed);
    shown(memory, {event("current", "a", "1"), event("caught_up")});
    static_cast<void>(memory.begin_again());
    CHECK(shown(memory, {event("current", "a", "1"), event("change", "a", "2"),
                         event("caught_up")}) == Texts{"change a 2"});
}

TEST_CASE("a node that goes before it told everything goes on where it was", "[cli][follow]") {
    Memory memory(followed);
    shown(memory, {event("current", "a", "1")});
    static_cast<void>(memory.begin_again());
    CHECK(shown(memory, {event("current", "a", "1"), event("current", "b", "1"),
                         event("caught_up")}) == Texts{"current b 1", "caught_up"});
}

TEST_CASE("what was removed and is back is shown", "[cli][follow]") {
    Memory memory(followed);
    shown(memory, {event("current", "a", "1"), event("caught_up"), event("change", "a", "")});
    static_cast<void>(memory.begin_again());
    CHECK(shown(memory, {event("current", "a", "1"), event("caught_up")}) == Texts{"change a 1"});
}

TEST_CASE("what a watch of keys has missed is shown as one transaction", "[cli][follow]") {
    Followed keys = followed;
    keys.has_transactions = true;
    Memory memory(keys);
    CHECK(shown(memory, {event("current", "a", "1"), event("current", "b", "1"),
                         event("caught_up")}) == Texts{"current a 1", "current b 1", "caught_up"});
    CHECK(memory.begin_again().empty());
    CHECK(shown(memory, {event("current", "a", "2"), event("caught_up")}) ==
          Texts{"change a 2 1 partial", "gone b"});
    CHECK(shown(memory, {event("lagged"), event("current", "a", "3"), event("current", "c", "1"),
                         event("caught_up"), event("change", "a", "4")}) ==
          Texts{"lagged", "current a 3 partial", "current c 1", "caught_up", "change a 4"});
}

TEST_CASE("a watch of more than it remembers says that changes were missed", "[cli][follow]") {
    Memory memory(followed);
    for (int i = 0; i <= 100'000; ++i) {
        static_cast<void>(memory.take(event("current", std::to_string(i), "1")));
    }
    static_cast<void>(memory.take(event("caught_up")));
    const auto first = memory.begin_again();
    REQUIRE(first.size() == 1);
    CHECK(text_at(first.front(), "phase") == "lagged");
    CHECK(shown(memory, {event("current", "1", "1"), event("caught_up")}) ==
          Texts{"current 1 1", "caught_up"});
}

}  // namespace
}  // namespace starling::cli::follow_test
