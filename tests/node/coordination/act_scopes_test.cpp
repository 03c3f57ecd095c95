// Which writes are an act's own: by its scope, or by its agent's name if it has none.
#include "node/calls/locks.hpp"
#include "tests/node/calling_village.hpp"

#include <catch2/catch.hpp>

#include <string>

namespace starling::node::act_scopes_test {
namespace {

using Map = Value::Map;

const std::string account = "account/a";

struct Billing : CallingVillage {
    Billing() : CallingVillage(3) {
        const Value policy = Map{{"records", Map{{"account/", Map{{"strict", true}}}}}};
        value(0, WriteAsk{{WriteStep::set("starling/policy", policy)}});
    }

    template <class Ask>
    CallId call_in(std::size_t node, const CallContext& context, const Ask& ask) {
        return call_bytes(node, with_context(context, request_bytes(ask)));
    }

    ActState begin(const std::string& scopes) {
        const ActAsk act{account, {.agent = "billing", .id = "fee"}};
        const auto begun = answer<ActAnswer>(call_in(0, {.act = scopes}, act));
        REQUIRE(begun.value().state.won());
        return begun->state;
    }

    void deposit(const CallContext& context, bool is_transaction = false) {
        const WriteAsk write{{WriteStep::patch(account, Map{{"credit", 500}})},
                             {.agent = "billing"},
                             is_transaction};
        REQUIRE(answer<Written>(call_in(1, context, write)));
    }

    // The name of the error, or nothing.
    std::string end() {
        const auto ended = result(0, ActEndAsk{account, "fee", {Map{{"credit", 90}}}});
        return ended ? "" : ended.error().name;
    }
};

TEST_CASE("only a write with the scope of an act is its own", "[node][acts]") {
    const auto [of_act, of_write, error] = GENERATE(table<std::string, std::string, std::string>({
        {"a", "a", ""},
        {"a", "inner, a", ""},
        {"a,outer", "outer", "conflict"},
        {"a", "b", "conflict"},
        {"a", "", "conflict"},
        {"", "b", ""},
        {"-", "", ""},
    }));
    Billing mesh;
    mesh.begin(of_act);
    mesh.deposit({.act = of_write});
    CHECK(mesh.end() == error);
}

TEST_CASE("a write without a scope is an act's own if the act caused it", "[node][acts]") {
    Billing mesh;
    mesh.deposit({.traceparent = mesh.begin("a").traceparent});
    CHECK(mesh.end().empty());
}

TEST_CASE("a transaction is never an act's own write", "[node][acts]") {
    Billing mesh;
    const std::string scope = GENERATE("", "a");
    mesh.begin(scope);
    mesh.deposit({.act = scope}, true);
    CHECK(mesh.end() == "conflict");
}

}  // namespace
}  // namespace starling::node::act_scopes_test
