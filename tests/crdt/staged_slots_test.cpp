// The slots of a snapshot that wait to be joined, on the heap and in a swap.
#include "crdt/staged_slots.hpp"

#include "base/rng.hpp"

#include <catch2/catch.hpp>

#include <list>
#include <map>
#include <string>

namespace starling::crdt::staged_slots_test {
namespace {

struct CountedSwap final : Swap {
    ByteView keep(ByteView bytes) override {
        if (pages.size() == room) return {};
        kept += bytes.size();
        return pages.emplace_back(copy_of(bytes));
    }

    void clear() override { pages.clear(); }

    std::size_t room = 1000;
    std::size_t kept = 0;
    std::list<Bytes> pages;
};

std::string name(std::uint64_t number) {
    return std::to_string(1000 + number);
}

std::string record_of(const std::string& key) {
    return key + std::string(40'000, 'x');
}

TEST_CASE("staged slots are found like those of a map, with any room in the swap", "[crdt]") {
    CountedSwap swap;
    swap.room = GENERATE(0U, 3U, 1000U);
    StagedSlots slots(&swap);
    std::map<std::string, std::string> model;
    for (std::uint64_t i = 0; i < 300; ++i) {
        const std::string key = name(i * 7 % 300 * 2);
        slots.add(view_of(key), view_of(model[key] = record_of(key)), false);
    }
    slots.sort();
    if (swap.room == 1000) CHECK(swap.kept > 8'000'000);
    const auto key_at = [&](std::optional<StagedSlots::Index> index) {
        return index ? std::string(text_of(slots.key(*index))) : "";
    };
    for (Rng rng(1, 1); !model.empty();) {
        const std::string wanted = name(rng.below(602));
        const auto next = model.lower_bound(wanted);
        const auto found = slots.at_least(view_of(wanted));
        REQUIRE(key_at(found) == (next == model.end() ? "" : next->first));
        REQUIRE(key_at(slots.below(view_of(wanted))) ==
                (next == model.begin() ? "" : std::prev(next)->first));
        if (!found) continue;
        REQUIRE(text_of(slots.record(*found)) == next->second);
        slots.erase(*found);
        model.erase(next);
        REQUIRE(slots.size() == model.size());
    }
    CHECK_FALSE(slots.next());
    slots.clear();
    CHECK(swap.pages.empty());
}

TEST_CASE("in a large snapshot the slots that free memory are joined first", "[crdt]") {
    StagedSlots slots(nullptr);
    for (std::uint64_t i = 0; i < 100; ++i)
        slots.add(view_of(name(i)), view_of(record_of(name(i))), i >= 97);
    slots.erase(98);
    for (const StagedSlots::Index expected : {97U, 99U, 0U}) {
        REQUIRE(slots.next() == expected);
        slots.erase(expected);
    }
}

}  // namespace
}  // namespace starling::crdt::staged_slots_test
