#include "node/founding/founding.hpp"

#include "base/mutant.hpp"
#include "tests/node/founding_world.hpp"

#include <catch2/catch.hpp>

namespace starling::node::founding_test {
namespace {

constexpr std::uint64_t seeds = 1000;
constexpr BootTime start{};

// The process number `run`, on an empty disk.
Founding blank(const std::string& own, std::uint64_t run,
               std::vector<std::string> entries = {"a", "b", "c"}) {
    return {{std::move(entries), founders_max, own, {}, keys_numbered(run), run, {}}, start};
}

// One node that is driven by hand.
struct Asker {
    Founding founding;
    PeerQuery latest{};
    std::optional<Founded> founded{};

    void ask(const Founding& peer, std::uint32_t entry) {
        FoundingEffects effects;
        founding.on_tick(start, effects);
        if (!effects.queries.empty()) latest = effects.queries.back();
        founding.on_report(peer.report({latest.run, latest.round, entry}), start, effects);
        if (!effects.queries.empty()) latest = effects.queries.back();
        founded = effects.founded;
    }
};

// In a real cluster, c could have joined an older mesh after its report, and before b pledged.
bool founds_without_asking_again() {
    Asker a{blank("a", 1)};
    Asker b{blank("b", 2)};
    Asker c{blank("c", 3)};
    a.ask(b.founding, 1);
    a.ask(c.founding, 2);
    c.ask(a.founding, 0);
    a.ask(c.founding, 2);
    b.ask(a.founding, 0);
    a.ask(b.founding, 1);
    if (a.founded) return true;
    a.ask(b.founding, 1);
    a.ask(c.founding, 2);
    CHECK(a.founded.value_or(Founded{}).genesis.voters.size() == 3);
    return false;
}

TEST_CASE("founders create one mesh under partitions, crashes and lost disks", "[node][founding]") {
    std::size_t disks_lost = 0;
    for (std::uint64_t seed = 1; seed <= seeds; ++seed) {
        const Outcome outcome = FoundingWorld(seed).run();
        INFO("seed " << seed);
        REQUIRE(outcome.meshes == 1);
        REQUIRE(outcome.have_all_joined);
        disks_lost += outcome.disks_lost;
    }
    CHECK(disks_lost > seeds);
}

TEST_CASE("the leader founds only after a second round of pledges", "[node][founding]") {
    CHECK_FALSE(founds_without_asking_again());
}

TEST_CASE("a waiting founder names each missing peer and the cause", "[node][founding]") {
    Asker a{blank("a", 1)};
    CHECK(a.founding.waiting_for(start) == "waiting for b (no answer), c (no answer)");
    a.ask(blank("b", 2, {"b", "a", "c"}), 1);
    a.founding.on_other_secret({1, 1, 2}, start);
    CHECK(a.founding.waiting_for(start) ==
          "waiting for b (it has a different list of peers, which begins with b,a,c), "
          "c (it has a different cluster secret)");
    a.ask(blank("c", 3), 2);
    a.ask(blank("c", 3), 1);
    CHECK(a.founding.waiting_for(start) == "waiting for b (this address leads to the node c)");
    CHECK(a.founding.report({}).pledge.empty());
    CHECK(a.founding.waiting_for(start + 1min) == "waiting for b (no answer), c (no answer)");
}

#ifdef STARLING_MUTANTS
TEST_CASE("the simulation finds the mutants of the founding protocol", "[node][founding]") {
    const std::uint32_t mutant = GENERATE(371U, 372U, 373U, 374U, 376U);
    choose_mutant(mutant);
    std::uint64_t seed = 1;
    while (seed <= seeds && FoundingWorld(seed).run().meshes < 2) ++seed;
    choose_mutant(0);
    INFO("mutant " << mutant);
    CHECK(seed <= seeds);
}

TEST_CASE("the scripted run finds a leader that founds after one round", "[node][founding]") {
    choose_mutant(375);
    CHECK(founds_without_asking_again());
    choose_mutant(0);
}
#endif

}  // namespace
}  // namespace starling::node::founding_test
