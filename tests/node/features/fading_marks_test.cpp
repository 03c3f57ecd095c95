// Marks: sums across partitions and restarts, idempotency, wrong clocks and reclaimed space.
#include "crdt/values.hpp"
#include "features/marks/calls.hpp"
#include "node/calls/state.hpp"
#include "tests/node/calling_village.hpp"

#include <catch2/catch.hpp>

#include <limits>
#include <string>

namespace starling::node::fading_marks_test {
namespace {

using namespace std::chrono_literals;

constexpr Duration month = 30 * 24h;

struct Marked : CallingVillage {
    Marked() : CallingVillage(3) {}

    double strength(std::size_t index) {
        const auto items = value(index, MarkListAsk{"a"}).items;
        return items.empty() ? 0 : items.front().strength;
    }

    std::string refusal(std::size_t index, const MarkAddAsk& mark) {
        const auto added = result(index, mark);
        return added ? "" : added.error().name;
    }

    void restart(std::size_t index) {
        kill(index);
        start(index);
        await_ready(index);
    }
};

Approx about(double strength) {
    return Approx(strength).epsilon(0.01);
}

TEST_CASE("marks from both sides of a partition add up after it", "[node][fading]") {
    Marked mesh;
    mesh.starved = {0, 1, 2};
    CHECK(mesh.value(0, MarkAddAsk{"a", 2, {month}}).strength == 2);
    CHECK(mesh.value(1, MarkAddAsk{"a", 3, {month}}).strength == 3);
    CHECK(mesh.value(2, MarkAddAsk{"a", -1, {month}}).strength == -1);
    mesh.starved = {};
    mesh.run(5s);
    for (std::size_t index = 0; index < 3; ++index) CHECK(mesh.strength(index) == about(4));
    CHECK(mesh.value(0, ContestsAsk{}).contests.empty());
}

TEST_CASE("each amount fades with its own half-life, and then frees its space", "[node][fading]") {
    Marked mesh;
    const auto stored = [&](std::size_t index) {
        return crdt::Values(mesh.shelf(index)).list("starling/mark", {}, 10).size();
    };
    mesh.value(0, MarkAddAsk{"a", 8, {1min, "first"}});
    mesh.value(0, MarkAddAsk{"a", 8, {2min}});
    mesh.skip(2min);
    CHECK(mesh.strength(1) == about(2 + 4));
    CHECK(stored(1) == 2);
    mesh.skip(70min);
    mesh.run(5s);
    CHECK(mesh.value(1, MarkListAsk{}).items.empty());
    CHECK(stored(0) + stored(1) + stored(2) == 0);
}

TEST_CASE("amounts that are too small to show add up", "[node][fading]") {
    Marked mesh;
    for (int i = 0; i < 20; ++i) mesh.value(0, MarkAddAsk{"a", 5e-7, {month}});
    CHECK(mesh.strength(0) == about(1e-5));
}

TEST_CASE("a mark with an id counts once across nodes and restarts", "[node][fading]") {
    Marked mesh;
    const MarkAddAsk mark{"a", 2, {month, "trip"}};
    mesh.value(0, mark);
    mesh.run(1s);
    mesh.restart(0);
    CHECK(mesh.value(0, mark).strength == about(2));
    CHECK(mesh.value(1, mark).strength == about(2));
    CHECK(mesh.refusal(1, {"a", 3, mark.options}) == "id_differs");
    CHECK(mesh.value(0, MarkAddAsk{"a", 1, {month}}).strength == about(3));
    CHECK(mesh.value(0, MarkAddAsk{"b", 1, mark.options}).strength == 1);
}

TEST_CASE("a writer whose clock is ahead does not amplify its mark", "[node][fading]") {
    Marked mesh;
    mesh.mislead(0, 1h);
    mesh.value(0, MarkAddAsk{"a", 1, {1min}});
    mesh.run(1s);
    CHECK(mesh.strength(1) == 1);
    mesh.clock_leads.clear();
    mesh.value(0, MarkAddAsk{"a", 1, {1min}});
    mesh.skip(1min);
    CHECK(mesh.strength(1) == about(1));
}

TEST_CASE("a listing keeps keys apart that share their beginning", "[node][fading]") {
    Marked mesh;
    for (const char* key : {"a", "a#", "a/b"}) CHECK(mesh.value(0, MarkAddAsk{key}).strength == 1);
    for (int number = 0; number < 600; ++number) {
        mesh.call(0, MarkAddAsk{"b/" + std::to_string(number), 1.0 + number, {month}});
    }
    CHECK(mesh.value(0, MarkListAsk{"a"}).items.size() == 3);
    CHECK(mesh.value(0, MarkListAsk{"a#"}).items.size() == 1);
    CHECK(mesh.value(0, MarkListAsk{"b/", 1000}).items.size() == 600);
    const MarkList top = mesh.value(0, MarkListAsk{"b/", 1});
    CHECK((top.more && top.items.at(0).key == "b/599"));
}

TEST_CASE("a mark that is out of range changes nothing", "[node][fading]") {
    Marked mesh;
    CHECK(mesh.refusal(0, {"a", std::numeric_limits<double>::infinity()}) != "");
    CHECK(mesh.refusal(0, {"a", 1, {999us}}) == "duration_out_of_range");
    CHECK(mesh.refusal(0, {"a", 1, {1s, std::string(257, 'x')}}) == "text_too_long");
    CHECK(mesh.refusal(0, {"a/", 1}) == "key_invalid");
    CHECK(mesh.refusal(0, {std::string(200, 'b'), 1, {1s, "long"}}).empty());
    for (int count = 0; count < 9; ++count) mesh.value(0, MarkAddAsk{"a", 1e9, {month}});
    CHECK(mesh.refusal(0, {"a", 1e9, {month}}) == "invalid");
    CHECK(mesh.strength(0) == about(9e9));
}

}  // namespace
}  // namespace starling::node::fading_marks_test
