// The check of updates, patches and deletes: what it lets pass, and each way to violate it.
#include "sim/checks/change_account.hpp"

#include <catch2/catch.hpp>

#include <string>

namespace starling::sim::change_account_test {
namespace {

using namespace std::chrono_literals;

std::string broken_by(const ChangedKey& key, const ShownKey& shown) {
    Findings findings;
    check_changes(key, shown, 0, 60s, findings);
    std::string names;
    for (const auto& [name, result] : findings.results()) {
        if (result.violations > 0) names += (names.empty() ? "" : " ") + name;
    }
    return names;
}

SentChange kept(std::uint32_t number, Duration began = 1s) {
    return {.number = number, .began = began, .ended = began + 1s, .must_be_kept = true};
}

SentChange kept_delete() {
    SentChange change = kept(0);
    change.is_delete = true;
    return change;
}

Value sold(std::int64_t number) {
    return Value::Map{{"sold", Value::List{Value(number)}}};
}

Value robot_with(const Value::Map& fields) {
    return Value::Map{{"robots", Value::Map{{robot_field(1), fields}}}};
}

Rival rival_of(Value value, bool is_deleted = false) {
    Rival rival;
    rival.value = std::move(value);
    rival.deleted = is_deleted;
    return rival;
}

}  // namespace

TEST_CASE("an update may only be listed if a fault was near", "[sim][changes]") {
    ChangedKey key{"k", KeyShape::list, {kept(1), kept(2)}};
    const ShownKey listed{.values = {sold(1)}, .listed = {rival_of(sold(2))}};
    CHECK(broken_by(key, listed).empty());
    CHECK(broken_by(key, {.values = {sold(1)}}) == "updates_are_kept");
    key.is_calm = true;
    CHECK(broken_by(key, listed) == "updates_are_atomic");
    key.changes.back().must_be_kept = false;
    CHECK(broken_by(key, {.values = {sold(1)}}).empty());
}

TEST_CASE("a patch of its own paths must be shown, and not only listed", "[sim][changes]") {
    const ChangedKey key{"k", KeyShape::map, {kept(1)}};
    const Value patched = robot_with({{"done1", true}});
    CHECK(broken_by(key, {.values = {patched}}).empty());
    CHECK(broken_by(key, {.values = {robot_with({})}, .listed = {rival_of(patched)}}) ==
          "patches_take_effect");
    CHECK(broken_by(key, {.values = {robot_with({{"done1", true}, {"todo1", true}})}}) ==
          "patches_take_effect");
}

TEST_CASE("a write that races a delete is shown, and the delete is listed", "[sim][changes]") {
    ChangedKey key{"k", KeyShape::record, {kept_delete(), kept(1)}};
    const Value written = Value::Map{{"done1", true}};
    const Value revived = Value::Map{{"done1", true}, {"todo0", true}};
    const std::vector<Rival> listed{rival_of(written), rival_of({}, true)};
    CHECK(broken_by(key, {.values = {written}, .listed = listed}).empty());
    CHECK(broken_by(key, {.values = {written}}) == "deletes_take_effect");
    CHECK(broken_by(key, {.values = {revived}, .listed = listed}) == "deletes_take_effect");
    CHECK(broken_by(key, {}).empty());  // the delete may have seen the write
    key.changes.front().saw_only_base = true;
    CHECK(broken_by(key, {}) == "unseen_writes_survive");
    key.changes.back().is_set_aside = true;
    CHECK(broken_by(key, {.values = {revived}}).empty());
    CHECK(broken_by(key, {}) == "unseen_writes_survive");
}

TEST_CASE("a counter's delete removes exactly the additions that it saw", "[sim][changes]") {
    ChangedKey key{"k", KeyShape::counter, {kept_delete(), kept(1), kept(2), kept(3, 5s)}};
    key.changes.front().seen_sum = 2;
    CHECK(broken_by(key, {.values = {8}, .sum = 8}).empty());
    CHECK(broken_by(key, {.values = {4, 8}, .sum = 12}).empty());
    CHECK(broken_by(key, {.values = {4, 8}, .sum = 8}) == "unseen_writes_survive");
    CHECK(broken_by(key, {.values = {8}, .sum = 12}) == "deletes_take_effect");
    CHECK(broken_by(key, {.values = {2, 8}, .sum = 10}) == "deletes_take_effect");
    CHECK(broken_by(key, {}) == "unseen_writes_survive");
    CHECK(broken_by(key, {.values = {8}, .sum = 8, .listed = {rival_of({}, true)}}) ==
          "unseen_writes_survive");
    key.changes.back().is_set_aside = true;
    CHECK(broken_by(key, {.values = {8}, .sum = 10}).empty());
    CHECK(broken_by(key, {}) == "unseen_writes_survive");
}

}  // namespace starling::sim::change_account_test
