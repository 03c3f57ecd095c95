// Acts, owners and the other rules of a mesh: alike at every node, whatever fails.
#include "node/calls/state.hpp"
#include "node/policy/policy.hpp"
#include "tests/node/ruled_mesh.hpp"

#include <catch2/catch.hpp>

#include <string>
#include <utility>
#include <vector>

namespace starling::node::acts_test {
namespace {

using namespace std::chrono_literals;

using Map = Value::Map;
using List = Value::List;

const std::string acme = "customer/acme";

Value rules() {
    const Value deferral = Map{{"agents", "*"}, {"to", "support"}, {"while", ".ticket"}};
    const Value owners = Map{{"deal_stage", "sales"}, {"ticket", "support"}};
    return Map{
        {"records",
         Map{{"customer/", Map{{"strict", true}, {"owners", owners}, {"defer", List{deferral}}}}}},
        {"agents", Map{{"auditor", Map{{"nodes", List{"nobody"}}}}}}};
}

struct Mesh : RuledMesh {
    explicit Mesh(const Value& policy = rules()) : RuledMesh(policy) {}

    Entry entry(std::size_t node, const std::string& key = acme) {
        return RuledMesh::entry(node, key);
    }

    Value value(std::size_t node, const std::string& key = acme) {
        return entry(node, key).value();
    }
};

TEST_CASE("an act writes its fields as it ends, and others write meanwhile", "[node][acts]") {
    Mesh mesh;
    REQUIRE(mesh.write(0, "sales", WriteStep::begin(acme, "a"), "upsell"));
    const Entry begun = mesh.entry(1);
    REQUIRE(begun.acts.size() == 1);
    CHECK(begun.acts.front().runs);
    CHECK(begun.acts.front().agent == "sales");
    CHECK(begun.acts.front().what == "upsell");
    REQUIRE(mesh.write(1, "product", WriteStep::patch(acme, Map{{"features", 2}})));
    REQUIRE(mesh.write(0, "sales", WriteStep::end(acme, "a", Map{{"deal_stage", "won"}})));
    for (std::size_t node = 0; node < 3; ++node) {
        CHECK(mesh.value(node) == Value(Map{{"deal_stage", "won"}, {"features", 2}}));
        CHECK(mesh.entry(node).acts.empty());
    }
}

TEST_CASE("an act that names a field another agent changed ends with a conflict", "[node][acts]") {
    const Value address = Map{{"city", "Bonn"}, {"zip", 1}};
    const Value before = Map{{"credit", 0.0}, {"address", address}};
    const auto [other, changes] = GENERATE_COPY(table<WriteStep, Value>({
        {WriteStep::patch(acme, Map{{"credit", 500}}), Map{{"credit", 90}, {"spent", true}}},
        {WriteStep::patch(acme, Map{{"credit", 90}}), Map{{"credit", 90}}},
        {WriteStep::patch(acme, Map{{"credit", -0.0}}), Map{{"credit", 90}}},
        {WriteStep::patch(acme, Map{{"credit", Value()}}), Map{{"credit", 90}}},
        {WriteStep::patch(acme, Map{{"credit", 500}}), Map{{"credit", Value()}}},
        {WriteStep::patch(acme, Map{{"absent", 1}}), Map{{"absent", 2}}},
        {WriteStep::patch(acme, Map{{"address", Map{{"zip", 2}}}}), Map{{"address", address}}},
        {WriteStep::patch(acme, Map{{"note", 1}}), "replaces the record"},
        {WriteStep::set(acme, Map{{"address", address}}), Map{{"credit", 90}}},
        {WriteStep::set(acme, "no fields"), Map{{"absent", 1}}},
        {WriteStep::del(acme), Map{{"absent", 1}}},
    }));
    Mesh mesh;
    REQUIRE(mesh.write(0, "sales", WriteStep::set(acme, before)));
    REQUIRE(mesh.write(0, "sales", WriteStep::begin(acme, "a"), "spend"));
    REQUIRE(mesh.write(1, "billing", other));
    const Entry written = mesh.entry(2);
    for (const std::size_t node : {0U, 0U, 2U}) {  // a retry gets the same response
        const auto ended = mesh.write(node, "sales", WriteStep::end(acme, "a", changes));
        REQUIRE_FALSE(ended);
        CHECK(ended.error().name == "conflict");
        CHECK(ended.error().changed == Changed::no);
        CHECK_THAT(ended.error().message, Catch::Contains("during the act"));
    }
    CHECK(mesh.entry(2).version == written.version);
    REQUIRE(mesh.write(2, "sales", WriteStep::begin(acme, "b"), "spend again"));
    const Entry next = mesh.entry(2);
    REQUIRE(next.acts.size() == 2);
    CHECK((next.acts.front().id == "a" && !next.acts.front().runs));
    CHECK(mesh.write(2, "sales", WriteStep::end(acme, "b", changes)));
}

TEST_CASE("other fields, identical values and the agent's own writes do not conflict with an act",
          "[node][acts]") {
    Mesh mesh;
    REQUIRE(mesh.write(0, "sales", WriteStep::set(acme, Map{{"credit", 100}})));
    REQUIRE(mesh.write(0, "sales", WriteStep::begin(acme, "a"), "spend"));
    REQUIRE(mesh.write(1, "billing", WriteStep::set(acme, Map{{"credit", 100}, {"note", 1}})));
    REQUIRE(mesh.write(2, "sales", WriteStep::patch(acme, Map{{"credit", 0}})));
    const WriteStep end = WriteStep::end(acme, "a", Map{{"credit", 90}});
    const auto ended = mesh.write(0, "sales", end);
    REQUIRE(ended);
    CHECK(mesh.value(1) == Value(Map{{"credit", 90}, {"note", 1}}));
    REQUIRE(mesh.write(1, "billing", WriteStep::patch(acme, Map{{"credit", 500}})));
    mesh.run(10ms);
    CHECK(mesh.write(2, "sales", end).value().version == ended->version);
    CHECK(mesh.value(1) == Value(Map{{"credit", 500}, {"note", 1}}));
}

TEST_CASE("an act detects a change by an unnamed agent, also after a restart", "[node][acts]") {
    Mesh mesh;
    REQUIRE(mesh.write(0, "", WriteStep::begin(acme, "a"), "spend"));
    REQUIRE(mesh.write(1, "", WriteStep::patch(acme, Map{{"credit", 500}})));
    for (std::size_t node = 0; node < 3; ++node) mesh.kill(node);
    for (std::size_t node = 0; node < 3; ++node) mesh.start(node);
    mesh.run(5s);
    const auto ended = mesh.write(0, "", WriteStep::end(acme, "a", Map{{"credit", 90}}));
    REQUIRE_FALSE(ended);
    CHECK(ended.error().name == "conflict");
    CHECK(mesh.write(0, "", WriteStep::end(acme, "a")));  // it names no field
}

TEST_CASE("tracking changed fields never makes a write too large", "[node][acts]") {
    Mesh mesh;
    const std::string name(40'000, 'n');
    REQUIRE(mesh.write(0, "sales", WriteStep::begin(acme, "a"), "spend"));
    REQUIRE(mesh.write(1, "billing", WriteStep::patch(acme, Map{{name, 1}})));
    const auto ended = mesh.write(0, "sales", WriteStep::end(acme, "a", Map{{name, 2}}));
    REQUIRE_FALSE(ended);
    CHECK(ended.error().name == "conflict");
}

TEST_CASE("an act that announces a change of another agent's field does not begin",
          "[node][acts]") {
    Mesh mesh;
    WriteStep begin = WriteStep::begin(acme, "a");
    begin.value = Map{{"ticket", 1}};
    const auto refused = mesh.write(0, "sales", begin);
    REQUIRE_FALSE(refused);
    CHECK((refused.error().name == "not_owner" && refused.error().rule == "ticket"));
    begin.value = Map{{"deal_stage", "won"}};
    REQUIRE(mesh.write(0, "sales", begin));
    CHECK(mesh.value(1).is_null());
}

TEST_CASE("an act that fails leaves nothing behind", "[node][acts]") {
    Mesh mesh;
    REQUIRE(mesh.write(0, "sales", WriteStep::begin(acme, "a"), "upsell"));
    REQUIRE(mesh.write(0, "sales", WriteStep::fail(acme, "a")));
    CHECK(mesh.entry(1).version.empty());
    REQUIRE(mesh.write(2, "sales", WriteStep::patch(acme, Map{{"deal_stage", "new"}})));
    REQUIRE(mesh.write(0, "sales", WriteStep::begin(acme, "b"), "upsell"));
    REQUIRE(mesh.write(0, "sales", WriteStep::fail(acme, "b")));
    CHECK(mesh.value(1) == Value(Map{{"deal_stage", "new"}}));
}

TEST_CASE("an act whose agent died is told to the next one, once", "[node][acts]") {
    Mesh mesh;
    REQUIRE(mesh.write(0, "sales", WriteStep::begin(acme, "a"), "upsell"));
    REQUIRE(mesh.write(1, "marketing", WriteStep::begin(acme, "b"), "newsletter"));
    const Entry second = mesh.entry(2);
    REQUIRE(second.acts.size() == 2);
    CHECK_FALSE(second.acts.front().runs);
    CHECK(second.acts.front().what == "upsell");
    const auto late = mesh.write(0, "sales", WriteStep::end(acme, "a", Map{{"mail", "sent"}}));
    REQUIRE_FALSE(late);
    CHECK(late.error().name == "act_over");
    REQUIRE(mesh.write(1, "marketing", WriteStep::end(acme, "b", Map{{"newsletter", true}})));
    CHECK(mesh.value(0) == Value(Map{{"newsletter", true}}));
    CHECK(mesh.entry(0).acts.empty());
}

TEST_CASE("a rule lets another agent go first, and that one is not bound by it", "[node][acts]") {
    Mesh mesh;
    REQUIRE(mesh.write(1, "support", WriteStep::patch(acme, Map{{"ticket", 0}})));
    mesh.run(10ms);
    const auto refused = mesh.write(2, "sales", WriteStep::begin(acme, "a"), "upsell");
    REQUIRE_FALSE(refused);
    CHECK(refused.error().name == "deferred");
    CHECK(refused.error().agent == "support");
    CHECK(refused.error().rule == ".ticket");
    CHECK(mesh.entry(0).acts.empty());
    REQUIRE(mesh.write(1, "support", WriteStep::begin(acme, "b"), "answer"));
    REQUIRE(mesh.write(1, "support", WriteStep::end(acme, "b", Map{{"ticket", Value()}})));
    CHECK(mesh.write(2, "sales", WriteStep::begin(acme, "c"), "upsell"));
}

TEST_CASE("only its owner changes or removes a field, whatever the write", "[node][acts]") {
    Mesh mesh;
    REQUIRE(mesh.write(0, "sales", WriteStep::set(acme, Map{{"deal_stage", "won"}})));
    mesh.run(10ms);
    for (const WriteStep& step :
         {WriteStep::patch(acme, Map{{"deal_stage", "lost"}}), WriteStep::set(acme, Map{}),
          WriteStep::del(acme), WriteStep::set(acme, "a text")}) {
        const auto refused = mesh.write(1, "product", step);
        REQUIRE_FALSE(refused);
        CHECK(refused.error().name == "not_owner");
        CHECK(refused.error().agent == "sales");
        CHECK(refused.error().rule == "deal_stage");
    }
    REQUIRE(mesh.write(1, "product", WriteStep::patch(acme, Map{{"features", 1}})));
    CHECK(mesh.value(2) == Value(Map{{"deal_stage", "won"}, {"features", 1}}));
    CHECK(mesh.write(0, "auditor", WriteStep::patch(acme, Map{{"audited", 1}})).error().name ==
          "agent_elsewhere");
    CHECK(mesh.write(0, "sales", WriteStep::begin("note/a", "x")).error().name == "key_not_strict");
}

// Whoever was away when the rules changed has older ones for a moment.
TEST_CASE("a node with older rules changes nothing by them", "[node][acts]") {
    const Value open = Map{{"records", Map{{"customer/", Map{{"strict", true}}}}}};
    for (int round = 0; round < 20; ++round) {
        Mesh mesh(open);
        REQUIRE(mesh.write(0, "sales", WriteStep::set(acme, Map{{"deal_stage", "won"}})));
        mesh.run(10ms);
        mesh.kill(2);
        mesh.run(100ms);
        WriteAsk apply;
        apply.steps.push_back(WriteStep::set(std::string(policy_key), rules()));
        apply.options.within = 1s;
        const CallId applied = mesh.call(0, apply);
        mesh.run(2s);
        (void)mesh.answer<Written>(applied);
        mesh.start(2);
        mesh.run(Duration{1ms} * round);
        const auto foreign =
            mesh.write(2, "product", WriteStep::patch(acme, Map{{"deal_stage", 0}}));
        CHECK_FALSE(foreign);
        mesh.run(1s);
        CHECK(mesh.value(0) == Value(Map{{"deal_stage", "won"}}));
    }
}

TEST_CASE("a policy with a field that this version does not know is refused", "[node][acts]") {
    const auto fault = [](const Value& records) {
        const auto policy = Policy::parse(Map{{"records", records}});
        return policy ? std::string() : policy.error().message;
    };
    const auto about = [&](const std::string& field, const Value& value, bool strict = true) {
        return fault(Map{{"c/", Map{{"strict", strict}, {field, value}}}});
    };
    CHECK(about("owners", "sales").empty());
    CHECK(about("owners", "sales", false).empty());
    CHECK(about("owners", Map{{"a", "sales"}}, false).starts_with("records.c/.owners: "));
    CHECK(about("conflicts", Map{{"merge", "owner"}}).starts_with("records.c/.conflicts.owner: "));
    CHECK(about("owners", 3).starts_with("records.c/.owners: "));
    CHECK(about("contract", "a").starts_with("records.c/.contract: "));
    CHECK(about("defer", List{Map{{"to", "a"}}}).starts_with("records.c/.defer: "));
    CHECK(about("defer", List{Map{{"to", "a"}, {"while", "x"}}})
              .starts_with("records.c/.defer.while"));
    CHECK(about("conflicts", Map{{"merge", "latest"}}, false).empty());
    CHECK(about("conflicts", Map{{"merge", "most"}}).starts_with("records.c/.conflicts.merge: "));
    CHECK_FALSE(Policy::parse(Map{{"limits", Map{}}}));
}

TEST_CASE("concurrent values are listed alike at all nodes until the next write", "[node][acts]") {
    Mesh mesh;
    const auto draft = [&](std::size_t node, const std::string& text) {
        WriteAsk ask;
        ask.steps.push_back(WriteStep::set("draft/a", text));
        return mesh.call(node, ask);
    };
    const CallId one = draft(0, "zero");
    const CallId two = draft(1, "one");
    REQUIRE(mesh.answer<Written>(one));
    REQUIRE(mesh.answer<Written>(two));
    mesh.run(100ms);
    const auto contests = [&](std::size_t node) {
        const auto page = mesh.ask<ContestPage>(node, ContestsAsk{"draft/", ""});
        REQUIRE(page);
        return page->contests;
    };
    for (std::size_t node = 0; node < 3; ++node) {
        REQUIRE(contests(node).size() == 1);
        const Contest contest = contests(node).front();
        CHECK(contest.key == "draft/a");
        REQUIRE(contest.values.size() == 2);
        CHECK(contest.values[0].version == contests(0).front().values[0].version);
        CHECK(contest.values[0].value == mesh.value(node, "draft/a"));
    }
    mesh.kill(1);
    mesh.start(1);
    CHECK(contests(1).size() == 1);
    mesh.run(1s);
    REQUIRE(mesh.write(2, "eva", WriteStep::set("draft/a", "one")));
    mesh.run(1s);
    for (std::size_t node = 0; node < 3; ++node) CHECK(contests(node).empty());
}

}  // namespace
}  // namespace starling::node::acts_test
