// Messages and expiring keys on a node whose wall clock is wrong.
#include "features/marks/calls.hpp"
#include "node/calls/mail.hpp"
#include "node/calls/state.hpp"
#include "node/policy/policy.hpp"
#include "tests/node/calling_village.hpp"

#include <catch2/catch.hpp>

#include <chrono>
#include <string>

namespace starling::node::mesh_time_test {
namespace {

using namespace std::chrono_literals;

using Map = Value::Map;

constexpr std::size_t board = 3;                 // the node that does not vote
constexpr Duration in_1970 = 1min - 1'000'000h;  // as a lead over the village's clock

struct Mesh : CallingVillage {
    Mesh() : CallingVillage(4) {
        queues_behind_hello = true;
        const Map rules{{"strict/", Map{{"strict", true}}},
                        {"cache/", Map{{"ttl", "3s"}}},
                        {"session/", Map{{"strict", true}, {"ttl", "3s"}}},
                        {"pose/", Map{{"volatile", true}, {"ttl", "3s"}}}};
        value(0, WriteAsk{{WriteStep::set(std::string(policy_key), Map{{"records", rules}})}});
        run(100ms);
    }

    void restart(std::size_t node, Duration lead) {
        kill(node);
        clock_leads[node] = lead;
        start(node);
    }

    void stop_voters() {
        for (std::size_t voter = 0; voter < 3; ++voter) kill(voter);
        run(10s);
    }

    // The value lasts for three seconds.
    void put(std::size_t node, const std::string& key) {
        WriteStep step = WriteStep::set(key, 1);
        if (key.ends_with("k")) step.ttl = 3s;
        value(node, WriteAsk{{step}});
    }

    bool has(std::size_t node, const std::string& key) {
        return !value(node, GetAsk{key, std::nullopt}).entries.empty();
    }

    // How far the node's time for a new deadline is from the true time.
    Duration error_of(std::size_t node) {
        put(node, "k");
        const auto deadline = value(node, GetAsk{"k", std::nullopt}).entries.at(0).expires_ms;
        return std::chrono::milliseconds(deadline) - 3s - now().wall.time_since_epoch();
    }

    bool is_right(std::size_t node) { return std::chrono::abs(error_of(node)) < 1s; }

    bool answers_at_once(std::size_t node, const WriteStep& step) {
        const CallId id = call(node, WriteAsk{{step}});
        return run_until([&] { return !answers(id).empty(); }, 1ms);
    }

    void send(std::size_t node, const std::string& to) {
        value(node, MailSendAsk{{.to = to, .data = "smoke", .keep = 1min}, {.agent = "ann"}});
    }

