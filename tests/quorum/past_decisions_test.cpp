// Closed decisions: how long they stay readable, and what happens when their name is used again.
#include "quorum/past_decisions.hpp"

#include "tests/quorum/mesh.hpp"

#include <catch2/catch.hpp>

#include <string>
#include <utility>
#include <vector>

namespace starling::quorum::past_decisions_test {
namespace {

using namespace std::chrono_literals;

using Names = std::vector<std::string>;

constexpr Duration day = 24h;

struct Story : Mesh {
    Story() : Mesh(3) {}

    void start_proposal(std::size_t node, const std::string& question, const std::string& name) {
        Decision decision;
        decision.question = question;
        decision.options = {"here", "there"};
        decision.electors = {id(0)};
        decision.duration = 1h;
        at(node).propose(caller(name), decision, now, out);
        after(node);
    }

    Reason propose(std::size_t node, const std::string& question,
                   const std::string& name = "lunch") {
        start_proposal(node, question, name);
        return end().reason;
    }

    Reason vote(DecisionState seen = DecisionState::open) {
        at(0).vote(caller("lunch"), {1, "ann", "it is near"}, now, out, seen);
        after(0);
        return end().reason;
    }

    // Opens and closes the decision "lunch"; returns the name that its copy will have.
    std::string decide(const std::string& question) {
        REQUIRE(propose(0, question) == Reason::none);
        REQUIRE(vote() == Reason::none);
        std::string copy = superseded_name("lunch", end().snapshot.wall_ms);
        run(5s);
        return copy;
    }

    // The question and the outcome, or "gone".
    std::string show(const std::string& name = "lunch") {
        at(2).show_decision(caller(name), false, now, out);
        after(2);
        const auto* decision = std::get_if<Decision>(&end().snapshot.contents);
        if (decision == nullptr) return "gone";
        if (decision->state == DecisionState::open) return decision->question + " open";
        return decision->question + " " + decision->options[decision->outcome];
    }

    Names list(bool all) {
        at(2).list(caller(""), {Holding::decision, {}, 256, all}, now, out);
        after(2);
        return end().page.names;
    }

    // Lets time pass, and then long enough for every voter to look at what is due.
    void pass(Duration duration) {
        now.boot_time += duration;
        now.wall += duration;
        run(2min);
    }

    void restart_all() {
        for (const std::size_t node : {0U, 1U, 2U}) {
            crash(node);
            restart(node);
        }
    }

