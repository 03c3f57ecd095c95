// The way of an offered task, as programs at a mesh of NodeCores see it.
#include "node/calls/work.hpp"
#include "tests/node/village.hpp"

#include <catch2/catch.hpp>

#include <algorithm>

namespace starling::node::tasks_test {
namespace {

using namespace std::chrono_literals;

// Three nodes that know each other.
struct Three : Village {
    Three() : Village(3) {
        REQUIRE(run_until([&] { return node(0).ready() && node(1).ready() && node(2).ready(); }));
    }

    CallId serve(std::size_t index, const std::string& skill, std::uint32_t slots = 1) {
        const CallId call = this->call(index, TaskServeAsk{{{skill}, slots, "worker"}});
        run(100ms);
        return call;
    }

    Assignment assigned(CallId serving, std::size_t place = 0) {
        const auto told = answer<AssignmentNews>(serving, place);
        REQUIRE(told.has_value());
        REQUIRE(told->stop == TaskStop::none);
        return told->assignment;
    }
};

// The bytes of each field, in order.
template <Described T>
std::vector<std::pair<std::string, Bytes>> fields_of(const T& whole) {
    std::vector<std::pair<std::string, Bytes>> fields;
    each_field(whole, [&](std::string_view name, const auto& field) {
        Bytes bytes;
        Writer out(bytes);
        write_field(out, field);
        fields.emplace_back(name, std::move(bytes));
    });
    return fields;
}

// Every field says something else than its default. The task that it follows is cancelled.
TaskOffer full_offer(Three& mesh) {
    const auto earlier = mesh.ask<TaskInfo>(0, TaskOfferAsk{{.skill = "load", .key = "a"}, false});
    REQUIRE(earlier.has_value());
    mesh.call(0, TaskCancelAsk{earlier->id, "not needed"});
    mesh.run(1s);
    const TaskOffer offer{.skill = "sum",
                          .payload = 7,
                          .key = "order-7",
                          .estimate = 2s,
                          .priority = 3,
                          .deadline = 10min,
                          .run_limit = 1min,
                          .attempts = 6,
                          .agent = "ann",
                          .trace = "4bf92f3577b34da6a3ce929d0e0e4736",
                          .backoff_min = 1s,
                          .backoff_max = 1min,
                          .within = "another task",
                          .require = ".agent != \"bob\"",
                          .prefer = "reliable",
                          .bid_within = 2s,
                          .at_ms = 1,
                          .after = {earlier->id},
                          .when = TaskWhen::ended,
                          .check = "verify",
                          .retry_for = 5min,
                          .order_key = "chat-7"};
    const auto given = fields_of(offer);
    const auto defaults = fields_of(TaskOffer{});
    for (std::size_t i = 0; i < given.size(); ++i) {
        // These describe the call, and are no options of the task.
        if (given[i].first == "if_dead" || given[i].first == "source") continue;
        if (given[i].first == "quorum")
            continue;  // it excludes several others: local_tasks_test.cpp
        INFO("give " << given[i].first << " a value of its own");
        REQUIRE(given[i] != defaults[i]);
    }
    return offer;
}

TEST_CASE("an offer that too few custodians answer may be kept", "[node][tasks]") {
    Three mesh;
    mesh.deaf = {1, 2};
    const auto offered = mesh.ask<TaskInfo>(0, TaskOfferAsk{{.skill = "sum"}, false});
    REQUIRE_FALSE(offered);
    CHECK(offered.error().name == "offer_unknown");
    CHECK(offered.error().changed == Changed::unknown);
}

TEST_CASE("a node that drains gives its worker no task, and ends what runs", "[node][tasks]") {
    Three mesh;
    const CallId serving = mesh.serve(1, "sum");
    const CallId offer = mesh.call(0, TaskOfferAsk{{.skill = "sum"}, true});
    const Assignment task = mesh.assigned(serving);
    const CallId drained = mesh.call(1, DrainAsk{});
    const CallId late = mesh.call(0, TaskOfferAsk{{.skill = "sum"}, true});
    mesh.run(5s);
    CHECK(mesh.answers(drained).empty());
    CHECK(mesh.answers(serving).size() == 1);
    REQUIRE(mesh.ask<TaskReport>(1, TaskFinishAsk{task.award, 7}));
    CHECK(mesh.answer<Done>(drained));
    CHECK(mesh.answer<TaskInfo>(offer, 1)->state == TaskState::done);
    const CallId other = mesh.serve(2, "sum");
    static_cast<void>(mesh.assigned(other));  // others do the rest
    CHECK(mesh.answers(late).size() == 1);
    CHECK(mesh.answers(serving).size() == 1);
}

TEST_CASE("everything that an offer says is kept with its task", "[node][task]") {
    Three mesh;
    TaskOffer offer = full_offer(mesh);
    offer.if_dead = IfDead::keep;  // it is not stored, and is shown as this
    const auto taken = mesh.ask<TaskInfo>(0, TaskOfferAsk{offer, false});
    REQUIRE(taken.has_value());
    mesh.run(2s);
    const auto shown = mesh.ask<TaskInfo>(1, TaskShowAsk{taken->id});
    REQUIRE(shown.has_value());
    REQUIRE(shown->offer.has_value());
    CHECK(fields_of(*shown->offer) == fields_of(offer));
    CHECK(shown->agent == offer.agent);
    CHECK(shown->trace == offer.trace);
    CHECK(shown->deadline_left > 0s);
    CHECK(shown->deadline_left <= offer.deadline - 2s);
    const auto page = mesh.ask<TaskPage>(2, TaskListAsk{});
    REQUIRE(page.has_value());
    REQUIRE(page->tasks.size() == 2);
    const auto listed = std::ranges::find(page->tasks, taken->id, &TaskInfo::id);
    REQUIRE(listed != page->tasks.end());
    CHECK(listed->agent == offer.agent);
    CHECK(listed->trace == offer.trace);
}

TEST_CASE("a worker is told what the offer of its task said", "[node][task]") {
    Three mesh;
    const TaskOffer offer = full_offer(mesh);
    mesh.call(0, TaskOfferAsk{offer, false});
    mesh.run(2s);
    const Assignment task = mesh.assigned(mesh.serve(2, "sum"));
    CHECK(task.skill == offer.skill);
    CHECK(task.payload == offer.payload);
    CHECK(task.key == offer.key);
    CHECK(task.trace == offer.trace);
    CHECK(task.agent == offer.agent);
    CHECK(task.deadline == offer.deadline);
    CHECK(task.run_limit == offer.run_limit);
    CHECK(task.deadline_left > 0s);
    CHECK(task.deadline_left <= offer.deadline - 2s);
}

TEST_CASE("a task that nobody limited may run for days", "[node][task]") {
    Three mesh;
    mesh.call(0, TaskOfferAsk{{.skill = "sum"}, false});
    CHECK(mesh.assigned(mesh.serve(2, "sum")).run_limit >= 24h);
}

TEST_CASE("a worker that waits for a task of its own skill lends its slot", "[node][task]") {
    Three mesh;
    const CallId serve = mesh.serve(2, "nest");
    mesh.call(0, TaskOfferAsk{{.skill = "nest", .payload = 2}, false});
    const Assignment outer = mesh.assigned(serve);
    const TaskOffer smaller{.skill = "nest", .payload = 1, .within = outer.award.task};
    const CallId offer = mesh.call(2, TaskOfferAsk{smaller, true});
    const Assignment inner = mesh.assigned(serve, 1);
    CHECK(inner.payload == Value(1));
    REQUIRE(mesh.ask<TaskReport>(2, TaskFinishAsk{inner.award, 1})->counts);
    CHECK(mesh.answer<TaskInfo>(offer, 1)->result == Value(1));
    // One slot again: the next task waits until the outer one is done.
    mesh.call(0, TaskOfferAsk{{.skill = "nest", .payload = 3}, false});
    mesh.run(3s);
    CHECK(mesh.answers(serve).size() == 2);
    REQUIRE(mesh.ask<TaskReport>(2, TaskFinishAsk{outer.award, 2})->counts);
    CHECK(mesh.assigned(serve, 2).payload == Value(3));
}

TEST_CASE("an offer that waits in vain is told why", "[node][task]") {
    Three mesh;
    mesh.serve(1, "upper");
    const auto ended = [&](const std::string& skill) {
        const CallId call = mesh.call(0, TaskOfferAsk{{.skill = skill}, true, 2s});
        const auto answer = mesh.answer<TaskInfo>(call, 1);
        REQUIRE_FALSE(answer.has_value());
        CHECK(answer.error().name == "timed_out");
        return answer.error().message;
    };
    CHECK(ended("uper").find("did you mean upper?") != std::string::npos);
    mesh.call(0, TaskOfferAsk{{.skill = "upper"}, false});
    mesh.run(100ms);
    CHECK(ended("upper").find("no free worker") != std::string::npos);
}

TEST_CASE("a cancelled task says the reason that its canceller gave", "[node][task]") {
    Three mesh;
    const auto taken = mesh.ask<TaskInfo>(0, TaskOfferAsk{{.skill = "sum"}, false});
    REQUIRE(taken.has_value());
    const std::size_t canceller = GENERATE(0U, 1U);  // at the node that runs it, and elsewhere
    const auto ended = mesh.ask<TaskInfo>(canceller, TaskCancelAsk{taken->id, "order withdrawn"});
    REQUIRE(ended.has_value());
    CHECK(ended->why == "order withdrawn");
    const auto shown = mesh.ask<TaskInfo>(2, TaskShowAsk{taken->id});
    REQUIRE(shown.has_value());
    CHECK(shown->state == TaskState::cancelled);
    CHECK(shown->why == "order withdrawn");
}

}  // namespace
}  // namespace starling::node::tasks_test
