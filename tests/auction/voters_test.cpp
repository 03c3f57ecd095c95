// Tasks with a key while the voters change, and when a voter or a runner returns late.
#include "tests/auction/world.hpp"

#include <catch2/catch.hpp>

#include <string>
#include <vector>

namespace starling::auction::voters_test {
namespace {

using namespace test;

constexpr std::size_t gus = 5;
constexpr Duration retention = 20s;

TaskSpec keyed(const std::string& key, const std::string& skill = "quote") {
    TaskSpec spec = quote();
    spec.key = key;
    spec.skill = skill;
    return spec;
}

// Ann, Bob and Eve vote.
struct Story : World {
    explicit Story(Duration finished_for = limits::tasks_finished_for)
        : World({.nodes = 6, .timing = {.finished_for = finished_for}, .voters = 3}) {}

    void seat(const std::vector<std::size_t>& seated) {
        choose_voters(seated, 3);
        for (std::size_t node = 0; node < size(); ++node) tell_voters(node);
        run(5s);
    }

    void drop(Kind kind, std::size_t from, std::size_t to) {
        set_filter([=](std::size_t sender, std::size_t receiver, Kind each) {
            return each != kind || sender != from || receiver != to;
        });
    }

    [[nodiscard]] bool is_done(const TaskId& task) const {
        const auto ended = outcome(task);
        return ended && ended->ending == Ending::done;
    }
};

TEST_CASE("tasks with a key outlive all of the first voters", "[auction][voters]") {
    Story story;
    story.set_handler([](World& world, std::size_t node, const Assignment& assignment) {
        const std::string& key = assignment.record.spec.key;
        const std::size_t bytes = key == "pieces" ? 400'000 : key == "long" ? 4000 : 10;
        if (key == "fails") return world.fail(node, assignment, {"no", false});
        world.finish(node, assignment, Bytes(bytes, 'x'));
    });
    story.serve(gus, "quote", 8, 1ms);
    std::vector<std::string> keys = {"long", "pieces"};
    for (int i = 0; i < 700; ++i) keys.push_back(std::to_string(i));  // several pages
    for (const std::string& key : keys) story.offer(ann, keyed(key));
    const TaskId letter = story.offer(ann, keyed("fails"));
    const TaskId waiting = story.offer(ann, keyed("waits", "later"));
    story.run(10s);
    const std::size_t executed = story.executed.size();
    const std::vector<std::size_t> order = {ann, bob, eve, dan, fay, gus};
    for (std::size_t i = 0; i < 3; ++i) {
        story.crash(order[i]);
        story.seat({order[i + 1], order[i + 2]});
        story.seat({order[i + 1], order[i + 2], order[i + 3]});
        REQUIRE(story.core(order[i + 3]).duties().votes());
    }
    for (const std::string& key : keys) story.offer(dan, keyed(key));
    story.run(5s);
    CHECK(story.executed.size() == executed);
    CHECK(story.show(fay, keyed_id("long")).value_or(TaskView{}).result.size() == 4000);
    CHECK(story.show(dan, keyed_id("pieces")).value_or(TaskView{}).result.size() == 400'000);
    CHECK(story.ask(fay, letter).record.value_or(Record{}).spec.payload == quote().payload);
    story.serve(gus, "later", 1, 1ms);
    CHECK(story.run_until([&] { return story.is_done(waiting); }, 30s));
    CHECK(story.executions(waiting) == 1);
}

TEST_CASE("a new voter does not vote before it has copied from a quorum", "[auction][voters]") {
    Story story;
    story.drop(Kind::tasks_given, ann, dan);
    story.seat({ann, bob});
    story.seat({ann, bob, dan});
    CHECK_FALSE(story.core(dan).members().votes());
    story.crash(dan);
    story.restart(dan);
    CHECK_FALSE(story.core(dan).members().votes());
    story.crash(bob);
    const TaskId task = story.offer(ann, keyed("a"));
    story.run(2s);
    CHECK_FALSE(story.is_acknowledged(task));
    story.restart(bob);
    story.set_filter({});
    story.run(15s);
    story.crash(dan);
    story.restart(dan);
    CHECK(story.core(dan).members().votes());
}

TEST_CASE("a voter that has not copied the tasks does not show that one is missing",
          "[auction][voters]") {
    Story story;
    story.drop(Kind::tasks_given, bob, dan);
    story.seat({ann, bob});
    story.seat({ann, bob, dan});
    CHECK(story.ask(ann, keyed_id("a")).by_majority);
    story.crash(bob);
    story.run(1s);
    const Shown shown = story.ask(ann, keyed_id("a"));
    CHECK(shown.partial);
    CHECK_FALSE(shown.by_majority);
}

TEST_CASE("a copy has the highest epoch of its task", "[auction][voters]") {
    Story story;
    story.set_handler([](World& world, std::size_t node, const Assignment& assignment) {
        if (world.executed.size() == 1) world.fail(node, assignment, {"again"});
    });
    story.serve(gus, "quote", 1, 1ms);
    const TaskId task = story.offer(ann, keyed("a"));
    story.run(2s);
    REQUIRE(story.executed.size() == 2);
    story.seat({ann, bob});
    story.seat({ann, bob, dan});
    REQUIRE(story.core(dan).custodian().find(task) != nullptr);
    CHECK(story.core(dan).custodian().find(task)->highest == story.executed.back().epoch);
    CHECK(story.core(eve).custodian().find(task) == nullptr);
}

TEST_CASE("votes of two electorates make no quorum", "[auction][voters]") {
    Story story;
    story.crash(eve);
    story.choose_voters({ann, bob}, 3);
    story.tell_voters(bob);
    const TaskId task = story.offer(ann, keyed("a"));
    story.run(1s);
    CHECK_FALSE(story.is_acknowledged(task));
    CHECK(story.core(ann).take_disagreeing().contains(story.id(bob)));
    story.tell_voters(ann);
    story.run(100ms);
    CHECK(story.is_acknowledged(task));
}

TEST_CASE("a voter that took its seat under an older release keeps its tasks and its vote",
          "[auction][voters]") {
    Story story;
    const TaskId task = story.offer(ann, keyed("a"));
    story.run(1s);
    story.choose_voters({ann, bob}, 3);
    story.choose_voters({ann, bob, eve}, 3);
    story.crash(eve);
    story.disk(eve).apply(Table::meta, false, bytes_of("electorate"), Bytes{2});
    story.restart(eve);
    CHECK(story.core(eve).members().votes());
    CHECK(story.core(eve).custodian().find(task) != nullptr);
}

// The task is offered at `runner`.  `absent` misses its end, and returns after its retention.
void miss_the_end(Story& story, std::size_t runner, std::size_t absent) {
    const TaskId task = story.offer(runner, keyed("pay"));
    story.run(1s);
    story.isolate(absent);
    story.serve(gus, "quote", 1, 1ms);
    REQUIRE(story.run_until([&] { return story.is_done(task); }, 20s));
    story.run(2 * retention);
    REQUIRE(story.core(ann).custodian().find(task) == nullptr);
}

TEST_CASE("a finished task does not run again when a voter or its runner returns",
          "[auction][voters]") {
    const auto [runner, absent] =
        GENERATE(std::pair{ann, eve}, std::pair{eve, eve}, std::pair{dan, dan});
    Story story(retention);
    miss_the_end(story, runner, absent);
    story.crash(bob);
    story.restart(bob);
    story.heal();
    story.run(60s);
    CHECK(story.executed.size() == 1);
    for (const std::size_t node : {ann, bob, eve, dan}) {
        CHECK(story.core(node).custodian().tombstones().size() == 0);
        CHECK(story.core(node).gauges().auctions_open == 0);
        CHECK(story.core(node).gauges().custody_unfinished == 0);
    }
}

TEST_CASE("a new voter copies tombstones, and not what they cover", "[auction][voters]") {
    Story story(retention);
    miss_the_end(story, ann, eve);
    story.crash(bob);
    story.heal();
    story.seat({ann, eve});
    story.seat({ann, eve, dan});
    story.crash(ann);
    story.run(60s);
    CHECK(story.core(dan).members().votes());
    CHECK(story.executed.size() == 1);
}

TEST_CASE("an expired key can be offered again while its tombstone waits", "[auction][voters]") {
    Story story(retention);
    miss_the_end(story, ann, eve);
    story.stop_serving(gus);
    const TaskId task = story.offer(bob, keyed("pay"));
    story.run(1s);
    story.heal();
    story.run(30s);
    story.serve(gus, "quote", 1, 1ms);
    story.run(10s);
    CHECK(story.is_done(task));
    CHECK(story.executed.size() == 2);
    CHECK(story.core(ann).custodian().tombstones().size() == 0);
}

TEST_CASE("a vacant seat holds back no tombstone", "[auction][voters]") {
    Story story(retention);
    miss_the_end(story, ann, eve);
    CHECK(story.core(ann).custodian().tombstones().size() == 1);
    story.choose_voters({ann, bob}, 3);
    for (const std::size_t node : {ann, bob}) story.tell_voters(node);
    story.run(5s);
    CHECK(story.core(ann).custodian().tombstones().size() == 0);
    CHECK(story.disk(ann).tables[Table::tombstones].empty());
}

}  // namespace
}  // namespace starling::auction::voters_test
