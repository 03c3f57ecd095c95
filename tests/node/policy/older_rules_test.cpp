// A node whose copy of the policy is out of date, and who may change the policy.
#include "node/calls/agreement.hpp"
#include "node/calls/state.hpp"
#include "node/policy/policy.hpp"
#include "tests/node/ruled_mesh.hpp"
#include <starling/policy.hpp>

#include <catch2/catch.hpp>

#include <string>
#include <utility>
#include <vector>

namespace starling::node::older_rules_test {
namespace {

using namespace std::chrono_literals;

using Map = Value::Map;
using List = Value::List;

const std::string acme = "customer/acme";
const std::string policy(policy_key);
const Value won = Map{{"deal", "won"}};
const Value open_rules = Map{{"records", Map{{"customer/", Map{{"strict", true}}}}}};
const Value owned = Map{{"strict", true}, {"owners", Map{{"deal", "sales"}}}};
const Value tight_rules = Map{{"records", Map{{"customer/", owned}}},
                              {"agents", Map{{"sales", Map{{"nodes", List{"house-0"}}}}}},
                              {"may_apply", List{"eva"}}};

// Node 2 missed the newer policy.  It reaches the other voters, and no copy comes to it.
struct Behind : RuledMesh {
    Behind() : RuledMesh(open_rules) {
        REQUIRE(write(0, "sales", WriteStep::set(acme, won)));
        run(10ms);
        deaf = starved = {2};
        const WriteAsk apply{{WriteStep::set(policy, tight_rules)}, {.within = 50ms}};
        REQUIRE(ask<Written>(0, apply).error().name == "copies_missing");
        deaf.clear();
        REQUIRE(entry(2, policy).value() == open_rules);
    }

    CallId begin(const std::string& agent, WriteStep step) {
        return call(2, WriteAsk{{std::move(step)}, {.agent = agent}});
    }

    // The majority holds this value and every node shows it, once node 2 has caught up.
    void check_stands(const std::string& key, const Value& value) {
        starved.clear();
        run(3s);
        for (std::size_t node = 0; node < 3; ++node) {
            REQUIRE(ask<EntryPage>(node, LatestAsk{key, 1s}));
            CHECK(entry(node, key).value() == value);
        }
    }
};

const std::vector<std::pair<std::string, WriteStep>> forbidden{
    {"product", WriteStep::patch(acme, Map{{"deal", "lost"}})},
    {"product", WriteStep::set(acme, Map{})},
    {"product", WriteStep::del(acme)},
    {"sales", WriteStep::patch(acme, Map{{"deal", "lost"}})},  // from another node than its own
};

TEST_CASE("what newer rules forbid is not agreed for a node with older ones", "[node][rules]") {
    const auto& [agent, step] = forbidden[GENERATE(range(std::size_t{0}, forbidden.size()))];
    const Duration behind = GENERATE(Duration{20ms}, Duration{6s});
    CAPTURE(agent, name_of(step.action), behind.count());
    Behind mesh;
    const CallId call = mesh.begin(agent, step);
    mesh.run(behind);
    mesh.starved.clear();
    const auto written = mesh.answer<Written>(call);
    REQUIRE_FALSE(written);
    CHECK(written.error().changed == Changed::no);
    mesh.check_stands(acme, won);
}

TEST_CASE("ten thousand foreign writes of a node with older rules reach no node",
          "[node][rules][bulk]") {
    constexpr std::size_t at_once = 50;
    Behind mesh;
    std::size_t taken = 0;
    for (std::size_t tried = 0; tried < 10'000; tried += at_once) {
        std::vector<CallId> calls;
        for (std::size_t i = tried; i < tried + at_once; ++i) {
            const auto& [agent, step] = forbidden[i % forbidden.size()];
            calls.push_back(mesh.call(2, WriteAsk{{step}, {.agent = agent, .within = 20ms}}));
        }
        for (const CallId call : calls) taken += mesh.answer<Written>(call) ? 1U : 0U;
    }
    CHECK(taken == 0);
    CHECK(mesh.entry(2, policy).value() == open_rules);
    mesh.check_stands(acme, won);
}

TEST_CASE("what newer rules allow is agreed once the node has them", "[node][rules]") {
    Behind mesh;
    const CallId call = mesh.begin("product", WriteStep::patch(acme, Map{{"plan", 1}}));
    mesh.run(20ms);
    mesh.starved.clear();
    CHECK(mesh.answer<Written>(call));
    mesh.check_stands(acme, Map{{"deal", "won"}, {"plan", 1}});
}

TEST_CASE("a node with older rules does not replace the newer ones", "[node][rules]") {
    Behind mesh;
    const auto written =
        mesh.answer<Written>(mesh.begin("mallory", WriteStep::set(policy, open_rules)));
    REQUIRE_FALSE(written);
    CHECK(written.error().name == "conflict");
    mesh.check_stands(policy, tight_rules);
}

TEST_CASE("a stored condition without a closing quote keeps its meaning", "[node][rules]") {
    const auto text = GENERATE(as<std::string>(), R"(.ticket."by hand == 1)", R"(.ticket and ."a)");
    const Value rules =
        Map{{"strict", true}, {"defer", List{Map{{"to", "support"}, {"while", text}}}}};
    const Value document = Map{{"records", Map{{"customer/", rules}}}};
    const auto stored = Policy::parse(document);
    REQUIRE(stored);
    CHECK(stored->deferral(acme, "sales", Map{{"ticket", 7}}) != nullptr);
    CHECK(stored->deferral(acme, "sales", won) == nullptr);
    CHECK(policy_warnings(document).at(0).blocks_apply);
}

TEST_CASE("the root key changes the policy, once for each signature", "[node][rules]") {
    RuledMesh mesh(tight_rules);
    const std::string first = mesh.entry(1, policy).version;
    const auto apply = [&](const Value& rules, const std::string& version, const SigningKey& key) {
        WriteAsk ask{{WriteStep::set(policy, rules)}};
        ask.steps.front().if_version = version;
        ask.options.root_signature = key.sign(policy_domain, signed_part(open_rules, first)).hex();
        const auto written = mesh.ask<Written>(1, ask);
        return written ? "applied" : written.error().name;
    };
    const SigningKey root = Village::root_key();
    CHECK(mesh.write(1, "ann", WriteStep::set(policy, open_rules)).error().name == "not_owner");
    CHECK(apply(open_rules, first, SigningKey(SigningKey::Seed{})) == "root_key_foreign");
    CHECK(apply(Map{}, first, root) == "root_key_foreign");
    CHECK(apply(open_rules, first, root) == "applied");
    REQUIRE(mesh.write(0, "ann", WriteStep::set(policy, tight_rules)));
    CHECK(apply(open_rules, first, root) == "conflict");
    CHECK(apply(open_rules, mesh.entry(1, policy).version, root) == "root_key_foreign");
    mesh.run(10ms);
    CHECK(mesh.entry(2, policy).value() == tight_rules);
}

TEST_CASE("the commands of registers do not change the policy", "[node][rules]") {
    RuledMesh mesh(tight_rules);
    RegisterCasAsk cas;
    cas.name = policy;
    cas.value = Value(Map{});
    const auto changed = mesh.ask<RegisterState>(1, cas);
    REQUIRE_FALSE(changed);
    CHECK(changed.error().name == "strict_key");
}

}  // namespace
}  // namespace starling::node::older_rules_test
