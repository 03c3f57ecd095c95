// Order keys, retries for a duration, kept payloads, and what the mesh
// knows about skills.
#include "base/protocol.hpp"
#include "features/overview/calls.hpp"
#include "node/calls/members.hpp"
#include "node/services/owned/task_locks.hpp"
#include "tests/node/step_mesh.hpp"

#include <catch2/catch.hpp>

namespace starling::node::step_mesh::ordered_tasks_test {
namespace {

TaskOffer in_chat(const std::string& key) {
    TaskOffer offer = job(key);
    offer.order_key = "chat";
    return offer;
}

TaskOffer retried_for(Duration time) {
    TaskOffer offer = job();
    offer.retry_for = time;
    return offer;
}

TEST_CASE("tasks with one order key run in order across a restart of all nodes", "[order]") {
    Mesh mesh;
    mesh.offer(in_chat("a"), 0);
    const std::string b = mesh.offer(in_chat("b"), 3);
    mesh.restart_all();
    Worker ann = mesh.serve(3);
    Worker bob = mesh.serve(3, "bob");
    std::optional<Run> first = mesh.next_within(ann, 20s);
    if (!first) first = mesh.next(bob);
    CHECK(first.value_or(Run{}).key == "a");
    CHECK_FALSE(mesh.next_within(ann, 1s));
    CHECK_FALSE(mesh.next_within(bob, 1s));
    const Award award = first.value_or(Run{}).award;
    const auto wait = mesh.reply(3, TaskWatchAsk{"b", false, {}, award.task});
    REQUIRE(error_of(wait) == "deadlock");
    CHECK(wait.error().cycle == Names{award.task, b});
    mesh.dismiss(bob);
    mesh.dismiss(ann);
    Worker eva = mesh.serve(2, "eva");
    for (const char* key : {"a", "b"}) {
        const Run run = mesh.next(eva);
        CHECK(run.key == key);
        mesh.finish(run);
    }
}

TEST_CASE("the queue of an order key can be read with the offers that raced its limit", "[order]") {
    const TaskLockRecord full{.queue = std::vector<LockRequest>(order_queue_max)};
    Decoder decoder;
    const auto read = decoded<TaskLockRecord>(decoder, encoded(full));
    CHECK(read.value_or(TaskLockRecord{}).queue.size() == order_queue_max);
}

TEST_CASE("retry_for ends the retries by time and not by count", "[order]") {
    Mesh mesh;
    Worker ann = mesh.serve(3);
    mesh.offer(retried_for(60s));
    for (int attempt = 0; attempt < 6; ++attempt) mesh.fail(mesh.next(ann));
    mesh.dismiss(ann);
    mesh.run(61s);
    CHECK(mesh.show().state != TaskState::dead);
    Worker bob = mesh.serve(3, "bob");
    mesh.fail(mesh.next(bob));
    CHECK(mesh.end_of().state == TaskState::dead);
}

TEST_CASE("a done task keeps a payload of 16 KiB across a restart of all nodes", "[order]") {
    Mesh mesh;
    Worker ann = mesh.serve(3);
    const auto [bytes, is_kept] =
        GENERATE(table<std::size_t, bool>({{16 * 1024, true}, {16 * 1024 + 1, false}}));
    TaskOffer offer = job();
    offer.payload = large('p', bytes);
    mesh.finish(mesh.begin(ann, offer), 1);
    mesh.run(2s);
    mesh.restart_all();
    const TaskInfo task = mesh.end_of();
    CHECK(task.result == Value(1));
    CHECK(task.payload_gone != is_kept);
    CHECK((task.offer.value_or(TaskOffer{}).payload == offer.payload) == is_kept);
}

TEST_CASE("a node lists the schema and the figures of another node's skill", "[order]") {
    Mesh mesh(3);
    const Value schema = Map{{"type", "integer"}};
    Worker ann{1, mesh.call(1, TaskServeAsk{ServeOptions{.skills = {"work"}, .schema = schema}})};
    mesh.serve(1, "bob", "other");
    mesh.finish(mesh.begin(ann));
    const AgentPage page = must(mesh.reply(0, AgentsAsk{{}, "work"}));
    REQUIRE(page.agents.size() == 1);
    CHECK(page.agents[0].workers.at(0).schema == schema);
    CHECK(must(mesh.reply(0, OverviewAsk{30min})).skills.size() == 1);
}

TEST_CASE("a worker whose schema is not a small object is refused", "[order]") {
    Mesh mesh(1);
    for (const Value& schema : {Value("object"), Value(Map{{"title", large('t', 33 * 1024)}})}) {
        const ServeOptions options{.skills = {"work"}, .schema = schema};
        const CallId serve = mesh.call(0, TaskServeAsk{options});
        CHECK(error_of(mesh.answer<AssignmentNews>(serve)) == "worker_refused");
    }
}

}  // namespace
}  // namespace starling::node::step_mesh::ordered_tasks_test
