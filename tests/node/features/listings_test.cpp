// Filtered listings and counts of tasks across their replicas.
#include "node/calls/listings.hpp"

#include "auction/listing/tally.hpp"
#include "tests/node/mutant_check.hpp"
#include "tests/node/village.hpp"

#include <catch2/catch.hpp>

#include <algorithm>
#include <string>
#include <vector>

namespace starling::node::listings_test {
namespace {

using namespace std::chrono_literals;
using Ids = std::vector<std::string>;

struct Five : Village {
    Five() : Village(5) {
        for (std::size_t i = 0; i < 5; ++i) REQUIRE(run_until([&] { return node(i).ready(); }));
    }

    std::string offer(std::size_t index, const TaskOffer& task) {
        const auto taken = ask<TaskInfo>(index, TaskOfferAsk{task});
        REQUIRE(taken.has_value());
        run(5ms);
        return taken->id;
    }

    std::string cancelled(std::size_t index, const TaskOffer& task) {
        std::string id = offer(index, task);
        REQUIRE(ask<TaskInfo>(index, TaskCancelAsk{id, "withdrawn"}).has_value());
        return id;
    }

    TaskPage page(const TaskQuery& query) {
        const auto found = ask<TaskPage>(0, TaskSearchAsk{query});
        REQUIRE(found.has_value());
        return *found;
    }

    TaskCounts counts() { return page({.counts = true}).counts.value_or(TaskCounts{}); }

    Ids all_pages(TaskQuery query) {
        Ids ids;
        for (bool more = true; more;) {
            const TaskPage next = page(query);
            for (const TaskInfo& task : next.tasks) ids.push_back(task.id);
            more = next.more;
            REQUIRE((!more || next.tasks.size() == query.max));
            query.after = next.last;
        }
        return ids;
    }
};

TEST_CASE("filtered pages are full, and a task counts once on five nodes", "[node][listings]") {
    Five mesh;
    Ids waiting;
    Ids cancelled;
    for (std::size_t i = 0; i < 10; ++i) {
        const std::string key = i % 2 == 0 ? "" : "key-" + std::to_string(i);
        waiting.push_back(mesh.offer(i % 5, {.skill = "pack", .key = key, .agent = "ann"}));
        if (i % 2 == 0) cancelled.push_back(mesh.cancelled(i % 5, {.skill = "ship"}));
    }
    mesh.run(1s);
    std::ranges::reverse(waiting);
    std::ranges::sort(cancelled);
    CHECK(mesh.all_pages({.max = 3, .newest = true, .skill = "pack"}) == waiting);
    CHECK(mesh.all_pages({.max = 3, .newest = true, .agent = "ann"}) == waiting);
    CHECK(mesh.all_pages({.max = 2, .state = TaskState::cancelled}) == cancelled);
    CHECK(mesh.all_pages({.state = TaskState::open}).empty());  // as their custodians see them
    CHECK(mesh.all_pages({.node = mesh.id(1).hex()}).size() == 3);
    CHECK(mesh.all_pages({.text = "KEY-9"}) == Ids{waiting.front()});
    const TaskCounts counts = mesh.counts();
    CHECK(counts.waiting == 10);
    CHECK(counts.cancelled == 5);
    CHECK(counts.total == 15);
    CHECK(counts.exact);

    mesh.lost.insert(Kind::tasks_found);
    CHECK(mesh.page({.newest = true}).partial);
    CHECK_FALSE(mesh.counts().exact);
}

TEST_CASE("a replica that missed a requeue does not show the dead letter", "[node][listings]") {
    Five mesh;
    const std::string id = mesh.offer(0, {.skill = "pack", .key = "late", .deadline = 200ms});
    REQUIRE(mesh.run_until([&] { return mesh.counts().dead == 1; }));
    mesh.run(1s);
    const TaskPage letters = mesh.page({.state = TaskState::dead});
    REQUIRE(letters.tasks.size() == 1);
    const Ids& custodians = letters.tasks.front().custodians;
    const std::string& other = custodians.at(custodians.at(0) == mesh.id(0).hex() ? 1 : 0);
    std::size_t stale = 0;
    while (mesh.id(stale).hex() != other) ++stale;
    mesh.kill(stale);
    REQUIRE(mesh.ask<TaskInfo>(0, DeadLetterDropAsk{id}).has_value());
    mesh.run(5s);
    mesh.start(stale);
    REQUIRE(mesh.run_until([&] { return mesh.node(stale).ready(); }));
    CHECK(mesh.all_pages({.max = 1, .state = TaskState::dead}).empty());
    CHECK(mesh.counts().dead == 0);
    CHECK(mesh.counts().total == 1);
}

TEST_CASE("finished tasks are counted after a restart", "[node][listings]") {
    check_unless_mutant(393, [] {
        Five mesh;
        const std::string id = mesh.cancelled(0, {.skill = "ship"});
        mesh.run(1s);
        for (std::size_t i = 0; i < 5; ++i) mesh.kill(i);
        for (std::size_t i = 0; i < 5; ++i) mesh.start(i);
        mesh.run(3s);
        return mesh.counts().cancelled == 1 && mesh.all_pages({.newest = true}) == Ids{id};
    });
}

TEST_CASE("exact counts have a task once while it is taken over", "[node][listings]") {
    const std::size_t count = GENERATE(300U, 1500U);
    Village mesh(3);
    for (std::size_t i = 0; i < 3; ++i)
        REQUIRE(mesh.run_until([&] { return mesh.node(i).ready(); }));
    for (std::size_t i = 0; i < count; ++i)
        REQUIRE(mesh.ask<TaskInfo>(1, TaskOfferAsk{{.skill = "ship"}}).has_value());
    mesh.run(5s);
    mesh.kill(1);
    mesh.start(1);
    TaskCounts counts;
    for (int round = 0; round < 60; ++round) {
        mesh.run(round < 50 ? 5ms : 2s);
        const auto page = mesh.ask<TaskPage>(0, TaskSearchAsk{{.counts = true}});
        counts = page.value().counts.value_or(TaskCounts{});
        if (counts.exact) REQUIRE(counts.total <= count);
    }
    CHECK(counts.exact);
    CHECK(counts.total == count);
}

auction::PackedTally tally_of(std::uint64_t first, std::uint64_t end) {
    auction::Tally tally;
    for (std::uint64_t mark = first; mark < end; ++mark) tally.add(mark, 7);
    std::size_t groups_left = 1;
    return tally.packed(groups_left);
}

TEST_CASE("few tasks are counted by their ids, and many by their groups", "[node][listings]") {
    constexpr std::uint64_t most = auction::Tally::marks_max;
    auction::TallySum sum;
    sum.add(tally_of(0, most));
    sum.add(tally_of(most, 2 * most));
    CHECK(sum.count() == 2 * most);
    CHECK(sum.is_exact());
    sum.add(tally_of(0, 3 * most));
    CHECK(sum.count() == 3 * most);
    CHECK_FALSE(sum.is_exact());
    sum.add(tally_of(0, 3 * most));
    CHECK(sum.is_exact());
}

TEST_CASE("two replicas of many tasks count once", "[node][listings]") {
    check_unless_mutant(398, [] {
        auction::TallySum sum;
        sum.add(tally_of(0, 5000));
        sum.add(tally_of(0, 5000));
        return sum.count() == 5000;
    });
}

}  // namespace
}  // namespace starling::node::listings_test
