// The base of the demo's agents: a name, consumer groups, budgets and a vote.
//
// An agent stops when one of its streams fails. The stage then starts a new one, and the mesh
// redelivers its work. Every write therefore has an idempotency key.
//
// Not thread safe: an agent belongs to the thread that runs it.
#pragma once

#include "cli/demo/orders.hpp"
#include <starling/agent.hpp>
#include <starling/vote.hpp>

#include <chrono>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

namespace starling::cli::demo {

using starling::Agent;  // other commands have their own types of this name

// Pricing and support share the first budget, and the carriers share the second.
inline constexpr const char* goodwill_budget = "budget/goodwill";
inline constexpr const char* freight_budget = "budget/freight";

// The external call that delays the links between the nodes for a moment.
inline constexpr const char* congestion_call = "congestion";

struct Role {
    std::string name;
    std::chrono::milliseconds pace{};  // the time between two orders, and a day in the story
};

class StoryAgent : public Agent {
public:
    explicit StoryAgent(Role role) : role_(std::move(role)) {}

    void on_start(Ctx& c) final;
    void on_error(Ctx& c, const Error& error) final;
    void on_stop(Ctx& c, const Award& award, TaskStop why) final;

protected:
    // Ends a delivery or a task. After an error, the mesh retries it.
    using Done = std::function<void(const Result<void>& outcome)>;
    using Handler = std::function<void(const CloudEvent& event, const Done& done)>;

    struct Change {
        std::string id;  // an idempotency key within this agent
        std::string reason;
        std::vector<WriteStep> steps;
    };

    virtual void begin(Ctx& c) = 0;

    [[nodiscard]] const Role& role() const { return role_; }

    void consume(Ctx& c, const std::string& group, const std::string& type, const Handler& handler);
    void serve(Ctx& c, ServeOptions options) const;
    void vote_with(Ctx& c, VoteChoice (*choose)(const Order& order));
    void commit(Ctx& c, const Change& change, const Done& done) const;
    void offer(Ctx& c, TaskOffer task, const Done& done) const;

    // Reserves and settles an amount of the goodwill budget. The result says whether it was free.
    void spend_goodwill(Ctx& c, const std::string& id, std::int64_t euros,
                        const Then<bool>& then) const;

    // If the mesh stops the attempt between these two calls, `abandon` runs and the attempt ends.
    // That happens when the task is cancelled, or another attempt has ended it.
    void begin_waiting(const Award& award, std::function<void()> abandon);
    bool end_waiting(const Award& award);  // false: it was stopped

    // Finishes the task with `result`, or fails the attempt.
    [[nodiscard]] static Done ending(Ctx& c, const Award& award, const Value& result);
    [[nodiscard]] static WriteStep announce(const std::string& type, const Order& order);
    [[nodiscard]] static WriteStep promise(const Order& order, const std::string& delivery);

    // Runs `then` at a fixed time after the event, which is the same moment for all agents.
    static void after_deliberation(Ctx& c, const CloudEvent& event, std::function<void()> then);

    // Adds a line to the narration.
    static void say(Ctx& c, const std::string& line) { c.note("story", line); }

private:
    Role role_;
    std::map<std::pair<std::string, std::string>, std::function<void()>> waiting_;  // by award
};

// The shop continues with the order number in `next`, which must outlive it.
[[nodiscard]] std::unique_ptr<Agent> make_shop(const Role& role, std::uint64_t& next);
[[nodiscard]] std::unique_ptr<Agent> make_inventory(const Role& role);
[[nodiscard]] std::unique_ptr<Agent> make_pricing(const Role& role);
[[nodiscard]] std::unique_ptr<Agent> make_fulfilment(const Role& role);
[[nodiscard]] std::unique_ptr<Agent> make_carrier(const Role& role);  // road, rail or air
[[nodiscard]] std::unique_ptr<Agent> make_support(const Role& role);

}  // namespace starling::cli::demo
