// Causes pass through tasks, timers, events and messages without a word in the handlers.
#include "tests/sim/agents_fixture.hpp"
#include <starling/cause.hpp>
#include <starling/event.hpp>
#include <starling/group.hpp>
#include <starling/mail.hpp>

#include <catch2/catch.hpp>

#include <algorithm>
#include <map>
#include <memory>
#include <string>
#include <vector>

namespace starling::tests::agents_causes_test {
namespace {

using Stories = std::map<std::string, Explanation>;

struct Support : Agent {
    explicit Support(std::shared_ptr<Stories> all) : stories(std::move(all)) {}

    void on_start(Ctx& c) override {
        c.after(4s, [&c] { offer(c, "untraced"); });
        for (const std::string order : {"a", "b"}) {
            c.after(4s, [&c, order] { complain(c, order); });
        }
        for (const std::string order : {"a", "b", "untraced"}) {
            c.after(12s, [this, &c, order] { explain(c, order); });
        }
    }

    static void offer(Ctx& c, const std::string& order) {
        c.offer({.skill = "discount", .payload = order, .agent = "support"});
    }

    static void complain(Ctx& c, const std::string& order) {
        c.ask(calls::begin_trace({.agent = "support", .reason = order + " complained"}),
              [&c, order](const Result<TraceContext>& begun) {
                  c.set_context({begun.value().traceparent});
                  offer(c, order);
              });
    }

    void explain(Ctx& c, const std::string& order) const {
        c.ask(
            calls::why({.thing = "invoice/" + order}),
            [this, order](const Result<Explanation>& story) { (*stories)[order] = story.value(); });
    }

    std::shared_ptr<Stories> stories;
};

struct Pricing : Agent {
    void on_start(Ctx& c) override {
        c.serve({.skills = {"discount"}, .slots = 3, .agent = "pricing", .bid = Bid{.cost = 2}});
    }

    void on_task(Ctx& c, const Assignment& task) override {
        c.after(100ms, [&c, task] {
            c.ask(calls::publish({"granted", task.payload}, {.agent = "pricing"}),
                  [&c, task](const Result<Published>&) { c.finish(task.award, true); });
        });
    }
};

// One group emits an event, the next sends a message, and its reader writes the invoice.
struct Billing : Agent {
    void on_start(Ctx& c) override {
        const GroupOptions checks{.group = "checks",
                                  .type = "granted",
                                  .agent = "audit",
                                  .out = "checked",
                                  .since_ms = 0};
        c.follow(calls::serve_group(checks), [&c](const Result<GroupWork>& work) {
            if (work.value().id.empty()) return;
            c.ask(calls::report({.id = work->id, .output = work->events.at(0).data}));
        });
        const GroupOptions notes{
            .group = "notes", .type = "checked", .agent = "clerk", .since_ms = 0};
        c.follow(calls::serve_group(notes), [&c](const Result<GroupWork>& work) {
            if (work.value().id.empty()) return;
            c.ask(calls::send({"billing", work->events.at(0).data}, {.agent = "clerk"}));
            c.ask(calls::report({.id = work->id}));
        });
        c.follow(calls::receive_messages("billing"), [&c](const Result<MailDelivery>& mail) {
            if (mail.value().work.empty()) return;
            const std::string key = "invoice/" + *mail->message.data.as<std::string>();
            c.ask(calls::set(key, 24, {.agent = "billing"}));
            c.ask(calls::report_delivery(mail->work, {}));
        });
    }
};

// From the first cause to the target, along the first cause of each step.
std::vector<std::string> chain_of(const Explanation& story) {
    std::vector<std::string> chain;
    auto step = std::ranges::find(story.steps, story.target, &CauseStep::id);
    while (step != story.steps.end()) {
        chain.insert(chain.begin(), step->agent + " " + std::string(name_of(step->kind)));
        const std::string cause = step->causes.empty() ? "" : step->causes.front();
        step = std::ranges::find(story.steps, cause, &CauseStep::id);
    }
    return chain;
}

TEST_CASE("a write names every step that led to it, and no step of another trace",
          "[sim][agents][causes]") {
    const auto stories = std::make_shared<Stories>();
    sim::World world({.nodes = 3, .duration = 16s, .faults = sim::Faults::none});
    world.spawn_on<Support>(0, stories);
    world.spawn_on<Pricing>(1);
    world.spawn_on<Billing>(2);
    const auto report = world.run();
    REQUIRE(report);
    INFO(report->text());
    REQUIRE(report->ok());

    std::vector<std::string> chain{"support offer", "pricing attempt", "pricing publish",
                                   "audit handle",  "audit publish",   "clerk handle",
                                   "clerk send",    "billing receive", "billing write"};
    CHECK(chain_of(stories->at("untraced")) == chain);
    chain.insert(chain.begin(), "support trace");
    for (const std::string order : {"a", "b"}) {
        const Explanation& story = stories->at(order);
        CHECK(chain_of(story) == chain);
        CHECK(story.is_complete());
        for (const StepKind kind :
             {StepKind::trace, StepKind::bid, StepKind::award, StepKind::result}) {
            CHECK(std::ranges::count(story.steps, kind, &CauseStep::kind) == 1);
        }
    }
}

}  // namespace
}  // namespace starling::tests::agents_causes_test
