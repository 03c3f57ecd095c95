#include "runtime/api/node_inside.hpp"

namespace starling {

Pending<RegisterState> Node::register_get(const std::string& name,
                                          std::chrono::nanoseconds timeout) const {
    return inside_->ask(node::RegisterGetAsk{name, timeout});
}

Pending<RegisterState> Node::register_cas(const std::string& name,
                                          const std::optional<Value>& value,
                                          const CasOptions& options) {
    return inside_->ask(node::RegisterCasAsk{name, value, options});
}

Pending<RegisterState> Node::register_settle(const std::string& name, const std::string& operation,
                                             std::chrono::nanoseconds timeout) {
    return inside_->ask(node::RegisterSettleAsk{name, operation, timeout});
}

Pending<Lease> Node::lease_acquire(const std::string& name, const std::string& holder,
                                   std::chrono::nanoseconds term,
                                   std::chrono::nanoseconds timeout) {
    return inside_->ask(node::LeaseAcquireAsk{name, holder, term, timeout});
}

Pending<Lease> Node::lease_await(const std::string& name, const LeaseOptions& options) {
    return inside_->ask(node::LeaseAcquireAsk{name, options.holder, options.term, options.timeout,
                                              options.wait, options.session});
}

Result<Watch> Node::lease_hold(const std::string& name, LeaseHandler handler,
                               const LeaseOptions& options) {
    return inside_->follow(node::LeaseHoldAsk{name, options}, std::move(handler));
}

Result<Watch> Node::watch_register(const std::string& name, RegisterHandler handler) {
    return inside_->follow(node::RegisterWatchAsk{name}, std::move(handler));
}

Result<Watch> Node::watch_lease(const std::string& name, LeaseHandler handler) {
    return inside_->follow(node::LeaseWatchAsk{name}, std::move(handler));
}

Pending<NamePage> Node::registers(const NameQuery& query) const {
    return inside_->ask(node::RegisterListAsk{query});
}

Pending<NamePage> Node::leases(const NameQuery& query) const {
    return inside_->ask(node::LeaseListAsk{query});
}

Pending<NamePage> Node::decisions(const NameQuery& query) const {
    return decisions(query, DecisionScope::recent);
}

Pending<NamePage> Node::decisions(const NameQuery& query, DecisionScope scope) const {
    return inside_->ask(node::DecideListAsk{query, scope == DecisionScope::all});
}

Pending<Lease> Node::lease_renew(const std::string& name, std::uint64_t fence,
                                 std::chrono::nanoseconds term, std::chrono::nanoseconds timeout) {
    return inside_->ask(node::LeaseRenewAsk{name, fence, term, timeout});
}

Pending<Lease> Node::lease_release(const std::string& name, std::uint64_t fence,
                                   std::chrono::nanoseconds timeout) {
    return inside_->ask(node::LeaseReleaseAsk{name, fence, timeout});
}

Pending<Lease> Node::lease_show(const std::string& name, std::chrono::nanoseconds timeout) const {
    return inside_->ask(node::LeaseShowAsk{name, timeout});
}

Pending<Decision> Node::propose(const Proposal& proposal, std::chrono::nanoseconds timeout) {
    return inside_->ask(node::DecideProposeAsk{proposal, timeout});
}

Pending<Decision> Node::vote(const std::string& name, const Ballot& ballot,
                             std::chrono::nanoseconds timeout) {
    return inside_->ask(node::DecideVoteAsk{name, ballot, timeout});
}

Pending<Decision> Node::decision(const std::string& name, std::chrono::nanoseconds timeout,
                                 Until until) const {
    return inside_->ask(node::DecideShowAsk{name, until == Until::closed, timeout});
}

}  // namespace starling
