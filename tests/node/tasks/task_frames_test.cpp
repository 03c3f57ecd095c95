// The frames that a task costs in a larger mesh, and what must hold although there are few.
#include "base/limits.hpp"
#include "gossip/commons.hpp"
#include "gossip/rings.hpp"
#include "node/calls/state.hpp"
#include "node/calls/work.hpp"
#include "node/links/rollback_marks.hpp"
#include "node/policy/policy.hpp"
#include "tests/node/calling_village.hpp"

#include <catch2/catch.hpp>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

namespace starling::node::task_frames_test {
namespace {

using namespace std::chrono_literals;

// Every node has a worker. Nodes 0 to 4 are the voters.
struct StaffedMesh : CallingVillage {
    struct Start {
        std::size_t node = 0;
        Assignment task;
    };

    explicit StaffedMesh(std::size_t count, std::uint32_t slots = 1) : CallingVillage(count) {
        queues_behind_hello = true;
        for (std::size_t node = 0; node < count; ++node) {
            workers.push_back(call(node, TaskServeAsk{{{"echo"}, slots, "worker"}}));
        }
        run(limits::recalled_within);
        drops = [this](std::size_t from, std::size_t to, Kind kind) {
            if (from != to && kind != Kind::ping && kind != Kind::pong) ++sent[kind];
            return false;
        };
    }

    CallId offer(std::size_t node, TaskOffer task = {}) {
        task.skill = "echo";
        return call(node, TaskOfferAsk{task, true});
    }

    std::vector<Start> take_starts() {
        std::vector<Start> starts;
        for (std::size_t node = 0; node < workers.size(); ++node) {
            for (const Bytes& item : take_answers(workers[node])) {
                starts.push_back(
                    {node, answer_from<AssignmentNews>(decoder, item).value().assignment});
            }
        }
        return starts;
    }

    Start only_start(Duration within = 50ms) {
        run(within);
        const std::vector<Start> starts = take_starts();
        REQUIRE(starts.size() == 1);
        return starts.front();
    }

    void finish(const Start& start) { call(start.node, TaskFinishAsk{start.task.award, 1}); }

    // As in bench/task_cpu, the nodes take turns to offer.
    void run_tasks(std::size_t count, Duration pause) {
        std::vector<CallId> open;
        std::size_t offered = 0;
        BootTime next = now().boot_time;
        const bool have_ended = run_until([&] {
            for (const Start& start : take_starts()) finish(start);
            std::erase_if(open, [&](CallId each) { return answers(each).size() == 2; });
            if (offered < count && now().boot_time >= next) {
                open.push_back(offer(offered++ % workers.size()));
                next += pause;
            }
            return offered == count && open.empty();
        });
        REQUIRE(have_ended);
    }

    // The peers whose responses a start of this node awaits.
    std::set<std::size_t> awaited_by(std::size_t node) {
        std::vector<NodeId> ids(workers.size());
        for (std::size_t i = 0; i < ids.size(); ++i) ids[i] = id(i);
        std::ranges::sort(ids);
        const gossip::Rings rings(ids, gossip::Commons::salt_of(certificate_for(0).mesh), 3);
        const std::vector<NodeId> neighbours = rings.neighbours(id(node));
        std::set<std::size_t> awaited{0, 1, 2, 3, 4};
        for (std::size_t i = 0; i < ids.size(); ++i) {
            if (std::ranges::binary_search(neighbours, id(i))) awaited.insert(i);
        }
        awaited.erase(node);
        return awaited;
    }

