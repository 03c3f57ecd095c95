// Edits of strict records, as the node that holds the ballot judges them.
#include "quorum/record.hpp"

#include "base/limits.hpp"
#include "base/value_codec.hpp"

#include <catch2/catch.hpp>

#include <string>

namespace starling::quorum::record_test {
namespace {

using Map = Value::Map;

Record by_ann(Value value) {
    return {std::move(value), "ann", "why", "t-1"};
}

Edit patch(Value changes, std::string condition = {}) {
    return {{}, std::move(condition), true, by_ann(std::move(changes))};
}

TEST_CASE("a record comes back as it was written, and reads as a plain value", "[quorum][record]") {
    const Record record = by_ann(Map{{"left", 5}});
    CHECK(Record::from(record.bytes()) == record);
    CHECK(value_from(record.bytes()) == record.value);
    CHECK(Record::from(value_bytes(7)) == Record{7, {}, {}, {}});
    CHECK_FALSE(Record::from(Bytes{1, 2, 3}));
}

TEST_CASE("an act that changes no value keeps the value's version", "[quorum][record]") {
    std::optional<Bytes> contents = by_ann(Map{{"left", 5}}).bytes();  // as older releases store it
    CHECK_FALSE(is_unchanged_since(*contents, 4, 3));
    Edit act{.next = by_ann({}), .step = ActStep::begin, .act = "a"};
    act.next->position = {1, 2, 3};
    REQUIRE(apply_edit(contents, act, 4) == EditVerdict::changed);
    act.step = ActStep::end;
    REQUIRE(apply_edit(contents, act, 5) == EditVerdict::changed);
    Record::from(*contents)->cut_position(*contents);
    CHECK(Record::from(*contents)->position.empty());
    CHECK(Record::from(*contents)->value_version == 4U);
    CHECK((is_unchanged_since(*contents, 6, 4) && is_unchanged_since(*contents, 6, 5)));
    CHECK_FALSE((is_unchanged_since(*contents, 6, 3) || is_unchanged_since(*contents, 6, 0)));
    REQUIRE(apply_edit(contents, patch(Map{{"left", 4}}), 6) == EditVerdict::changed);
    CHECK_FALSE(is_unchanged_since(*contents, 7, 4));
}

TEST_CASE("deleting a key that has only an act hides it and keeps the act", "[quorum][record]") {
    std::optional<Bytes> contents;
    const Edit begin{.next = by_ann({}), .step = ActStep::begin, .act = "a"};
    REQUIRE(apply_edit(contents, begin) == EditVerdict::changed);
    CHECK_FALSE(Record::from(*contents)->is_hidden());
    CHECK(is_unchanged_since(*contents, 1, 0));
    REQUIRE(apply_edit(contents, {}) == EditVerdict::changed);
    CHECK(Record::from(*contents)->is_hidden());
    CHECK(Record::from(*contents)->acts.size() == 1);
    CHECK(apply_edit(contents, {}) == EditVerdict::same);
}

TEST_CASE("a patch changes the fields that it names", "[quorum][record]") {
    std::optional<Bytes> contents;
    CHECK(apply_edit(contents, patch(Map{{"a", 1}})) == EditVerdict::changed);
    CHECK(apply_edit(contents, patch(Map{{"b", 2}})) == EditVerdict::changed);
    CHECK(Record::from(*contents)->value == Value(Map{{"a", 1}, {"b", 2}}));
    const Bytes before = *contents;
    CHECK(apply_edit(contents, patch(Map{{"b", 2}})) == EditVerdict::same);
    CHECK(*contents == before);
}

TEST_CASE("an edit that may not be made leaves what stands", "[quorum][record]") {
    std::optional<Bytes> contents = by_ann(Map{{"a", 1}}).bytes();
    const Bytes before = *contents;
    CHECK(apply_edit(contents, patch(Map{{"a", 2}}, ".a > 1")) == EditVerdict::condition_false);
    CHECK(apply_edit(contents, patch(Map{{"a", 2}}, "a")) == EditVerdict::malformed);
    const std::string text(limits::encoded_value_bytes, 'x');
    CHECK(apply_edit(contents, patch(Map{{"a", text}})) == EditVerdict::too_large);
    CHECK(*contents == before);
    CHECK(apply_edit(contents, {{}, ".a == 1", false, {}}) == EditVerdict::changed);
    CHECK_FALSE(contents);
    CHECK(apply_edit(contents, {}) == EditVerdict::same);
}

}  // namespace
}  // namespace starling::quorum::record_test
