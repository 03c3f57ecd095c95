// Consultations and the conflict ladder under faults that need exact timing.
#include "features/consults/calls.hpp"
#include "features/ladder/calls.hpp"
#include "tests/node/ruled_mesh.hpp"

#include <algorithm>
#include <array>
#include <string>

namespace starling::node::ladder_test {
namespace {

using namespace std::chrono_literals;

using Map = Value::Map;

struct Mesh : RuledMesh {
    Mesh()
        : RuledMesh(Map{{"records", Map{{"a/", Map{{"conflicts", Map{{"arbiter", "judge"}}}}}}},
                        {"agents", Map{{"pinned", Map{{"nodes", "elsewhere"}}}}}}) {}

    CallId serve(std::size_t node) { return call(node, ConsultServeAsk{{"judge", "conflict"}}); }

    // Item 0 of a stream is `ready`.
    Consultation item(CallId stream, std::size_t number) {
        const auto found = answer<Consultation>(stream, number);
        REQUIRE(found);
        return *found;
    }

    void collide(const std::string& key) {
        call(0, WriteAsk{{WriteStep::set(key, 1)}, {.agent = "ann"}});
        call(1, WriteAsk{{WriteStep::set(key, 2)}, {.agent = "bob"}});
    }

    Escalation escalation(std::size_t node) {
        const auto page = ask<EscalationPage>(node, EscalationsAsk{});
        REQUIRE(page->escalations.size() == 1);
        return page->escalations.front();
    }
};

TEST_CASE("an agent that attaches late is asked, and answers once", "[node][consults]") {
    Mesh mesh;
    const CallId asking = mesh.call(0, ConsultAsk{"judge", "conflict", "why?", 10min});
    mesh.run(2s);
    mesh.lost = {Kind::consult_opened};
    const CallId stream = mesh.serve(2);
    mesh.run(100ms);
    mesh.lost = {Kind::consult_replied};
    const Consultation request = mesh.item(stream, 1);
    CHECK(request.data == Value("why?"));
    CHECK(mesh.ask<Done>(2, ConsultAnswerAsk{request.id, 1}));
    CHECK(mesh.ask<Done>(2, ConsultAnswerAsk{request.id, 2}).error().name ==
          "consultation_answered");
    mesh.lost.clear();
    CHECK(mesh.answer<Consulted>(asking)->value == Value(1));
    CHECK(mesh.answers(stream).size() == 2);
}

TEST_CASE("a request survives a restart, and is withdrawn from its handler", "[node][consults]") {
    Mesh mesh;
    const CallId before = mesh.serve(2);
    const CallId asking = mesh.call(0, ConsultAsk{"judge", "conflict", {}, 10min});
    const std::string id = mesh.item(before, 1).id;
    mesh.kill(2);
    mesh.start(2);
    const CallId after = mesh.serve(2);
    CHECK(mesh.item(after, 1).id == id);
    mesh.end_call(0, asking);
    CHECK(mesh.item(after, 2).phase == ConsultPhase::withdrawn);
    CHECK(mesh.ask<Done>(2, ConsultAnswerAsk{id}).error().name == "consultation_over");
    CHECK(mesh.ask<Consulted>(0, ConsultAsk{"judge", "conflict", {}, 1s})->end == ConsultEnd::late);
    CHECK(mesh.ask<Consulted>(0, ConsultAsk{"judge", "vote", {}, 1s})->end == ConsultEnd::absent);
    CHECK(mesh.ask<Consultation>(0, ConsultServeAsk{{"pinned", "vote"}}).error().name ==
          "agent_elsewhere");
}

TEST_CASE("a handler that cannot answer now is asked again, and holds no slot meanwhile",
          "[node][consults]") {
    Mesh mesh;
    const CallId stream = mesh.call(2, ConsultServeAsk{{"judge", "vote", "", 1}});
    const CallId asking = mesh.call(0, ConsultAsk{"judge", "vote", {}, 10min});
    const std::string id = mesh.item(stream, 1).id;
    REQUIRE(mesh.ask<Done>(2, ConsultAnswerAsk{id, {}, true, "no model", 20s}));
    mesh.call(0, ConsultAsk{"judge", "vote", {}, 10min});
    const std::string other = mesh.item(stream, 2).id;
    CHECK(other != id);
    REQUIRE(mesh.ask<Done>(2, ConsultAnswerAsk{other, 1}));
    mesh.run(18s);
    CHECK(mesh.answers(stream).size() == 3);
    CHECK(mesh.item(stream, 3).id == id);
    REQUIRE(mesh.ask<Done>(2, ConsultAnswerAsk{id, 2}));
    CHECK(mesh.answer<Consulted>(asking)->value == Value(2));
}

TEST_CASE("a request whose time ends before the next retry fails with the handler's reason",
          "[node][consults]") {
    Mesh mesh;
    const CallId stream = mesh.serve(2);
    const CallId asking = mesh.call(0, ConsultAsk{"judge", "conflict", {}, 10s});
    const std::string id = mesh.item(stream, 1).id;
    REQUIRE(mesh.ask<Done>(2, ConsultAnswerAsk{id, {}, true, "no model", 0s}));
    CHECK(mesh.item(stream, 2).id == id);
    REQUIRE(mesh.ask<Done>(2, ConsultAnswerAsk{id, {}, true, "still no model", 10s}));
    const auto end = mesh.answer<Consulted>(asking);
    CHECK(end->end == ConsultEnd::failed);
    CHECK(end->reason == "still no model");
}

TEST_CASE("the time of a conflict begins when it gets a slot", "[node][consults]") {
    Mesh mesh;
    const CallId stream = mesh.call(2, ConsultServeAsk{{"judge", "conflict", "", 1}});
    mesh.call(0, ConsultAsk{"judge", "conflict", {}, 10min});
    const std::string first = mesh.item(stream, 1).id;
    const CallId waiting = mesh.call(0, ConsultAsk{"judge", "conflict", {}, 500ms});
    mesh.run(6s);
    REQUIRE(mesh.ask<Done>(2, ConsultAnswerAsk{first, 1}));
    CHECK(mesh.item(stream, 2).within > 400ms);
    CHECK(mesh.answer<Consulted>(waiting)->end == ConsultEnd::late);
}

TEST_CASE("a handler is told if its node lacks the requester's state", "[node][consults]") {
    Mesh mesh;
    const bool is_starved = GENERATE(true, false);
    const CallId stream = mesh.serve(2);
    if (is_starved) mesh.starved = {2};
    mesh.call(0, WriteAsk{{WriteStep::set("fact", 1)}});
    mesh.call(0, ConsultAsk{"judge", "conflict", {}, 10s});
    CHECK(mesh.item(stream, 1).behind == is_starved);
}

TEST_CASE("another node continues an escalation whose driver has died", "[node][ladder]") {
    Mesh mesh;
    std::array<CallId, 3> streams{mesh.serve(0), mesh.serve(1), mesh.serve(2)};
    const auto asked = [&] {
        return std::ranges::find_if(streams, [&](CallId s) { return mesh.answers(s).size() > 1; });
    };
    mesh.collide("a/1");
    REQUIRE(mesh.run_until([&] { return asked() != streams.end(); }));
    const auto driver =
        static_cast<std::size_t>(asked() - streams.begin());  // it asks itself first
    streams.at(driver) = {};
    mesh.kill(driver);
    REQUIRE(mesh.run_until([&] { return asked() != streams.end(); }));
    const auto heir = static_cast<std::size_t>(asked() - streams.begin());
    REQUIRE(mesh.ask<Done>(heir, ConsultAnswerAsk{mesh.item(*asked(), 1).id, 3}));
    mesh.start(driver);
    mesh.run(3s);
    for (std::size_t node = 0; node < 3; ++node) {
        CHECK(mesh.entry(node, "a/1").value() == Value(3));
        CHECK_FALSE(mesh.entry(node, "a/1").conflicted);
        CHECK(mesh.escalation(node).state == EscalationState::resolved);
    }
}

TEST_CASE("a resolution does not replace a write that came after the conflict", "[node][ladder]") {
    Mesh mesh;
    const CallId stream = mesh.serve(2);
    mesh.collide("a/1");
    mesh.call(2, ConsultAnswerAsk{mesh.item(stream, 1).id, 3});
    mesh.run(std::chrono::milliseconds{GENERATE(0, 1, 2, 3, 4)});
    REQUIRE(mesh.write(0, "cid", WriteStep::set("a/1", 4)));
    mesh.run(100ms);
    for (std::size_t node = 0; node < 3; ++node) CHECK(mesh.entry(node, "a/1").value() == Value(4));
}

TEST_CASE("of two resolutions at once, one is refused and names the other", "[node][ladder]") {
    Mesh mesh;
    const CallId stream = mesh.serve(2);
    mesh.collide("a/1");
    mesh.item(stream, 1);
    mesh.run(300ms);
    const CallId eva = mesh.call(0, ConflictResolveAsk{"a/1", {.value = 3, .agent = "eva"}});
    const CallId max = mesh.call(1, ConflictResolveAsk{"a/1", {.value = 4, .agent = "max"}});
    const auto by_eva = mesh.answer<Written>(eva);
    const auto by_max = mesh.answer<Written>(max);
    REQUIRE(by_eva.has_value() != by_max.has_value());
    const Error& refusal = by_eva ? by_max.error() : by_eva.error();
    CHECK(refusal.name == "conflict_ended");
    CHECK(refusal.agent == (by_eva ? "eva" : "max"));
    mesh.run(300ms);
    CHECK(mesh.entry(2, "a/1").value() == Value(by_eva ? 3 : 4));
}

TEST_CASE("a node has at most 16 conflicts at one arbiter", "[node][ladder]") {
    Mesh mesh;
    const CallId stream = mesh.call(2, ConsultServeAsk{{"judge", "conflict", "", 256}});
    constexpr std::size_t conflicts = 100;
    for (std::size_t key = 0; key < conflicts; ++key) mesh.collide("a/" + std::to_string(key));
    mesh.run(2s);
    CHECK(mesh.answers(stream).size() - 1 <= 3 * 16);
    for (std::size_t number = 1; number <= conflicts; ++number) {
        mesh.call(2, ConsultAnswerAsk{mesh.item(stream, number).id, 3});
    }
    mesh.run(500ms);
    CHECK(mesh.ask<ContestPage>(0, ContestsAsk{})->contests.empty());
}

}  // namespace
}  // namespace starling::node::ladder_test
