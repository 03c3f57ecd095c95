// Names that come free: what is dropped when, and what nobody may notice of it.
#include "quorum/freeing.hpp"

#include "tests/quorum/mesh.hpp"

#include <catch2/catch.hpp>

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

namespace starling::quorum::freeing_test {
namespace {

using namespace std::chrono_literals;

constexpr Duration freed_after = limits::ended_name_kept + 300ms;
constexpr Duration looked_after = 2min;  // whatever the place of the voter that does it

struct Story : Mesh {
    explicit Story(std::size_t nodes = 3) : Mesh(nodes) {}

    const CallEnded& cas(std::size_t node, CasRequest request, const std::string& name = "x") {
        at(node).cas(caller(name), std::move(request), now, out);
        after(node);
        return end();
    }

    const CallEnded& put(std::size_t node, const std::string& value,
                         std::optional<std::uint64_t> expected = std::nullopt) {
        return cas(node, {expected, bytes_of(value), {}, false});
    }

    const CallEnded& remove(std::size_t node) {
        return cas(node, {std::nullopt, std::nullopt, {}, false});
    }

    const CallEnded& settle(std::size_t node, const Receipt& receipt) {
        at(node).settle(caller("x"), receipt, now, out);
        after(node);
        return end();
    }

    const CallEnded& read(std::size_t node) {
        at(node).read(caller("x"), now, out);
        after(node);
        return end();
    }

    const CallEnded& acquire(std::size_t node, Duration term) {
        at(node).acquire(caller("door"), {"", "", term}, now, out);
        after(node);
        return end();
    }

    const CallEnded& renew(std::size_t node, std::uint64_t fence) {
        at(node).renew(caller("door"), fence, std::nullopt, now, out);
        after(node);
        return end();
    }

    const CallEnded& release(std::size_t node, std::uint64_t fence) {
        at(node).release(caller("door"), fence, now, out);
        after(node);
        return end();
    }

    // How many names the voters keep, all together.
    std::size_t kept() {
        std::size_t names = 0;
        for (std::size_t node = 0; node < 3; ++node) {
            if (is_up(node)) names += at(node).registers().acceptor()->size();
        }
        return names;
    }

