// The second half of an order: fulfilment offers the shipment, and three carriers bid for it.
#include "cli/demo/story_agent.hpp"
#include <starling/limit.hpp>

#include <fmt/format.h>

namespace starling::cli::demo {
namespace {

using namespace std::chrono_literals;

struct FreightQuote {
    std::int64_t euros = 0;
    std::int64_t days = 0;
};

FreightQuote freight_quote(const std::string& carrier, const Order& order) {
    if (carrier == "air") return {20 + 2 * order.units, 1};
    if (carrier == "rail") return {12 + order.units / 2, 3};
    return {4 + 2 * order.units, 2};
}

Bid freight_bid(const Role& carrier, const Order& order) {
    if (carrier.name == "rail" && order.units < 4) return Bid::decline("less than a pallet");
    const FreightQuote quote = freight_quote(carrier.name, order);
    return {.cost = static_cast<double>(quote.euros),
            .seconds = std::chrono::duration<double>(quote.days * carrier.pace).count(),
            .reason = quote.days == 1 ? "next day" : fmt::format("{} days", quote.days)};
}

class Fulfilment final : public StoryAgent {
public:
    using StoryAgent::StoryAgent;

private:
    void begin(Ctx& c) override {
        consume(c, "shipping", "order.priced",
                [this, &c](const CloudEvent& event, const Done& done) {
                    ship(c, order_in(event.data), done);
                });
        consume(
            c, "rescheduling", "order.delayed",
            [this, &c](const CloudEvent& event, const Done& done) { reschedule(c, event, done); });
        vote_with(c, [](const Order& order) -> VoteChoice {
            if (order.disputed) return {"yes", 0.3, "the storm was not our fault"};
            return {"yes", 0.8, "our carrier was late"};
        });
    }

    void ship(Ctx& c, const Order& order, const Done& done) {
        offer(c,
              {.skill = "ship",
               .payload = order_document(order),
               .key = "ship-" + order.id,
               .deadline = 10min + 3 * role().pace,
               .prefer = order.express ? "fastest" : "cheapest"},
              done);
    }

    void reschedule(Ctx& c, const CloudEvent& event, const Done& done) {
        const Order order = order_in(event.data);
        const Change change{order.id, "the next free departure", {promise(order, "in 5 days")}};
        after_deliberation(c, event, [this, &c, change, done] { commit(c, change, done); });
    }
};

class Carrier final : public StoryAgent {
public:
    using StoryAgent::StoryAgent;

private:
    void begin(Ctx& c) override {
        serve(c, {.skills = {"ship"},
                  .slots = 4,
                  .description = "delivers an order by " + role().name,
                  .bidder = [this](const BidRequest& request) {
                      return freight_bid(role(), order_in(request.payload));
                  }});
    }

    // The freight budget is held for as long as the shipment is under way.
    void on_task(Ctx& c, const Assignment& task) override {
        const Order order = order_in(task.payload);
        const FreightQuote quote = freight_quote(role().name, order);
        const Done done =
            ending(c, task.award, Value::Map{{"carrier", role().name}, {"euros", quote.euros}});
        const ReserveOptions hold{.id = fmt::format("freight-{}-{}", order.id, task.attempt),
                                  .agent = role().name,
                                  .term = 30s + quote.days * role().pace};
        c.progress(task.award, "on the way to " + order.customer);
        begin_waiting(task.award, [] {});
        c.ask(calls::reserve(freight_budget, LimitAmount::whole(quote.euros), hold),
              [this, &c, order, award = task.award, done](const Result<Reservation>& held) {
                  const bool goes_on = end_waiting(award);
                  if (!held) return done(tl::unexpected(held.error()));
                  if (!goes_on) return free_hold(c, held->id);
                  travel(c, order, *held, award, done);
              });
    }

    void travel(Ctx& c, const Order& order, const Reservation& held, const Award& award,
                const Done& done) {
        const auto trip = freight_quote(role().name, order).days * role().pace;
        const TimerId timer = c.after(trip, [this, &c, order, held, award, done] {
            end_waiting(award);
            c.ask(calls::settle(held.id, held.amount));
            arrive(c, order, done);
        });
        begin_waiting(award, [&c, timer, id = held.id] {
            c.cancel_timer(timer);
            free_hold(c, id);
        });
    }

    static void free_hold(Ctx& c, const std::string& id) {
        c.ask(calls::settle(id, LimitAmount::whole(0)));
    }

    void arrive(Ctx& c, const Order& order, const Done& done) {
        const std::string state = order.late ? "delayed" : "delivered";
        const std::string trouble = order.disputed ? "a storm closed the hub" : "a missed transfer";
        const Change change{order.id,
                            order.late ? trouble : "signed for by " + order.customer,
                            {WriteStep::set("shipment/" + order.id,
                                            Value::Map{{"carrier", role().name}, {"state", state}}),
                             announce("order." + state, order)}};
        if (order.late) {
            say(c, fmt::format("{} is late with {} for {}: {}", role().name, order.id,
                               order.customer, trouble));
        }
        if (!order.disputed) return commit(c, change, done);
        // On slow links, fulfilment and support react without seeing each other's write.
        c.call(congestion_call, {}, 5s, [this, &c, change, done](const Result<Value>& /*slowed*/) {
            commit(c, change, done);
        });
    }
};

}  // namespace

std::unique_ptr<Agent> make_fulfilment(const Role& role) {
    return std::make_unique<Fulfilment>(role);
}

std::unique_ptr<Agent> make_carrier(const Role& role) {
    return std::make_unique<Carrier>(role);
}

}  // namespace starling::cli::demo
