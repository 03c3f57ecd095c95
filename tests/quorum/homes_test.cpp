// Edits of one record by many nodes at once.
#include "quorum/homes.hpp"

#include "base/probes.hpp"
#include "quorum/turns.hpp"
#include "tests/quorum/mesh.hpp"

#include <catch2/catch.hpp>

#include <algorithm>
#include <set>
#include <vector>

namespace starling::quorum::homes_test {
namespace {

using namespace std::chrono_literals;

std::uint64_t hits(std::string_view probe) {
    const auto all = probe_hits();
    const auto found = std::ranges::find(all, probe, [](const auto& each) { return each.first; });
    return found->second;
}

// Replaces the record, so that a second time would show.
CallId edit(Mesh& mesh, std::size_t node, std::int64_t value,
            std::optional<std::uint64_t> expected = std::nullopt, Duration waited = {}) {
    const Caller caller = mesh.caller("one");
    Edit edit{.expected = expected, .next = Record{value, "ann", {}, {}}, .key = "one"};
    edit.waited = waited;
    mesh.at(node).edit(caller, {std::move(edit), std::nullopt, false}, mesh.now, mesh.out);
    mesh.after(node);
    return caller.call;
}

// All nodes edit the record at once, so often; the calls.
std::vector<CallId> edit_at_once(Mesh& mesh, int times) {
    std::vector<CallId> calls;
    for (int i = 0; i < times; ++i) {
        for (std::size_t node = 0; node < 5; ++node) {
            if (mesh.is_up(node)) calls.push_back(edit(mesh, node, i * 10 + std::int64_t(node)));
        }
        mesh.run(3ms);
    }
    return calls;
}

// The versions that the calls made; each made one.
std::set<std::uint64_t> versions_of(Mesh& mesh, const std::vector<CallId>& calls) {
    std::set<std::uint64_t> versions;
    for (const CallId call : calls) {
        const CallEnded& ended = mesh.end_of(call);
        CHECK(ended.outcome == Outcome::applied);
        CHECK(versions.insert(ended.version).second);
    }
    return versions;
}

// Between two versions that no removal made.
std::size_t changes_between(std::uint64_t first, std::uint64_t last) {
    return static_cast<std::size_t>((last - first) - (last / 64 - first / 64));
}

TEST_CASE("edits of many nodes meet at one, and each happens once", "[quorum][homes]") {
    Mesh mesh(5);
    const std::uint64_t before = hits("quorum.edit_sent_home");
    const auto versions = versions_of(mesh, edit_at_once(mesh, 40));
    CHECK(hits("quorum.edit_sent_home") > before + 100);
    CHECK(changes_between(*versions.begin(), *versions.rbegin()) == versions.size() - 1);
}

TEST_CASE("the node where edits meet may die", "[quorum][homes]") {
    const std::size_t dead = GENERATE(std::size_t{0}, 1, 2, 3, 4);
    Mesh mesh(5);
    versions_of(mesh, edit_at_once(mesh, 10));
    std::vector<CallId> calls;
    for (std::size_t node = 0; node < 5; ++node) {
        const CallId call = edit(mesh, node, 100 + std::int64_t(node));
        if (node != dead) calls.push_back(call);
    }
    mesh.run(1ms);
    mesh.crash(dead);
    auto versions = versions_of(mesh, calls);
    const auto later = versions_of(mesh, edit_at_once(mesh, 10));
    versions.insert(later.begin(), later.end());
    // The dead node's own edit may be among them.
    CHECK(changes_between(*versions.begin(), *versions.rbegin()) <= versions.size());
}

TEST_CASE("an edit happens once if its home dies before it replies", "[quorum][homes]") {
    const std::size_t dead = GENERATE(range(std::size_t{0}, std::size_t{5}));
    const int crash_after_ms = GENERATE(range(1, 8));
    Mesh mesh(5);
    const std::uint64_t before = *versions_of(mesh, edit_at_once(mesh, 10)).rbegin();
    std::vector<CallId> calls;
    for (std::size_t node = 0; node < 5; ++node) {
        if (node != dead) calls.push_back(edit(mesh, node, 100 + static_cast<std::int64_t>(node)));
    }
    mesh.run(1ms * crash_after_ms);
    mesh.crash(dead);
    const std::uint64_t after = *versions_of(mesh, calls).rbegin();
    CHECK(changes_between(before, after) == calls.size());
}

TEST_CASE("an edit that lost several times goes before others", "[quorum][homes]") {
    Mesh mesh(5);
    const std::uint64_t version = mesh.end_of(edit(mesh, 0, 1)).version;
    const CallId first = edit(mesh, 0, 2);  // the next ones come while it is under way
    const CallId late = edit(mesh, 0, 3, version);
    const CallId lost = edit(mesh, 0, 4, version, 100ms);
    const std::uint64_t now = mesh.end_of(first).version;
    CHECK(mesh.end_of(late).reason == Reason::version_mismatch);
    CHECK(mesh.end_of(lost).reason == Reason::version_mismatch);
    const CallId other = edit(mesh, 0, 5, now);
    mesh.run(20ms);
    CHECK_FALSE(mesh.has_ended(other));  // it waits for who lost
    CHECK(mesh.end_of(edit(mesh, 0, 6, now, 120ms)).outcome == Outcome::applied);
    CHECK(mesh.end_of(other).reason == Reason::version_mismatch);
}

// A writer that retries with the version that its refusal shows.
struct Updater {
    std::size_t node = 0;
    CallId call{};
    BootTime began{};
    int updates = 0;
    int refusals = 0;
};

TEST_CASE("writers that retry take turns, so each loses about once", "[quorum][homes]") {
    const std::size_t nodes = GENERATE(std::size_t{1}, 5);
    Mesh mesh(5);
    const std::uint64_t first = mesh.end_of(edit(mesh, 0, 0)).version;
    std::vector<Updater> updaters;
    for (std::size_t i = 0; i < 20; ++i) {
        updaters.push_back({i % nodes, edit(mesh, i % nodes, 1, first, 1ms), mesh.now.boot_time});
    }
    for (std::int64_t step = 2; step < 2000; ++step) {
        mesh.run(1ms);
        for (Updater& each : updaters) {
            if (!mesh.has_ended(each.call)) continue;
            const CallEnded ended = mesh.end_of(each.call);
            const bool has_won = ended.outcome == Outcome::applied;
            ++(has_won ? each.updates : each.refusals);
            if (has_won) each.began = mesh.now.boot_time;
            const Duration waited = mesh.now.boot_time - each.began + 1ms;
            each.call = edit(mesh, each.node, step, ended.snapshot.version, waited);
        }
    }
    for (const Updater& each : updaters) {
        CHECK(each.updates >= 10);
        CHECK(each.refusals <= 2 * each.updates);
    }
}

TEST_CASE("writers that do not retry delay the others by a bounded time", "[quorum][homes]") {
    Mesh mesh(5);
    const std::uint64_t stale = mesh.end_of(edit(mesh, 0, 0)).version;
    const CallId winner = edit(mesh, 0, 1);
    std::vector<CallId> losers;
    for (std::int64_t i = 0; i < 10; ++i) losers.push_back(edit(mesh, 0, i, stale, 1s));
    CHECK(mesh.end_of(winner).outcome == Outcome::applied);
    const CallId plain = edit(mesh, 0, 2);
    mesh.run(Turns::turn_max + 20ms);
    CHECK(mesh.has_ended(plain));
    mesh.run(Turns::held_max - Turns::turn_max);
    for (const CallId call : losers) CHECK(mesh.has_ended(call));
}

}  // namespace
}  // namespace starling::quorum::homes_test