    std::vector<CallId> workers;
    std::map<Kind, std::size_t> sent;  // between different nodes, without heartbeats
    Decoder decoder;
};

// Marks and digests are sent by time, so the count depends on the rate of the tasks.
TEST_CASE("at 500 tasks a second, a task takes at most 25 frames on 30 nodes", "[node][frames]") {
    StaffedMesh mesh(30);
    mesh.run_tasks(300, 2ms);  // the nodes dial each other
    mesh.sent.clear();
    const std::size_t tasks = 1000;
    mesh.run_tasks(tasks, 2ms);
    mesh.run(mark_wait_max + 1s);
    std::size_t frames = 0;
    for (const auto& [kind, count] : mesh.sent) frames += count;
    CHECK(frames <= 25 * tasks);
}

TEST_CASE("an idle coordinator runs a task without calling other nodes", "[node][frames]") {
    StaffedMesh mesh(5, 4);
    for (int task = 0; task < 10; ++task) {
        mesh.offer(3);
        const auto start = mesh.only_start();
        CHECK(start.node == 3);
        mesh.finish(start);
    }
    CHECK(mesh.sent[Kind::cfp] == 0);
}

TEST_CASE("fewer than five nodes share the tasks of an idle coordinator", "[node][frames]") {
    StaffedMesh mesh(4);
    std::set<std::size_t> winners;
    for (int task = 0; task < 30; ++task) {
        mesh.offer(3);
        const auto start = mesh.only_start();
        winners.insert(start.node);
        mesh.finish(start);
        mesh.run(10ms);
    }
    CHECK(winners.size() == 4);
}

TEST_CASE("a coordinator that has work calls other nodes", "[node][frames]") {
    StaffedMesh mesh(5, 4);
    SECTION("of the same burst") {
        for (int task = 0; task < 3; ++task) mesh.offer(3);
        mesh.run(20ms);
        CHECK(mesh.take_starts().size() == 3);
        CHECK(mesh.sent[Kind::cfp] >= 2);
    }
    SECTION("of another skill") {
        const CallId other = mesh.call(3, TaskServeAsk{{{"other"}, 1, "other"}});
        mesh.call(3, TaskOfferAsk{{.skill = "other"}});
        REQUIRE(mesh.answer<AssignmentNews>(other));
        mesh.offer(3);
        CHECK(mesh.only_start().node != 3);
        CHECK(mesh.sent[Kind::cfp] >= 1);
    }
}

TEST_CASE("an idle coordinator that refuses work does not widen the next round", "[node][frames]") {
    StaffedMesh mesh(5);
    // Its disk becomes low after the offer, which it would otherwise refuse as well.
    mesh.offer(3);
    mesh.set_health(3, {.free_bytes = 0});
    CHECK(mesh.only_start().node != 3);
    CHECK(mesh.sent[Kind::cfp] <= 2);
}

TEST_CASE("a coordinator's freed worker takes a more urgent task of another node first",
          "[node][frames]") {
    StaffedMesh mesh(5);
    std::vector<StaffedMesh::Start> running;
    for (std::size_t node = 0; node < 5; ++node) {
        mesh.offer(node);
        running.push_back(mesh.only_start());
    }
    mesh.run(1s);
    mesh.offer(3, {.payload = "routine"});
    mesh.offer(1, {.payload = "urgent", .priority = 9});
    mesh.run(1s);
    mesh.finish(running[3]);
    const auto start = mesh.only_start(100ms);
    CHECK(start.node == 3);
    CHECK(start.task.payload == Value("urgent"));
}

TEST_CASE("an idle coordinator obeys the limit of a skill", "[node][frames]") {
    StaffedMesh mesh(5);
    const Value::Map skills{{"echo", Value::Map{{"max_running", 1}}}};
    mesh.value(0,
               WriteAsk{{WriteStep::set(std::string(policy_key), Value::Map{{"skills", skills}})}});
    mesh.run(100ms);
    mesh.offer(1);
    const auto first = mesh.only_start(1s);
    mesh.offer(3);
    mesh.run(1s);
    CHECK(mesh.take_starts().empty());
    mesh.finish(first);
    CHECK(mesh.only_start(1s).node == 3);
}

// Node 11 is linked to all others, and has just stored a task.
struct MarkingMesh : StaffedMesh {
    static constexpr std::size_t home = 11;

    MarkingMesh() : StaffedMesh(12), awaited(awaited_by(home)) {
        run_tasks(240, 2ms);
        run(mark_wait_max + 1s);
        while (awaited.contains(distant)) --distant;
        REQUIRE(link_between(home, distant) != LinkId{});
        keep_shelf(home);
        drops = [this](std::size_t from, std::size_t to, Kind kind) {
            if (from == home && kind == Kind::mark) marked.insert(to);
            return false;
        };
        call(home, TaskOfferAsk{{.skill = "unserved", .key = "a", .quorum = false}});
        run(10ms);
    }

    std::set<std::size_t> awaited;
    std::size_t distant = home - 1;
    std::set<std::size_t> marked;
};

TEST_CASE("neighbours and voters get a mark at once, and other linked peers later",
          "[node][marks]") {
    MarkingMesh mesh;
    CHECK(mesh.marked == mesh.awaited);
    mesh.run(mark_wait_max);
    CHECK(mesh.marked.size() == 11);
}

TEST_CASE("a delayed mark reveals a rolled-back disk", "[node][marks]") {
    MarkingMesh mesh;
    mesh.run(mark_wait_max);
    mesh.kill(MarkingMesh::home);
    mesh.put_shelf_back(MarkingMesh::home);
    mesh.drops = [&](std::size_t from, std::size_t, Kind kind) {
        return kind == Kind::recalled && from != mesh.distant;
    };
    mesh.run(100ms);
    mesh.start(MarkingMesh::home);
    mesh.run(1s);
    for (int task = 0; task < 20; ++task) mesh.offer(mesh.distant);  // it dials the node
    mesh.run(1s);
    CHECK(mesh.traced(Event::disk_put_back) == 1);
}

}  // namespace
}  // namespace starling::node::task_frames_test
