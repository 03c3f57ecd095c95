// Registers, leases and decisions of a node.
#include "tests/consumer/behaviour/check.hpp"
#include <starling/starling.hpp>

namespace behaviour {
namespace {

using namespace std::chrono_literals;
using namespace starling;

void use_registers_of(Node& node) {
    const Result<RegisterState> made =
        node.register_cas("leader", Value("ann"), {.expected = 0}).wait();
    check(made && made->outcome == RegisterOutcome::applied && made->version > 0,
          "an absent register is written");
    const auto lost = node.register_cas("leader", "bob", {.expected = 0}).wait();
    check(lost && lost->outcome == RegisterOutcome::not_applied && lost->value == Value("ann"),
          "a register that changed stays as it is");
    const auto read = node.register_get("leader").wait();
    check(read && read->value == Value("ann") && read->version == made->version,
          "a register is read");
    const auto whatever = node.register_cas("leader", 7).wait();
    check(whatever && whatever->value == Value(7), "a register takes any version by default");
    CasOptions options;
    options.expected = whatever->version;
    options.operation = "remove-1";
    const auto removed = node.register_cas("leader", std::nullopt, options).wait();
    check(removed && !removed->value && removed->operation == "remove-1", "a register is removed");
    const auto settled = node.register_settle("leader", "remove-1").wait();
    check(settled && settled->outcome == RegisterOutcome::applied, "an operation is settled");
    check(node.register_settle("leader", "remove-1", 2s).wait() &&
              node.register_get("leader", Node::agreement_timeout).wait(),
          "agreement takes a timeout");
}

void use_leases_of(Node& node) {
    const Result<Lease> held = node.lease_acquire("shift", "ann", 10s).wait();
    check(held && held->held && held->mine && held->holder == "ann" && held->node == node.id() &&
              held->term == 10s && held->remaining > 0s,
          "a lease is held");
    const std::uint64_t fence = held->fence;
    const Node::Time longer = 20s;
    const auto kept = node.lease_renew("shift", fence).wait();
    const auto renewed = node.lease_renew("shift", fence, longer).wait();
    check(kept && renewed && kept->term == 10s && renewed->term == longer, "a lease is renewed");
    const auto shown = node.lease_show("shift").wait();
    check(shown && shown->fence == fence, "a lease is shown");
    const auto released = node.lease_release("shift", fence).wait();
    check(released && !released->held, "a lease is released");
    const auto late = node.lease_renew("shift", fence, 1s, 2s).wait();
    check(late && late->outcome == RegisterOutcome::not_applied, "a lease that is gone stays gone");
    check(node.lease_acquire("other", "ann", 1s, 2s).wait() &&
              node.lease_show("other", 2s).wait() && node.lease_release("other", 1, 2s).wait(),
          "leases take a timeout");
}

void use_decisions_of(Node& node) {
    const Proposal proposal{
        .name = "lunch", .question = "where?", .options = {"here", "there"}, .status_quo = "here"};
    const Result<Decision> proposed = node.propose(proposal).wait();
    check(proposed && proposed->outcome == RegisterOutcome::applied && !proposed->closed &&
              proposed->electors == std::vector{node.id()},
          "the voters of a mesh are electors");
    const auto open = node.decision("lunch").wait();
    check(open && open->votes.empty() && open->remaining > 0s, "a decision is read");
    const auto voted = node.vote("lunch", {"there", "ann", "soup"}).wait();
    check(voted && voted->votes.size() == 1 && voted->votes[0].reason == "soup" &&
              voted->votes[0].elector == node.id(),
          "a node votes");
    const auto closed = node.decision("lunch", 5s, Until::closed).wait(6s);
    check(closed && closed->closed && closed->decided == "there" && !closed->why.empty(),
          "a majority decides");
    const auto again = node.propose(proposal, 2s).wait();
    const auto late = node.vote("lunch", {.option = "here"}, 2s).wait();
    check(again && late && again->outcome == RegisterOutcome::not_applied &&
              late->outcome == RegisterOutcome::not_applied,
          "a decision is made once");
}

}  // namespace

void use_agreement() {
    const Scratch scratch;
    auto node = must(Node::open({.data_dir = scratch.file("ann")}), "open");
    use_registers_of(node);
    use_leases_of(node);
    use_decisions_of(node);
}

}  // namespace behaviour