    // Nobody does anything meanwhile.
    void pass(Duration duration) {
        now.boot_time += duration;
        now.wall += duration;
        run(1s);
    }
};

std::uint64_t fence_of(const CallEnded& ended) {
    return std::get<Lease>(ended.snapshot.contents).fence;
}

TEST_CASE("the name of a removed value comes free within seconds", "[quorum][freeing]") {
    Story story;
    story.put(0, "a");
    CHECK(story.kept() == 3);
    story.remove(1);
    CHECK(story.kept() == 3);
    story.run(freed_after);
    CHECK(story.kept() == 0);
    CHECK(story.read(2).version == 0);
}

TEST_CASE("versions rise over the freeing of a name", "[quorum][freeing]") {
    Story story;
    std::uint64_t last = 0;
    for (std::size_t i = 0; i < 6; ++i) {
        const std::uint64_t made = story.put(i % 3, "a").version;
        const std::uint64_t removed = story.remove((i + 1) % 3).version;
        CHECK(made > last);
        CHECK(removed > made);
        last = removed;
        if (i % 2 == 0) story.run(freed_after);
    }
}

TEST_CASE("an absent name takes version 0 and that of its removal, free or not",
          "[quorum][freeing]") {
    for (const bool freed : {false, true}) {
        for (const bool zero : {false, true}) {
            Story story;
            const std::uint64_t live = story.put(0, "a").version;
            const std::uint64_t removed = story.remove(0).version;
            if (freed) story.run(freed_after);
            CHECK(story.put(1, "b", live).reason == Reason::version_mismatch);
            CHECK(story.put(1, "b", zero ? 0 : removed).outcome == Outcome::applied);
            CHECK(story.put(1, "c", zero ? 0 : removed).reason == Reason::version_mismatch);
        }
    }
}

TEST_CASE("a value never has the version of a removal", "[quorum][freeing]") {
    Story story;
    for (int i = 0; i < 200; ++i) CHECK_FALSE(is_removal(story.put(0, "a").version));
    CHECK(is_removal(story.remove(0).version));
}

TEST_CASE("a name stays as long as a voter is away, and is looked after when it is back",
          "[quorum][freeing]") {
    Story story;
    story.put(0, "a");
    story.crash(2);
    story.remove(0);
    story.run(looked_after);
    CHECK(story.kept() == 2);
    story.restart(2);
    story.run(looked_after);
    CHECK(story.kept() == 0);
}

TEST_CASE("a name that is made again at once is not freed", "[quorum][freeing]") {
    Story story;
    story.put(0, "a");
    story.remove(0);
    story.put(1, "b");
    story.run(looked_after);
    CHECK(story.kept() == 3);
    CHECK(story.read(2).version != 0);
}

TEST_CASE("an operation from before its name came free is not done again", "[quorum][freeing]") {
    for (const bool made_again : {false, true}) {
        Story story;
        const Receipt receipt = story.put(0, "a").receipt;
        story.remove(1);
        story.run(freed_after);
        if (made_again) story.put(2, "b");
        const CallEnded& again = story.cas(1, {std::nullopt, bytes_of("a"), receipt, true});
        CHECK(again.outcome == Outcome::unknown);
        CHECK(again.reason == Reason::expired);
        CHECK(story.settle(2, receipt).reason == Reason::expired);
    }
}

TEST_CASE("an operation that its client named is done once within a minute, removed or not",
          "[quorum][freeing]") {
    Story story;
    const CasRequest pay{std::nullopt, bytes_of("a"), Receipt{{"pay-17", 0}, 0}, true};
    const std::uint64_t version = story.cas(0, pay).version;
    story.remove(1);
    story.run(50s);
    CHECK(story.cas(2, pay).version == version);
    CHECK(story.settle(1, *pay.operation).version == version);
    story.run(2 * limits::operation_lifetime + looked_after);
    CHECK(story.kept() == 0);
    CHECK(story.settle(1, *pay.operation).reason == Reason::expired);
}

TEST_CASE("names that came free do not make settling vague for clients that name operations",
          "[quorum][freeing]") {
    Story story;
    story.put(0, "a");
    story.remove(1);
    story.run(freed_after);
    CHECK(story.settle(1, {{"never-done", 0}, 0}).outcome == Outcome::not_applied);
}

TEST_CASE("what was settled as not applied is not applied after the name came free",
          "[quorum][freeing]") {
    Story story;
    const OpId lost{stream_of(story.id(0), {1}), 99};
    CHECK(story.settle(1, {lost, 0}).outcome == Outcome::not_applied);
    story.run(looked_after);
    CHECK(story.kept() == 3);
    story.run(2 * limits::operation_lifetime);
    CHECK(story.kept() == 0);
    CHECK(story.cas(0, {std::nullopt, bytes_of("a"), Receipt{lost, 0}, true}).reason ==
          Reason::expired);
}

TEST_CASE("a released lease comes free, and its fence stays below the next", "[quorum][freeing]") {
    Story story;
    const std::uint64_t fence = fence_of(story.acquire(0, 3s));
    story.release(0, fence);
    story.run(freed_after);
    CHECK(story.kept() == 0);
    CHECK(story.release(0, fence).outcome == Outcome::applied);
    CHECK(story.renew(0, fence).reason == Reason::not_holder);
    CHECK(fence_of(story.acquire(1, 3s)) > fence);
}

TEST_CASE("a lease whose holder died is ended by a voter, and one that is renewed is not",
          "[quorum][freeing]") {
    Story story(6);  // the first five vote
    const std::uint64_t fence = fence_of(story.acquire(5, 20s));
    for (int i = 0; i < 20; ++i) {
        story.run(10s);
        CHECK(story.renew(5, fence).outcome == Outcome::applied);
    }
    story.crash(5);
    story.run(20s);
    CHECK(story.kept() == 3);
    story.run(looked_after);
    CHECK(story.kept() == 0);
    CHECK(fence_of(story.acquire(1, 3s)) > fence);
}

// The change may still arrive, under a round that the voters keep for it as long as the name stays.
TEST_CASE("a name is not freed by who changes it again, even if that is forgotten meanwhile",
          "[quorum][freeing]") {
    World world({3, 3, 27});
    world.finish(world.put(0, 0, "a"));
    world.finish(world.remove(0, std::nullopt));
    world.settle_down();
    const Ticket late = world.put(0, std::nullopt, "b", 50ms);
    world.drop_all();
    world.wait(60ms);
    REQUIRE(world.result(late).outcome == Outcome::unknown);
    for (std::size_t i = 0; i <= limits::registers_remembered; ++i) {
        world.name = "r/" + std::to_string(i);
        world.finish(world.put(0, 0, world.name));
    }
    world.settle_down();
    world.wait(freed_after);
    CHECK(std::ranges::count(world.packets, Kind::purge, &Packet::kind) == 0);
}

TEST_CASE("many names that are over when a voter starts are looked at a few at a time",
          "[quorum][freeing]") {
    Freeing freeing(0, 1);
    constexpr std::size_t many = 10'000;
    for (std::size_t i = 0; i < many; ++i) freeing.note("r/" + std::to_string(i), BootTime{});
    CHECK(freeing.take_due(BootTime{1min}, false).empty());
    CHECK(freeing.take_due(BootTime{2min}, true).size() <= many / 100);
    CHECK(freeing.take_due(BootTime{2min}, true).empty());
    CHECK(freeing.size() >= many - many / 100);
}

}  // namespace
}  // namespace starling::quorum::freeing_test
