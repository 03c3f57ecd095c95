// Claims by programs that embed a node.
#include "tests/server/test_place.hpp"
#include <starling/claim.hpp>

#include <catch2/catch.hpp>

#include <memory>
#include <optional>
#include <string>
#include <vector>

namespace starling::claims_test {
namespace {

using namespace std::chrono_literals;

struct Office {
    cli::TestPlace place;
    Node node = *Node::open({.data_dir = place / "node", .log_level = LogLevel::off});

    Office() { REQUIRE(node.when_ready().wait(1min)); }

    struct Answer {
        Result<Claim> claim;
        Claim rival;
    };

    struct Held {
        std::shared_ptr<std::optional<Answer>> answer;
        Watch watch;
    };

    // Waits for the first answer.
    Held claim(const std::string& agent, std::vector<std::string> patterns,
               const std::string& under = {}) {
        const auto answer = std::make_shared<std::optional<Answer>>();
        Claim wish;
        wish.agent = agent;
        wish.patterns = std::move(patterns);
        wish.reason = "refactoring";
        wish.under = under;
        auto watch =
            starling::claim(node, wish, [=](const Result<Claim>& claim, const Claim& rival) {
                if (!*answer) *answer = Answer{claim, rival};
            });
        REQUIRE(watch);
        while (!*answer) node.poll(1s);
        return {answer, std::move(*watch)};
    }

    std::vector<Claim> claims(const std::string& name = {}) {
        std::optional<Result<std::vector<Claim>>> all;
        list_claims(node, {}, name, [&](const auto& claims) { all = claims; });
        while (!all) node.poll(1s);
        REQUIRE(*all);
        return **all;
    }
};

TEST_CASE("what one agent claimed no other one gets until it ends", "[api][claims]") {
    Office office;
    auto ann = std::make_optional(office.claim("ann", {"src/db/**", "./README.md"}));
    REQUIRE((*ann->answer)->claim);
    const auto refused = office.claim("bob", {"docs/a.md", "src/db/schema.sql"});
    CHECK((*refused.answer)->claim.error().name == "claimed");
    CHECK((*refused.answer)->claim.error().rule == "src/db/**");
    CHECK((*refused.answer)->rival.agent == "ann");
    CHECK((*refused.answer)->rival.reason == "refactoring");
    const std::string outer = (*ann->answer)->claim->id;
    CHECK((*office.claim("ann's helper", {"src/db/x"}, outer).answer)->claim);
    CHECK((*office.claim("bob", {"src/dbx", "docs/**"}).answer)->claim);
    CHECK(office.claims("src/db/x/y").front().agent == "ann");
    ann.reset();
    CHECK((*office.claim("bob", {"src/db"}).answer)->claim);
}

TEST_CASE("a claim names things of its project", "[api][claims]") {
    Office office;
    for (const char* name : {"", "/etc/passwd", "../x", "a/*.c", "a//b", "a/?"}) {
        Claim wish;
        wish.patterns = {name};
        const auto watch = starling::claim(office.node, wish, [](const auto&, const auto&) {});
        REQUIRE_FALSE(watch);
        CHECK(watch.error().name == "pattern_malformed");
    }
}

}  // namespace
}  // namespace starling::claims_test
