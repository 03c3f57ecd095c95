// The pages of an SQL query show strict keys as of one moment.
#include "base/rng.hpp"
#include "features/scan/calls.hpp"
#include "tests/node/step_mesh.hpp"

namespace starling::node::step_mesh {
namespace {

using Accounts = std::map<std::string, Value>;

struct ScannedBank : Mesh {
    ScannedBank() : Mesh(4) { apply({{"records", Map{{"bank/", Map{{"strict", true}}}}}}); }

    void commit(std::size_t index, std::vector<WriteStep> steps) {
        must(reply(index, WriteAsk{std::move(steps), {}, true}));
    }

    // Node 3 is no voter. `between` runs after each page.
    Accounts scan(
        ScanAsk ask, const std::function<void()>& between = [] {}) {
        Accounts found;
        ask.max = 1;
        ask.with_values = true;
        for (bool more = true; more; between()) {
            const ScanPage page = must(reply(3, ask));
            for (const Entry& entry : page.entries) {
                REQUIRE(found.emplace(entry.key, entry.value()).second);
            }
            more = page.more;
            ask.from = page.next;
            moment = ask.moment = page.moment;
        }
        return found;
    }

    std::uint64_t moment = 0;
};

TEST_CASE("a scan shows strict keys as they were at its moment", "[scan]") {
    ScannedBank mesh;
    mesh.commit(
        0, {WriteStep::set("bank/b", 1), WriteStep::set("bank/d", 2), WriteStep::set("bank/f", 3)});
    mesh.run(50ms);
    const Accounts first{{"bank/b", 1}, {"bank/d", 2}, {"bank/f", 3}};
    REQUIRE(mesh.scan({}) == first);
    const std::uint64_t early = mesh.moment;

    mesh.commit(
        1, {WriteStep::set("bank/a", 4), WriteStep::set("bank/b", 5), WriteStep::del("bank/f")});
    mesh.run(50ms);
    const Accounts second{{"bank/a", 4}, {"bank/b", 5}, {"bank/d", 2}};
    REQUIRE(mesh.scan({}) == second);
    const std::uint64_t late = mesh.moment;

    mesh.commit(
        2, {WriteStep::del("bank/a"), WriteStep::set("bank/d", 6), WriteStep::set("bank/g", 7)});
    mesh.run(20s);
    CHECK(mesh.scan({.moment = early}) == first);
    CHECK(mesh.scan({.any_case = "BANK/", .moment = early}) == first);
    CHECK(mesh.scan({.prefix = "bank/f", .moment = early}) == Accounts{{"bank/f", 3}});
    CHECK(mesh.scan({.moment = late}) == second);
    CHECK(mesh.scan({}) == Accounts{{"bank/b", 5}, {"bank/d", 6}, {"bank/g", 7}});

    mesh.run(45s);
    CHECK(mesh.reply(3, ScanAsk{.moment = early}).error().name == "overloaded");
}

TEST_CASE("a scan sees whole transactions of nodes whose batches overtake each other", "[scan]") {
    ScannedBank mesh;
    std::array<std::int64_t, 6> balances{};
    const auto step = [&](std::size_t account, std::int64_t change) {
        return WriteStep::set("bank/" + std::to_string(account), balances.at(account) += change);
    };
    Rng random(7);
    mesh.delays = [&](std::size_t /*from*/, std::size_t /*to*/, Kind kind) {
        return std::chrono::milliseconds(kind == Kind::batches ? random.below(40) : 0);
    };
    const auto transfer = [&] {
        const std::size_t from = random.below(balances.size());
        const std::size_t to = (from + 1 + random.below(balances.size() - 1)) % balances.size();
        mesh.commit(random.below(3), {step(from, -1), step(to, 1)});
    };
    for (int round = 0; round < 40; ++round) {
        std::int64_t total = 0;
        for (const auto& [key, value] : mesh.scan({}, transfer)) total += *value.as<std::int64_t>();
        REQUIRE(total == 0);
    }
}

}  // namespace
}  // namespace starling::node::step_mesh
