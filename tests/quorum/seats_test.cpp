// A voter that stays away loses its seat, and takes it again with an empty memory.
#include "tests/quorum/seats_story.hpp"

#include <catch2/catch.hpp>

#include <algorithm>
#include <optional>
#include <string>
#include <vector>

namespace starling::quorum::seats_test {
namespace {

TEST_CASE("names come free again once the seat of a voter that is gone is vacated",
          "[quorum][seats]") {
    Story story;
    story.finish(story.put(0, 0, "a"));
    story.leave(2);
    story.finish(story.remove(0, std::nullopt));
    story.pass(seat_kept / 2);
    CHECK(story.seated() == 3);
    CHECK(story.names_at(0) == 1);
    story.pass(2 * seat_kept);
    CHECK(story.seated() == 2);
    CHECK(story.core(0).voters() == 3);
    CHECK(story.core(0).needed() == 2);
    story.pass(3min);
    CHECK(story.names_at(0) == 0);
    CHECK(story.names_at(1) == 0);
    story.check();
}

TEST_CASE("a majority of all seats stays seated", "[quorum][seats]") {
    Story story(5);
    story.finish(story.put(0, 0, "a"));
    for (const std::size_t node : {4U, 3U}) {
        story.leave(node);
        story.pass(2 * seat_kept);
    }
    CHECK(story.seated() == 3);
    story.leave(2);
    story.pass(10 * seat_kept);
    CHECK(story.seated() == 3);
    CHECK(story.finish(story.put(0, std::nullopt, "b")).reason == Reason::no_quorum);
    story.come_back(2);
    CHECK(story.finish(story.put(0, std::nullopt, "c")).outcome == Outcome::applied);
    story.check();
}

TEST_CASE("a voter that is away for a short time keeps its seat and its memory",
          "[quorum][seats]") {
    Story story;
    story.finish(story.put(0, 0, "a"));
    story.leave(2);
    story.pass(seat_kept / 2);
    story.come_back(2);
    story.pass(5 * seat_kept);
    CHECK(story.core(0).electorate().epoch() == 0);
    CHECK(story.names_at(2) == 1);
}

// What one voter dropped while the other was away must not come back with it.
std::string after_return(Mutation mutation) {
    Story story(3, mutation);
    story.finish(story.put(0, 0, "deleted"));
    story.settle_down();
    story.leave(2);
    story.finish(story.remove(0, std::nullopt));
    story.pass(3min);
    story.come_back(2);
    story.pass(5s);
    CHECK(story.all_vote());
    story.leave(0);
    return value_of(story.finish(story.read(1)));
}

TEST_CASE("a voter that comes back with its old disk revives nothing", "[quorum][seats]") {
    CHECK(after_return(Mutation::none).empty());
    CHECK(after_return(Mutation::old_memory) == "deleted");
}

// A value that stands on the voter that went, and on one other.
std::string after_refill(Mutation mutation) {
    Story story(3, mutation);
    const auto without_1 = [&](const Packet& packet) {
        return story.index(packet.from) != 1 && story.index(packet.to) != 1;
    };
    story.finish(story.put(0, 0, "kept"), without_1);
    story.leave(2);
    story.pass(2 * seat_kept);
    CHECK(story.seated() == 2);
    story.come_back(2);
    story.pass(5s);
    CHECK(story.all_vote());
    story.leave(0);
    return value_of(story.finish(story.read(1)));
}

TEST_CASE("what a voter kept with one other outlives its memory", "[quorum][seats]") {
    CHECK(after_refill(Mutation::none) == "kept");
}

TEST_CASE("a seat is not taken before every name is settled without it", "[quorum][seats]") {
    Story story;
    const auto unsettled = [](const Packet& packet) { return packet.kind != Kind::compare; };
    story.finish(story.put(0, 0, "kept"));
    story.leave(2);
    story.pass(2 * seat_kept, unsettled);
    story.come_back(2);
    story.pass(4s, unsettled);
    CHECK(story.seated() == 2);
    story.pass(10s);
    CHECK(story.all_vote());
}

TEST_CASE("a result that only one other voter kept outlives a voter that left", "[quorum][seats]") {
    Story story;
    const auto without_1 = [&](const Packet& packet) {
        return story.index(packet.from) != 1 && story.index(packet.to) != 1;
    };
    const auto named = [&](int client, bool retried) {
        const OpId id{"client" + std::to_string(client), 1};
        return Operation{id, 1, Put{std::nullopt, bytes_of(id.stream)}, retried, {}};
    };
    for (int client = 0; client < 40; ++client) {
        story.finish(story.change(0, named(client, false)), without_1);
    }
    story.leave(2);
    story.pass(2 * seat_kept);
    story.come_back(2);
    story.pass(5s);
    CHECK(story.all_vote());
    story.leave(0);
    const std::uint64_t last = story.finish(story.read(1)).version;
    CHECK(story.finish(story.change(1, named(0, true))).version < last);
    story.check();
}

TEST_CASE("a voter answers only under the electorate that it knows", "[quorum][seats]") {
    Story story;
    Effects out;
    const Ballot ballot{64, story.id(1), {1}};
    const Moment now = story.now;
    Registers& voter = story.core(0);
    CHECK(voter.on_prepare(story.id(1), {"r/x", ballot, {}, 1}, now, out) ==
          RequestVerdict::outdated);
    CHECK(voter.on_read(story.id(1), {"r/x", {1}, 1, 1}, now, out) == RequestVerdict::outdated);
    CHECK(voter.acceptor()->promised("r/x").is_zero());
    voter.adopt(voter.electorate().without(story.id(2)), now, out);
    out.clear();
    CHECK(voter.on_prepare(story.id(1), {"r/x", ballot}, now, out) == RequestVerdict::outdated);
    REQUIRE(out.outgoing().size() == 1);
    CHECK(out.outgoing()[0].kind == Kind::electorate);
    CHECK(voter.on_prepare(story.id(1), {"r/x", ballot, {}, 1}, now, out) ==
          RequestVerdict::handled);
}

TEST_CASE("an operation from before its name came free is not applied again by way of a new memory",
          "[quorum][seats]") {
    Story story;
    const Finished put = story.finish(story.put(0, 0, "once"));
    story.leave(2);
    story.finish(story.remove(0, std::nullopt));
    story.pass(3min);
    CHECK(story.names_at(0) == 0);
    story.come_back(2);
    story.pass(5s);
    story.leave(0);
    const Operation again{put.receipt.id, 0, Put{std::nullopt, bytes_of("once")}, true,
                          put.receipt.after};
    CHECK(story.finish(story.change(1, again)).reason == Reason::expired);
    story.check();
}

TEST_CASE("a voter whose disk is lost votes again, with an empty memory", "[quorum][seats]") {
    Story story;
    story.finish(story.put(0, 0, "a"));
    story.settle_down();
    story.lose_disk(2);
    story.come_back(2);
    CHECK_FALSE(story.votes(2));
    story.pass(5s);
    CHECK(story.all_vote());
    story.leave(0);
    CHECK(value_of(story.finish(story.read(2))) == "a");
    story.check();
}

TEST_CASE("who sits is known after a restart of all", "[quorum][seats]") {
    Story story;
    story.finish(story.put(0, 0, "a"));
    story.leave(2);
    story.pass(2 * seat_kept);
    for (const std::size_t node : {0U, 1U}) story.crash(node, story.unsynced(node));
    for (const std::size_t node : {0U, 1U, 2U}) story.restart(node);
    CHECK(story.seated() == 2);
    CHECK(story.votes(2));  // as far as it knows
    story.pass(5s);
    CHECK(story.core(2).electorate().epoch() == 2);
    CHECK(story.all_vote());
    CHECK(value_of(story.finish(story.read(2))) == "a");
    story.check();
}

TEST_CASE("whoever dies after whichever step, the next one goes on from there", "[quorum][seats]") {
    for (std::size_t victim = 0; victim < 3; ++victim) {
        bool died = true;
        int step = 0;
        for (; died; ++step) {
            INFO("voter " << victim << " dies after step " << step);
            Story story;
            const auto without_1 = [&](const Packet& packet) {
                return story.index(packet.from) != 1 && story.index(packet.to) != 1;
            };
            story.finish(story.put(0, 0, "kept"), without_1);
            story.leave(2);
            Steps steps(story, victim, step);
            steps.until([&] { return story.is_up(0) && story.seated() == 2; });
            if (!story.is_up(2)) story.come_back(2);
            died = steps.until([&] { return story.all_vote() && story.seated() == 3; });
            story.pass(1s);
            story.leave(0);
            CHECK(value_of(story.finish(story.read(1))) == "kept");
            story.check();
        }
        CHECK(step > 50);
    }
}

}  // namespace
}  // namespace starling::quorum::seats_test
