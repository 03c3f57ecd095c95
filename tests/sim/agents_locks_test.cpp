// C++ agents that use acts and claims in a simulated mesh with faults.
#include "base/mutant.hpp"
#include "tests/sim/agents_fixture.hpp"
#include <starling/act.hpp>
#include <starling/claim.hpp>

#include <catch2/catch.hpp>

#include <algorithm>
#include <map>
#include <set>
#include <string>

namespace starling::tests::agents_locks_test {
namespace {

const std::string ledger = "starling/test/ledger";  // strict in every mesh

// Claims a folder, books an entry in an act, and begins again. Each note says from when until when
// the agent relied on a lock. Some agents close the stream of their act before they end it.
class Bookkeeper : public Agent {
public:
    void on_start(Ctx& c) override { pause(c); }

private:
    void pause(Ctx& c) {
        c.after(c.random().between(0ms, 300ms), [this, &c] { claim(c); });
    }

    // Half of the agents act under a claim of their own, so that acts compete too.
    void claim(Ctx& c) {
        const bool shares = c.random().chance(1, 2);
        const std::string pattern = shares ? "books/**" : "drafts/" + c.node();
        claim_ = c.follow(calls::claim({.agent = c.node(), .patterns = {pattern}}),
                          [this, &c, shares](const Result<ClaimState>& state) {
                              if (won(state)) return edit(c, shares, *state);
                              if (!is_editing_) pause(c);
                          });
    }

    void edit(Ctx& c, bool shares, const ClaimState& claim) {
        is_editing_ = true;
        if (shares && claim.remaining > 1s) c.note("claim", claim.claim.id);
        c.after(200ms, [this, &c] { act(c); });
    }

    void act(Ctx& c) {
        act_ = c.follow(calls::act(ledger, {.agent = c.node(), .what = "book", .wait = 1s}),
                        [this, &c](const Result<ActState>& state) {
                            if (won(state)) return book(c, *state);
                            if (!is_booking_) done(c);
                        });
    }

    void book(Ctx& c, const ActState& act) {
        is_booking_ = true;
        if (act.remaining > 1s) c.note("act", act.id);
        const auto* before = act.record["entries"].as<std::int64_t>();
        const std::int64_t entries = (before == nullptr ? 0 : *before) + 1;
        c.after(200ms, [this, &c, id = act.id, entries] {
            const bool leaves = c.random().chance(1, 4);
            if (leaves) c.end(act_);
            c.ask(calls::end_act(ledger, id, {Value::Map{{"entries", entries}}}),
                  [this, &c, leaves, entries](const Result<Written>& written) {
                      if (written) c.note(leaves ? "written when lost" : "booked", entries);
                      if (!written && written.error().name == "lease_lost") c.note("lost", 1);
                      done(c);
                  });
        });
    }

    void done(Ctx& c) {
        c.end(act_);
        c.end(claim_);
        is_editing_ = is_booking_ = false;
        pause(c);
    }

    StreamId claim_ = 0;
    StreamId act_ = 0;
    bool is_editing_ = false;
    bool is_booking_ = false;
};

// An agent holds each lock for at least 200 ms after its note, unless its machine is paused, which
// only makes the time longer, or crashes, after which the lease lasts for seconds.
bool are_apart(const sim::View& view, const std::string& name) {
    std::chrono::nanoseconds last = -1s;
    for (const sim::Note& note : view.notes()) {
        if (note.name != name) continue;
        if (note.at - last < 150ms) return false;
        last = note.at;
    }
    return true;
}

bool are_entries_unique(const sim::View& view) {
    std::set<std::int64_t> seen;
    return std::ranges::all_of(view.notes(), [&](const sim::Note& note) {
        return note.name != "booked" || seen.insert(*note.value.as<std::int64_t>()).second;
    });
}

sim::Report keep_books(std::uint64_t seed) {
    sim::World world({.nodes = 3, .seed = seed, .duration = 30s});
    world.spawn<Bookkeeper>(6);
    world.always("claims do not overlap", [](const auto& v) { return are_apart(v, "claim"); });
    world.always("acts are exclusive", [](const auto& v) { return are_apart(v, "act"); });
    world.always("each act sees the one before", are_entries_unique);
    world.always("a lost act writes nothing",
                 [](const sim::View& v) { return v.sum("written when lost") == 0; });
    const auto report = world.run();
    REQUIRE(report);
    return *report;
}

TEST_CASE("acts and claims exclude other agents under faults", "[sim][agents][locks]") {
    const sim::Report report = keep_books(GENERATE(1U, 2U, 3U));
    INFO(report.text());
    CHECK(report.ok());
    CHECK(report.faults > 0);
    for (const char* name : {"claim", "act", "booked", "lost"}) {
        INFO(name);
        CHECK(times(report, name).size() >= 3);
    }
}

#ifdef STARLING_MUTANTS
TEST_CASE("an agent's rules find a mutant of each lock service", "[sim][agents][locks]") {
    const auto [mutant, rule] = GENERATE(table<std::uint32_t, std::string>(
        {{251U, "a lost act writes nothing"}, {252U, "claims do not overlap"}}));
    choose_mutant(mutant);
    bool is_found = false;
    for (std::uint64_t seed = 1; seed <= 10 && !is_found; ++seed) {
        const auto broken = keep_books(seed).broken;
        is_found = std::ranges::find(broken, rule, &sim::BrokenRule::rule) != broken.end();
    }
    choose_mutant(0);
    CHECK(is_found);
}
#endif

}  // namespace
}  // namespace starling::tests::agents_locks_test
