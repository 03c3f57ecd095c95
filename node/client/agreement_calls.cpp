// The requests for registers, leases and decisions.
#include "node/calls/agreement.hpp"
#include "node/client/questions.hpp"
#include <starling/calls.hpp>

namespace starling::calls {

Request<RegisterState> register_get(const std::string& name, std::chrono::nanoseconds timeout) {
    return detail::request_of(node::RegisterGetAsk{name, timeout});
}

Request<RegisterState> register_cas(const std::string& name, const std::optional<Value>& value,
                                    const CasOptions& options) {
    return detail::request_of(node::RegisterCasAsk{name, value, options});
}

Request<RegisterState> register_settle(const std::string& name, const std::string& operation,
                                       std::chrono::nanoseconds timeout) {
    return detail::request_of(node::RegisterSettleAsk{name, operation, timeout});
}

Stream<RegisterState> watch_register(const std::string& name) {
    return detail::as_stream(detail::request_of(node::RegisterWatchAsk{name}));
}

Request<NamePage> registers(const NameQuery& query) {
    return detail::request_of(node::RegisterListAsk{query});
}

Request<Lease> lease_acquire(const std::string& name, const std::string& holder,
                             std::chrono::nanoseconds term, std::chrono::nanoseconds timeout) {
    return detail::request_of(node::LeaseAcquireAsk{name, holder, term, timeout});
}

Request<Lease> lease_await(const std::string& name, const LeaseOptions& options) {
    return detail::request_of(node::LeaseAcquireAsk{
        name, options.holder, options.term, options.timeout, options.wait, options.session});
}

Stream<Lease> lease_hold(const std::string& name, const LeaseOptions& options) {
    return detail::as_stream(detail::request_of(node::LeaseHoldAsk{name, options}));
}

Request<Lease> lease_renew(const std::string& name, std::uint64_t fence,
                           std::chrono::nanoseconds term, std::chrono::nanoseconds timeout) {
    return detail::request_of(node::LeaseRenewAsk{name, fence, term, timeout});
}

Request<Lease> lease_release(const std::string& name, std::uint64_t fence,
                             std::chrono::nanoseconds timeout) {
    return detail::request_of(node::LeaseReleaseAsk{name, fence, timeout});
}

Request<Lease> lease_show(const std::string& name, std::chrono::nanoseconds timeout) {
    return detail::request_of(node::LeaseShowAsk{name, timeout});
}

Stream<Lease> watch_lease(const std::string& name) {
    return detail::as_stream(detail::request_of(node::LeaseWatchAsk{name}));
}

Request<NamePage> leases(const NameQuery& query) {
    return detail::request_of(node::LeaseListAsk{query});
}

Request<Decision> propose(const Proposal& proposal, std::chrono::nanoseconds timeout) {
    return detail::request_of(node::DecideProposeAsk{proposal, timeout});
}

Request<Decision> vote(const std::string& name, const Ballot& ballot,
                       std::chrono::nanoseconds timeout) {
    return detail::request_of(node::DecideVoteAsk{name, ballot, timeout});
}

Request<Decision> decision(const std::string& name, std::chrono::nanoseconds timeout, Until until) {
    return detail::request_of(node::DecideShowAsk{name, until == Until::closed, timeout});
}

Request<NamePage> decisions(const NameQuery& query, DecisionScope scope) {
    return detail::request_of(node::DecideListAsk{query, scope == DecisionScope::all});
}

}  // namespace starling::calls
