// Tasks that a node offers and serves.
#include "tests/consumer/behaviour/check.hpp"
#include <starling/starling.hpp>

#include <thread>

namespace behaviour {
namespace {

using namespace std::chrono_literals;
using namespace starling;

template <class Condition>
bool poll_until(Node& node, Condition condition) {
    for (int turn = 0; turn < 200 && !condition(); ++turn) node.poll(50ms);
    return condition();
}

// As examples/offer_work.cpp: one program offers, works and awaits.
void finish_one(Node& node) {
    const auto serving = node.serve({.skills = {"double"}}, [&](Task&& task) {
        const std::int64_t* amount = task.payload().as<std::int64_t>();
        check(task.skill() == "double" && task.key() == "order-1" &&
                  (task.trace() == "t" || task.trace().empty()) && task.attempt() == 1 &&
                  task.deadline() > 0s && task.run_limit() > 0s &&
                  task.stopped() == TaskStop::none && !task.award().task.empty(),
              "a task says what is wanted");
        task.progress("half").then([](const Result<TaskReport>&) {});
        task.finish(*amount * 2).then([](const auto&) {});
    });
    check(serving.has_value(), "a program serves a skill");
    AwaitedTask awaited = node.offer_and_wait(
        {.skill = "double", .payload = 21, .key = "order-1", .deadline = 1min, .trace = "t"});
    const Result<TaskInfo> kept = awaited.acknowledged.wait();
    check(kept && !kept->id.empty(), "an offer is acknowledged");
    Result<TaskInfo> ended;
    bool told = false;
    awaited.finished.then([&](Result<TaskInfo> info) {
        ended = std::move(info);
        told = true;
    });
    check(poll_until(node, [&] { return told; }) && ended && ended->state == TaskState::done &&
              ended->result == Value(42) && ended->winner == node.id(),
          "a task is done");
    const TaskInfo info = must(node.task(kept->id).wait(), "task");
    check(info.skill == "double" && info.key == "order-1" && info.executions == 1 &&
              info.attempts.size() == 1 && info.attempts[0].outcome == "done" &&
              info.attempts[0].node == node.id() && info.result == Value(42),
          "the custodians know a task");
}

// The award goes to another thread, which answers for the task.
void hand_over(Node& node) {
    std::vector<Award> awards;
    const Node::TaskHandler handler = [&](Task&& task) {
        Task mine = std::move(task);
        awards.push_back(mine.release());
    };
    const Node::ErrorHandler refused = [](const Error&) { check(false, "a worker is taken"); };
    std::vector<TaskStop> stops;
    const Node::StopHandler stopped = [&](const Award&, TaskStop why) { stops.push_back(why); };
    const auto serving = node.serve({{"slow"}, 4, "ann"}, handler, refused, stopped);
    std::vector<std::string> ids;
    for (int each = 0; each < 4; ++each) {
        ids.push_back(must(node.offer({.skill = "slow", .payload = each}).wait(), "offer").id);
    }
    check(serving && poll_until(node, [&] { return awards.size() == 4; }), "slots are filled");
    if (awards.size() != 4) return;
    const auto told = node.progress(awards[0], "half").wait();
    const Result<TaskReport> done = node.finish(awards[0], "done").wait();
    check(told && told->counts && done && done->counts, "an award is finished");
    check(node.fail(awards[1], "broken", false).wait().has_value(), "an award fails for good");
    check(node.fail(awards[2], "again").wait().has_value(), "an award fails and is tried again");
    const auto cancelled = node.cancel(awards[3].task).wait();
    check(cancelled && cancelled->state == TaskState::cancelled, "a task is cancelled");
    check(poll_until(node, [&] { return !stops.empty(); }) && stops[0] == TaskStop::cancelled,
          "its worker is told");
    check(node.fail(awards[3], "cancelled").wait().has_value(), "a worker ends what was cancelled");
    check(node.cancel(awards[2].task, "enough").wait().has_value(), "a reason is taken");
}

void fail_one(Node& node) {
    Watch serving = must(node.serve({.skills = {"hard"}},
                                    [](Task&& task) {
                                        Task last = std::move(task);
                                        task = std::move(last);
                                        task.fail("no way", false).then([](const auto&) {});
                                    }),
                         "serve");
    const auto offered = node.offer({.skill = "hard"}).wait();
    check(offered.has_value() && serving.id() > 0, "a hard task is offered");
    check(poll_until(node,
                     [&] {
                         const auto task = node.task(offered->id).wait();
                         return task && task->state == TaskState::dead;
                     }),
          "a task that cannot be done is dead");
    const Result<TaskInfo> letter = node.dead_letter(offered->id).wait();
    check(letter && letter->attempts.size() == 1 && letter->attempts[0].reason == "no way",
          "a dead letter says why");
}

void list_all(const Node& node) {
    const TaskPage all = must(node.tasks().wait(), "tasks");
    check(all.tasks.size() == 6 && !all.more && !all.partial, "every task is listed");
    const auto done = node.tasks({.state = TaskState::done}).wait();
    check(done && done->tasks.size() == 2, "tasks are listed by state");
    const auto page = node.tasks({.max = 1}).wait();
    const auto rest = node.tasks({.after = page->last}).wait();
    check(page->more && rest && rest->tasks.size() == 5, "tasks come in pages");
    const auto dead = node.dead_letters().wait();
    const auto behind = node.dead_letters(all.last, 1).wait();
    check(dead && dead->tasks.size() == 2 && behind && behind->tasks.empty(), "dead letters");
    const auto whole = [](Task& task) { return task.fail("a reason"); };
    static_cast<void>(whole);  // tried again for long: compiled and linked alone
    const auto missing = node.task(std::string(32, '0')).wait();
    check(!missing && missing.error().name == "task_not_found", "an unknown task is not found");
}

}  // namespace

void use_work() {
    const Scratch scratch;
    auto node = must(Node::open({.data_dir = scratch.file("ann")}), "open");
    finish_one(node);
    hand_over(node);
    fail_one(node);
    list_all(node);
}

}  // namespace behaviour