    void restart_with_clock_ahead(std::size_t node, Duration ahead) {
        crash(node);
        const WallTime right = std::exchange(now.wall, now.wall + ahead);
        restart(node);
        now.wall = right;
    }
};

TEST_CASE("a closed decision is readable for 400 days, across restarts", "[quorum][decision]") {
    Story story;
    story.decide("where?");
    story.pass(3 * day);
    CHECK(story.show() == "where? there");
    story.restart_all();
    story.pass(396 * day);
    CHECK(story.show() == "where? there");
    CHECK(story.list(false).empty());
    CHECK(story.list(true) == Names{"lunch"});
    story.pass(day);
    CHECK(story.show() == "gone");
    CHECK(story.at(0).registers().acceptor()->bytes() == 0);
}

TEST_CASE("the name of a decision is free after 24 hours, across restarts", "[quorum][decision]") {
    Story story;
    story.decide("where?");
    story.pass(23h);
    story.restart_all();
    CHECK(story.propose(1, "again?") == Reason::exists);
    CHECK(story.list(false) == Names{"lunch"});
    story.pass(1h);
    CHECK(story.propose(1, "again?") == Reason::none);
    CHECK(story.show() == "again? open");
    CHECK(story.propose(2, "a third time?") == Reason::exists);
}

TEST_CASE("a decision stays readable after its name is reused", "[quorum][decision]") {
    Story story;
    const std::string monday = story.decide("monday?");
    story.pass(day);
    const std::string tuesday = story.decide("tuesday?");
    story.pass(day);
    story.decide("wednesday?");
    story.restart_all();
    CHECK(story.show() == "wednesday? there");
    CHECK(story.show(monday) == "monday? there");
    CHECK(story.show(tuesday) == "tuesday? there");
    CHECK(story.list(false) == Names{"lunch"});
    CHECK(story.list(true) == Names{"lunch", monday, tuesday});
    story.pass(2 * day);
    CHECK(story.propose(1, "over the copy?", monday) == Reason::exists);
}

TEST_CASE("of two proposals that reuse a name at once, one opens", "[quorum][decision]") {
    Story story;
    const std::string monday = story.decide("monday?");
    story.pass(day);
    story.start_proposal(1, "one?", "lunch");
    const CallId one = story.latest();
    const Reason other = story.propose(2, "other?");
    const bool one_won = story.end_of(one).reason == Reason::none;
    CHECK((one_won ? other : story.end_of(one).reason) == Reason::exists);
    CHECK(story.show() == (one_won ? "one? open" : "other? open"));
    CHECK(story.list(true) == Names{"lunch", monday});
}

TEST_CASE("a crash at any step of reusing a name loses no outcome", "[quorum][decision]") {
    for (Duration until = 0ms; until < 16ms; until += 1ms) {
        Story story;
        const std::string monday = story.decide("monday?");
        story.pass(day);
        story.start_proposal(1, "tuesday?", "lunch");
        story.run(until);
        story.crash(1);
        CHECK((story.show() == "monday? there" || story.show(monday) == "monday? there"));
    }
}

TEST_CASE("a copy does not overwrite a decision that has its name", "[quorum][decision]") {
    Story story;
    const std::string taken = story.decide("monday?");
    story.pass(day);
    REQUIRE(story.propose(1, "unrelated?", taken) == Reason::none);
    REQUIRE(story.propose(1, "tuesday?") == Reason::none);
    CHECK(story.show(taken) == "unrelated? open");
    CHECK(story.show(story.list(true).back()) == "monday? there");
}

TEST_CASE("a vote for a closed decision does not count in its successor", "[quorum][decision]") {
    Story story;
    story.decide("monday?");
    CHECK(story.vote(DecisionState::decided) == Reason::none);  // a repetition
    story.pass(day);
    REQUIRE(story.propose(1, "tuesday?") == Reason::none);
    CHECK(story.vote(DecisionState::decided) == Reason::closed);
    CHECK(story.show() == "tuesday? open");
}

TEST_CASE("one wrong clock neither frees a decision's name nor deletes it", "[quorum][decision]") {
    for (const std::size_t wrong : {0U, 1U, 2U}) {
        Story story;
        story.decide("where?");
        story.restart_with_clock_ahead(wrong, 500 * day);
        story.run(2min);
        CHECK(story.show() == "where? there");
        CHECK(story.propose(wrong, "again?") == Reason::exists);
        story.pass(2 * day);
        CHECK(story.show() == "where? there");
    }
}

TEST_CASE("retention shrinks to a day as decisions fill half of the table", "[quorum][decision]") {
    CHECK(decision_retention(0, 400) == 400 * day);
    CHECK(decision_retention(100, 400) == 400 * day);
    CHECK(decision_retention(150, 400) == 200 * day + 12h);
    CHECK(decision_retention(200, 400) == day);
    CHECK(decision_retention(400, 400) == day);
}

TEST_CASE("the name of a copy has the closing time and is a valid name", "[quorum][decision]") {
    CHECK(superseded_name("ship", 1'772'357'405'999) == "ship@2026-03-01T09:30:05Z");
    CHECK(superseded_name("ship", ~0ULL) == "ship@9999-12-31T23:59:59Z");
    std::string long_name;
    while (long_name.size() < limits::key_bytes) long_name += "é";
    CHECK(superseded_name(long_name, 0) == long_name.substr(0, 234) + "@1970-01-01T00:00:00Z");
}

}  // namespace
}  // namespace starling::quorum::past_decisions_test
