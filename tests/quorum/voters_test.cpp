// Voters are replaced by spares, and their number changes.
#include "tests/quorum/seats_story.hpp"

#include <catch2/catch.hpp>

#include <algorithm>
#include <string>

namespace starling::quorum::seats_test {
namespace {

// All nodes are spares, and the first ones are the voters of the genesis.
struct Company : Story {
    Company(std::size_t voters, std::size_t spares) : Story(voters, Mutation::none, spares) {
        wishes = Wishes{0, 200ms};
        for (std::size_t node = 0; node < nodes(); ++node) wishes->spares.push_back(id(node));
    }

    void ask_for(std::size_t count) {
        if (wishes) wishes->count = count;
    }

    [[nodiscard]] std::size_t voting() {
        std::size_t count = 0;
        for (std::size_t node = 0; node < nodes(); ++node) count += votes(node) ? 1U : 0U;
        return count;
    }

    [[nodiscard]] Allowed without(std::size_t node) const {
        return [this, node](const Packet& packet) {
            return index(packet.from) != node && index(packet.to) != node;
        };
    }
};

TEST_CASE("values and versions outlive all voters of the genesis", "[quorum][voters]") {
    Company story(3, 3);
    for (int i = 0; i < 600; ++i) {  // more than two pages
        story.name = "r/" + std::to_string(i);
        story.finish(story.put(0, 0, story.name), story.without(1));
        story.drop_all();
    }
    const std::uint64_t version = story.finish(story.read(0), story.without(1)).version;
    for (const std::size_t node : {2U, 0U, 1U}) {
        story.leave(node);
        story.pass(4s);
        REQUIRE(story.voting() == 3);
    }
    for (int i = 0; i < 600; ++i) {
        story.name = "r/" + std::to_string(i);
        REQUIRE(value_of(story.finish(story.read(3))) == story.name);
    }
    story.name = "r/new";
    CHECK(story.finish(story.put(4, 0, "new")).version > version);
    story.check();
}

TEST_CASE("a voter that was replaced is told so, and votes no more", "[quorum][voters]") {
    Company story(3, 1);
    story.finish(story.put(0, 0, "old"));
    story.leave(2);
    story.pass(4s);
    story.finish(story.put(0, std::nullopt, "new"));
    story.come_back(2);
    CHECK(value_of(story.finish(story.read(2))) == "new");
    CHECK_FALSE(story.votes(2));
    CHECK(story.votes(3));
    story.check();
}

TEST_CASE("a seat goes only to a spare that replies", "[quorum][voters]") {
    Company story(3, 2);
    story.leave(3);
    story.leave(2);
    story.pass(4s);
    CHECK(story.votes(4));
    CHECK(story.core(0).electorate().epoch() == 2);
}

TEST_CASE("one voter becomes seven, and seven become one", "[quorum][voters]") {
    Company story(1, 6);
    story.finish(story.put(0, 0, "kept"));
    story.ask_for(7);
    story.pass(12s);
    CHECK(story.voting() == 7);
    story.leave(0);
    story.ask_for(1);
    story.pass(12s);
    CHECK(story.voting() == 1);
    CHECK(story.core(1).voters() == 1);
    CHECK(value_of(story.finish(story.read(1))) == "kept");
    story.check();
}

TEST_CASE("an even number of voters goes to the next odd one", "[quorum][voters]") {
    for (const std::size_t count : {3U, 5U}) {
        Company story(4, 1);
        story.finish(story.put(0, 0, "kept"));
        story.ask_for(count);
        story.pass(4s);
        CHECK(story.voting() == count);
        CHECK(value_of(story.finish(story.read(1))) == "kept");
    }
}

TEST_CASE("voters are added only in pairs", "[quorum][voters]") {
    Company story(1, 1);
    story.ask_for(3);
    story.pass(4s);
    CHECK(story.core(0).electorate().epoch() == 0);
}

TEST_CASE("a value that only the removed voters had stays", "[quorum][voters]") {
    Company story(3, 0);
    story.finish(story.put(2, 0, "kept"), story.without(0));
    story.drop_all();
    story.ask_for(1);
    story.pass(3s, [](const Packet& packet) { return packet.kind != Kind::compare; });
    CHECK(story.core(0).voters() == 3);
    story.pass(5s);
    CHECK(story.core(0).voters() == 1);
    CHECK(value_of(story.finish(story.read(0))) == "kept");
}

// Otherwise a lower ballot could be chosen, and then lose to one that a minority accepted.
TEST_CASE("a promise that a voter shared with one that left is kept by a quorum",
          "[quorum][voters]") {
    Company story(3, 1);
    const Ballot ballot{1ULL << 30U, story.id(2), {1}};
    story.packets.push_back(
        {story.id(2), story.id(0), Kind::prepare, encoded(Prepare{"r/x", ballot})});
    story.settle_down();
    story.leave(2);
    story.pass(4s);
    CHECK(story.core(1).acceptor()->promised("r/x") >= ballot);
}

TEST_CASE("the voters do not change while a quorum lacks the tasks", "[quorum][voters]") {
    Company story(3, 1);
    story.core(1).on_task_replica({false, 0});
    story.leave(2);
    story.pass(4s);
    CHECK(story.core(0).electorate().epoch() == 0);
    story.core(1).on_task_replica({true, 0});
    story.pass(4s);
    CHECK(story.votes(3));
}

TEST_CASE("seats are removed only after the voters have copied the tasks again",
          "[quorum][voters]") {
    Company story(3, 0);
    story.core(0).on_task_replica({true, 0});
    story.ask_for(1);
    story.pass(4s);
    CHECK(story.core(0).voters() == 3);
    story.core(0).on_task_replica({true, 1});
    story.pass(4s);
    CHECK(story.core(0).voters() == 1);
}

TEST_CASE("a voter that lost its disk does not count as able to vote", "[quorum][voters]") {
    Company story(1, 1);
    story.lose_disk(0);
    story.come_back(0);
    CHECK(story.finish(story.read(1, 1s)).reason == Reason::no_quorum);
    CHECK(story.core(0).able() == 0);
    CHECK(story.core(1).able() == 0);
}

TEST_CASE("growth goes on whoever dies after whichever step", "[quorum][voters]") {
    for (std::size_t victim = 0; victim < 3; ++victim) {
        bool died = true;
        for (int step = 0; died; ++step) {
            INFO("node " << victim << " dies after step " << step);
            Company story(1, 2);
            story.finish(story.put(0, 0, "kept"));
            story.ask_for(3);
            died = Steps(story, victim, step).until([&] { return story.voting() == 3; });
            story.leave(0);
            CHECK(value_of(story.finish(story.read(1))) == "kept");
            story.check();
        }
    }
}

}  // namespace
}  // namespace starling::quorum::seats_test
