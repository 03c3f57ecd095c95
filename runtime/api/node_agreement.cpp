#include "runtime/api/node_inside.hpp"

namespace starling {

Pending<RegisterState> Node::register_get(const std::string& name,
                                          std::chrono::nanoseconds timeout) const {
    return ask(calls::register_get(name, timeout));
}

Pending<RegisterState> Node::register_cas(const std::string& name,
                                          const std::optional<Value>& value,
                                          const CasOptions& options) {
    return ask(calls::register_cas(name, value, options));
}

Pending<RegisterState> Node::register_settle(const std::string& name, const std::string& operation,
                                             std::chrono::nanoseconds timeout) {
    return ask(calls::register_settle(name, operation, timeout));
}

Pending<Lease> Node::lease_acquire(const std::string& name, const std::string& holder,
                                   std::chrono::nanoseconds term,
                                   std::chrono::nanoseconds timeout) {
    return ask(calls::lease_acquire(name, holder, term, timeout));
}

Pending<Lease> Node::lease_await(const std::string& name, const LeaseOptions& options) {
    return ask(calls::lease_await(name, options));
}

Result<Watch> Node::lease_hold(const std::string& name, LeaseHandler handler,
                               const LeaseOptions& options) {
    return inside_->follow(calls::lease_hold(name, options), std::move(handler));
}

Result<Watch> Node::watch_register(const std::string& name, RegisterHandler handler) {
    return inside_->follow(calls::watch_register(name), std::move(handler));
}

Result<Watch> Node::watch_lease(const std::string& name, LeaseHandler handler) {
    return inside_->follow(calls::watch_lease(name), std::move(handler));
}

Pending<NamePage> Node::registers(const NameQuery& query) const {
    return ask(calls::registers(query));
}

Pending<NamePage> Node::leases(const NameQuery& query) const {
    return ask(calls::leases(query));
}

Pending<NamePage> Node::decisions(const NameQuery& query) const {
    return decisions(query, DecisionScope::recent);
}

Pending<NamePage> Node::decisions(const NameQuery& query, DecisionScope scope) const {
    return ask(calls::decisions(query, scope));
}

Pending<Lease> Node::lease_renew(const std::string& name, std::uint64_t fence,
                                 std::chrono::nanoseconds term, std::chrono::nanoseconds timeout) {
    return ask(calls::lease_renew(name, fence, term, timeout));
}

Pending<Lease> Node::lease_release(const std::string& name, std::uint64_t fence,
                                   std::chrono::nanoseconds timeout) {
    return ask(calls::lease_release(name, fence, timeout));
}

Pending<Lease> Node::lease_show(const std::string& name, std::chrono::nanoseconds timeout) const {
    return ask(calls::lease_show(name, timeout));
}

Pending<Decision> Node::propose(const Proposal& proposal, std::chrono::nanoseconds timeout) {
    return ask(calls::propose(proposal, timeout));
}

Pending<Decision> Node::vote(const std::string& name, const Ballot& ballot,
                             std::chrono::nanoseconds timeout) {
    return ask(calls::vote(name, ballot, timeout));
}

Pending<Decision> Node::decision(const std::string& name, std::chrono::nanoseconds timeout,
                                 Until until) const {
    return ask(calls::decision(name, timeout, until));
}

}  // namespace starling