    bool delivers(std::size_t node, const std::string& to) {
        return answer<MailDelivery>(call(node, MailReceiveAsk{to}), 1).has_value();
    }
};

TEST_CASE("a key lasts for its ttl on all nodes, whichever has a wrong clock", "[clocks]") {
    const Duration lead = GENERATE(in_1970, Duration{1h});
    const std::size_t wrong = GENERATE(0U, board);
    CAPTURE(lead.count(), wrong);
    Mesh mesh;
    mesh.clock_leads[wrong] = lead;
    const auto check_keys = [&](const std::string& name, bool are_there) {
        for (const char* prefix : {"", "strict/", "cache/", "session/", "pose/"}) {
            const bool has_own_ttl = prefix[0] == '\0' || prefix == std::string("strict/");
            const std::string key = prefix + name + (has_own_ttl ? "k" : "");
            CAPTURE(key);
            for (const std::size_t node : {wrong, std::size_t{1}})
                CHECK(mesh.has(node, key) == are_there);
        }
    };
    for (const std::string key : {"ak", "strict/ak", "cache/a", "session/a", "pose/a"})
        mesh.put(wrong, key);
    for (const std::string key : {"bk", "strict/bk", "cache/b", "session/b", "pose/b"})
        mesh.put(1, key);
    const CallId watch = mesh.call(1, WatchAsk{"ak", true});
    mesh.run(2500ms);
    for (const char* name : {"a", "b"}) check_keys(name, true);
    const std::size_t told = mesh.answers(watch).size();
    mesh.run(700ms);
    for (const char* name : {"a", "b"}) check_keys(name, false);
    REQUIRE(mesh.answers(watch).size() == told + 1);
    CHECK(mesh.answer<StateChange>(watch, told).value().expired);
}

TEST_CASE("a node with a wrong clock sends and receives messages", "[clocks]") {
    Mesh mesh;
    mesh.restart(board, GENERATE(in_1970, Duration{1h}));
    mesh.await_ready(board);
    mesh.call(board, WriteAsk{{WriteStep::set("plain", 1)}});
    mesh.send(board, "bob");
    CHECK(mesh.delivers(0, "bob"));
    mesh.send(0, "eva");
    CHECK(mesh.delivers(board, "eva"));
}

TEST_CASE("a mark from a node with a wrong clock has its strength", "[clocks]") {
    Mesh mesh;
    mesh.clock_leads[board] = in_1970;
    mesh.value(board, MarkAddAsk{"a"});
    mesh.run(100ms);
    CHECK(mesh.value(0, MarkListAsk{}).items.size() == 1);
}

TEST_CASE("the first expiring write waits for the voters, and a plain one does not", "[clocks]") {
    Mesh mesh;
    mesh.restart(board, GENERATE(in_1970, Duration{1h}));
    const CallId first = mesh.call(board, WriteAsk{{WriteStep::set("a", 1).with_ttl(1min)}});
    const CallId second = mesh.call(board, WriteAsk{{WriteStep::set("b", 1).with_ttl(1min)}});
    const CallId third = mesh.call(board, WriteAsk{{WriteStep::set("b", 2)}});
    CHECK(mesh.answers_at_once(board, WriteStep::set("plain", 1)));
    for (const CallId call : {first, second, third}) REQUIRE(mesh.answer<Written>(call));
    mesh.run(1s);
    const auto entry = [&](const char* key) {
        return mesh.value(0, GetAsk{key, std::nullopt}).entries.at(0);
    };
    CHECK(entry("a").expires_ms - wall_ms(mesh.now().wall) <= 60'000);
    CHECK(entry("b").value() == Value(2));
}

TEST_CASE("a node that starts with a clock ahead does not remove its live keys", "[clocks]") {
    Mesh mesh;
    mesh.value(board, WriteAsk{{WriteStep::set("k", 1).with_ttl(1min)}});
    mesh.restart(board, 1h);
    mesh.run(3s);
    CHECK((mesh.has(0, "k") && mesh.has(board, "k")));
}

TEST_CASE("setting a wrong clock right does not move the deadlines", "[clocks]") {
    Mesh mesh;
    mesh.clock_leads[board] = GENERATE(in_1970, Duration{1h});
    mesh.put(board, "old k");
    if (GENERATE(false, true)) mesh.lost.insert(Kind::voter_time);
    mesh.clock_leads.clear();
    CHECK(mesh.is_right(board));
    CHECK(mesh.has(board, "old k"));
    mesh.run(3100ms);
    CHECK_FALSE(mesh.has(board, "old k"));
}

TEST_CASE("a node follows when the clocks of the voters are set", "[clocks]") {
    Mesh mesh;
    for (std::size_t node = 0; node < 4; ++node) mesh.clock_leads[node] = in_1970;
    mesh.run(1s);
    mesh.clock_leads = {{board, in_1970}};
    mesh.run(100ms);
    CHECK(mesh.is_right(board));
}

TEST_CASE("without a quorum a node uses its last known offset", "[clocks]") {
    Mesh mesh;
    const Duration lead = GENERATE(in_1970, Duration{1h});
    mesh.clock_leads[board] = lead;
    mesh.run(100ms);
    mesh.stop_voters();
    CHECK(mesh.answers_at_once(board, WriteStep::set("a", 1).with_ttl(1s)));
    CHECK(mesh.is_right(board));
    SECTION("after a restart") {
        mesh.restart(board, lead);
        CHECK(mesh.is_right(board));
    }
    SECTION("unless its clock was set while it was stopped") {
        mesh.restart(board, 0s);
        CHECK(mesh.is_right(board));
    }
    SECTION("or the last time that it stored, if its clock starts in 1970 again") {
        mesh.restart(board, in_1970 - 30s);
        CHECK(std::chrono::abs(mesh.error_of(board)) < 1min);
    }
}

TEST_CASE("a node that has never reached a quorum uses its own clock", "[clocks]") {
    Mesh mesh;
    mesh.stop_voters();
    mesh.restart(board, 1h);
    CHECK(std::chrono::round<std::chrono::minutes>(mesh.error_of(board)) == 1h);
    for (std::size_t voter = 0; voter < 3; ++voter) mesh.start(voter);
    mesh.run(10s);
    CHECK(mesh.is_right(board));
}

TEST_CASE("one wrong voter of a bare quorum moves no other node's time", "[clocks]") {
    Mesh mesh;
    mesh.kill(2);
    const Duration lead = GENERATE(in_1970, Duration{24h});
    mesh.restart(1, lead);
    mesh.restart(board, 0s);
    mesh.run(5s);
    CHECK(mesh.is_right(0));
    CHECK(mesh.is_right(board));
    if (lead == in_1970) CHECK(mesh.is_right(1));
}

TEST_CASE("nodes with right clocks do not compare them again, and no write waits", "[clocks]") {
    Mesh mesh;
    std::size_t frames = 0;
    mesh.drops = [&](std::size_t, std::size_t, Kind kind) {
        if (kind == Kind::voter_time) ++frames;
        return false;
    };
    mesh.run(25s);
    CHECK(mesh.answers_at_once(board, WriteStep::set("k", 1).with_ttl(1s)));
    mesh.run(2s);
    CHECK(frames == 0);
}

}  // namespace
}  // namespace starling::node::mesh_time_test
