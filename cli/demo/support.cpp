// Support handles late orders. It has the agents vote on a refund, and a close vote goes to the
// viewer. Each case is a task, so the other support agent continues it if this one's node dies.
#include "cli/demo/story_agent.hpp"
#include "server/common/json.hpp"
#include <starling/question.hpp>

#include <fmt/format.h>

namespace starling::cli::demo {
namespace {

using namespace std::chrono_literals;

std::int64_t refund_euros(const Order& order) {
    return order.disputed ? order.euros / 2 : order.euros / 10;
}

Motion refund_motion(const Order& order) {
    return {.question = fmt::format("Refund €{} to {} for order {}?", refund_euros(order),
                                    order.customer, order.id),
            .options = {"yes", "no"},
            .electors = {"support", "pricing", "fulfilment"},
            .rules = {.weight = VoteWeight::confidence,
                      .margin = 0.2,
                      .within = 30s,
                      .human = HumanFallback{.default_option = "no", .within = 3min}},
            .data = order_document(order),
            .id = "refund-" + order.id,
            .agent = "support"};
}

std::string refund_reason(const Decision& decision) {
    constexpr std::string_view human = "human:";
    if (decision.by == "vote") return "the agents voted " + decision.decided;
    if (!decision.by.starts_with(human)) return "the question was not answered";
    return fmt::format("{} answered {}", decision.by.substr(human.size(), 64), decision.decided);
}

class Support final : public StoryAgent {
public:
    using StoryAgent::StoryAgent;

private:
    void begin(Ctx& c) override {
        consume(
            c, "support", "order.delayed",
            [this, &c](const CloudEvent& event, const Done& done) { reassure(c, event, done); });
        consume(c, "notices", std::string(question_event),
                [&c](const CloudEvent& event, const Done& done) {
                    say(c, fmt::format("a question for you: {}  (starling inbox)",
                                       text_at(event.data, "question")));
                    done({});
                });
        serve(c, {.skills = {"refund"}, .slots = 32, .description = "decides on a refund"});
        vote_with(c, [](const Order& order) -> VoteChoice {
            if (order.disputed) return {"yes", 0.8, "we promised next day to a key account"};
            return {"yes", 0.9, "a small amount"};
        });
    }

    // Fulfilment writes the same promise at the same time, and the policy has no rule for it.
    void reassure(Ctx& c, const CloudEvent& event, const Done& done) {
        const Order order = order_in(event.data);
        if (!order.disputed) return open_case(c, order, done);
        const Done promised = [this, &c, order, done](const Result<void>& outcome) {
            if (!outcome) return done(outcome);
            say(c, fmt::format("support promises next day for {}, and fulfilment 5 days  "
                               "(starling conflict ls)",
                               order.id));
            open_case(c, order, done);
        };
        const Change change{order.id, "Acme is a key account", {promise(order, "next day")}};
        after_deliberation(c, event, [this, &c, change, promised] { commit(c, change, promised); });
    }

    void open_case(Ctx& c, const Order& order, const Done& done) {
        offer(c, {.skill = "refund", .payload = order_document(order), .key = "case-" + order.id},
              done);
    }

    void on_task(Ctx& c, const Assignment& task) override {
        const Order order = order_in(task.payload);
        const auto stream = std::make_shared<StreamId>();
        c.progress(task.award, "waiting for the vote, or for a person");
        *stream = c.follow(
            calls::decide(refund_motion(order)),
            [this, &c, order, stream, award = task.award](const Result<Decision>& decision) {
                end_waiting(award);
                if (decision) carry_out(c, order, *decision, award);
                if (!decision) c.fail(award, decision.error().message);
                c.end(*stream);
            });
        begin_waiting(task.award, [&c, stream] { c.end(*stream); });
    }

    void carry_out(Ctx& c, const Order& order, const Decision& decision, const Award& award) {
        const std::string reason = refund_reason(decision);
        const Done done = ending(c, award, reason);
        if (decision.decided != "yes") return close_case(c, order, 0, reason, done);
        spend_goodwill(c, "goodwill-" + order.id, refund_euros(order),
                       [this, &c, order, reason, done](const Result<bool>& granted) {
                           if (!granted) return done(tl::unexpected(granted.error()));
                           close_case(c, order, *granted ? refund_euros(order) : 0,
                                      *granted ? reason : reason + ", but no budget is left", done);
                       });
    }

    void close_case(Ctx& c, const Order& order, std::int64_t euros, const std::string& reason,
                    const Done& done) {
        const Value::Map record{{"customer", order.customer}, {"euros", euros}};
        Change change{"refund-" + order.id, reason, {WriteStep::set("refund/" + order.id, record)}};
        // This write has seen both promises, so it ends their conflict.
        if (order.disputed) change.steps.push_back(promise(order, "in 5 days"));
        change.steps.push_back(announce(euros > 0 ? "refund.issued" : "refund.declined", order));
        const std::string line =
            fmt::format("{}: {} gets {}  (starling why refund/{})", reason, order.customer,
                        euros > 0 ? fmt::format("€{} back", euros) : "no refund", order.id);
        commit(c, change, [&c, line, done](const Result<void>& outcome) {
            if (outcome) say(c, line);
            done(outcome);
        });
    }
};

}  // namespace

std::unique_ptr<Agent> make_support(const Role& role) {
    return std::make_unique<Support>(role);
}

}  // namespace starling::cli::demo
