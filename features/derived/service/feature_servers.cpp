#include "features/derived/service/feature_servers.hpp"

#include "base/limits.hpp"
#include "base/mutant.hpp"
#include "node/policy/standing_rules.hpp"

#include <algorithm>
#include <chrono>
#include <utility>

namespace starling::node {
namespace {

constexpr Duration feature_registration_retry = std::chrono::milliseconds{250};
constexpr Duration feature_listing_retry = std::chrono::seconds{1};

// Unlike the errors of a quorum, it does not pass by itself.
tl::unexpected<Error> features_full(std::string message, std::string hint) {
    return failure(ErrorCode::invalid, "features_full", std::move(message), std::move(hint));
}

bool is_final_for_feature(const Error& error) {
    return error.name.starts_with("feature") || error.name == "register_table_full";
}

}  // namespace

bool FeatureServers::Server::takes_work(const FeatureDefinition& definition) const {
    return is_accepted && !is_draining && options.version == definition.version &&
           !conflict_with(definition, options);
}

std::vector<CallId> FeatureServers::servers_of(const std::string& name) const {
    std::vector<CallId> calls;
    auto at = by_name_.lower_bound({name, CallId{}});
    for (; at != by_name_.end() && at->first == name; ++at) calls.push_back(at->second);
    return calls;
}

// ---- registration

void FeatureServers::serve(CallId call, const FeatureServer& options, const Turn& turn) {
    auto fault = fault_in_feature_server(options);
    if (!fault) fault = rules_.foreign_agent(options.agent, gossip_.id());
    if (!fault && servers_.size() >= limits::workers) {
        fault =
            features_full("this node has 4,096 servers of features", "use another node").value();
    }
    if (fault) return turn.out.answer(call, Failed{std::move(*fault)});
    servers_.emplace(call, Server{.options = options, .is_draining = is_draining_});
    by_name_.emplace(options.name, call);
    register_server(call, turn);
}

void FeatureServers::register_server(CallId call, const Turn& turn) {
    const FeatureServer& options = servers_.at(call).options;
    const auto change = [this, options, id = store_.fresh_id()](const Value& current, const Turn&) {
        return registered(current, options, id);
    };
    const auto then = [this, call](const Result<Value>& result, const Turn& at) {
        on_registered(call, result, at);
    };
    store_.definitions().change(options.name, change, then, turn);
}

bool FeatureServers::add_own_node(FeatureDefinition& definition) const {
    return add_feature_node(definition, gossip_.id(),
                            [this](const NodeId& node) { return gossip_.is_present(node); });
}

Result<Value> FeatureServers::registered(const Value& current, const FeatureServer& options,
                                         std::uint64_t id) const {
    const auto stored = unpacked_record<FeatureDefinition>(current);
    if (!stored && store_.is_full()) {
        return features_full("cannot define '" + options.name + "': the mesh has 4,096 features",
                             "remove unused ones with starling feature rm");
    }
    FeatureDefinition next{id, options.version, options.fingerprint, options.agent};
    if (stored) {
        auto conflict = conflict_with(*stored, options);
        const bool is_checked = STARLING_MUTANT(333, true, options.version >= stored->version) &&
                                STARLING_MUTANT(334, true, options.version != stored->version);
        if (conflict && is_checked) {
            return tl::unexpected(std::move(*conflict));
        }
        if (!conflict && options.version == stored->version) next = *stored;
    }
    if (add_own_node(next)) return packed_record(next);
    return features_full("the feature '" + options.name + "' has servers on 64 nodes",
                         "serve it on one of those nodes");
}

void FeatureServers::on_registered(CallId call, const Result<Value>& result, const Turn& turn) {
    const auto found = servers_.find(call);
    if (found == servers_.end()) return;
    if (!result && is_final_for_feature(result.error())) return refuse(call, result.error(), turn);
    if (!result) return registrations_.set(call, turn.now.boot_time + feature_registration_retry);
    found->second.is_accepted = true;
    turn.out.stream(call, Ok{FeatureWork{FeaturePhase::ready}});
    const std::string name = found->second.options.name;
    on_redefined(name, turn);  // the replica may be newer than the result
}

void FeatureServers::refuse(CallId call, Error error, const Turn& turn) {
    turn.out.answer(call, Failed{std::move(error)});
    on_call_ended(call);
}

void FeatureServers::on_redefined(const std::string& name, const Turn& turn) {
    const auto definition = store_.definition(name, turn);
    for (const CallId call : servers_of(name)) {
        const Server& server = servers_.at(call);
        if (!server.is_accepted) continue;
        auto fault = definition ? conflict_with(*definition, server.options) : std::nullopt;
        // A lower version can only follow a removal.
        if (!definition || definition->version < server.options.version) {
            fault = feature_missing(name);
        }
        if (fault) refuse(call, std::move(*fault), turn);
    }
    changed_.insert(name);
    listings_.set(name, turn.now.boot_time);
}

void FeatureServers::on_call_ended(CallId call) {
    const auto server = servers_.extract(call);
    if (!server) return;
    const std::string& name = server.mapped().options.name;
    by_name_.erase({name, call});
    std::erase_if(computations_, [&](const auto& each) { return each.second.server == call; });
    registrations_.set(call, std::nullopt);
    listings_.set(name, BootTime{});
    changed_.insert(name);
}

void FeatureServers::drain(const std::string& name, const std::string& session) {
    for (const CallId call : servers_of(name)) {
        Server& server = servers_.at(call);
        if (server.options.session != session) continue;
        server.is_draining = true;
        listings_.set(name, BootTime{});
        changed_.insert(name);
    }
}

void FeatureServers::drain_all() {
    is_draining_ = true;
    for (const auto& [call, server] : servers_) drain(server.options.name, server.options.session);
}

void FeatureServers::correct_listing(const std::string& name, const Turn& turn) {
    const auto corrected = [this, name](const Value& current, const Turn&) -> Result<Value> {
        auto definition = unpacked_record<FeatureDefinition>(current);
        if (!definition) return current;
        const auto is_registering = [&](CallId call) { return !servers_.at(call).is_accepted; };
        if (serves(name, *definition))
            return add_own_node(*definition) ? packed_record(*definition) : current;
        if (std::ranges::any_of(servers_of(name), is_registering)) return current;
        std::erase(definition->nodes, gossip_.id());
        return packed_record(*definition);
    };
    const Value current = store_.definitions().read(name, turn).value;
    if (corrected(current, turn) == current) return;
    listings_.set(name, turn.now.boot_time + feature_listing_retry);
    if (!store_.definitions().is_changing(name)) {
        store_.definitions().change(name, corrected, {}, turn);
    }
}

void FeatureServers::on_tick(const Turn& turn) {
    while (const auto call = registrations_.take_due(turn.now.boot_time))
        register_server(*call, turn);
    while (const auto name = listings_.take_due(turn.now.boot_time)) correct_listing(*name, turn);
}

std::optional<BootTime> FeatureServers::next_deadline() const {
    if (!changed_.empty() || !freed_.empty()) return BootTime{};
    return earlier(registrations_.next(), listings_.next());
}

// ---- slots

bool FeatureServers::serves(const std::string& name, const FeatureDefinition& definition) const {
    return std::ranges::any_of(
        servers_of(name), [&](CallId call) { return servers_.at(call).takes_work(definition); });
}

std::optional<std::string> FeatureServers::start(const std::string& name,
                                                 const FeatureDefinition& definition,
                                                 FeatureWork work, const Turn& turn) {
    std::vector<CallId> free = servers_of(name);
    std::erase_if(free, [&](CallId call) {
        const Server& server = servers_.at(call);
        return !server.takes_work(definition) || server.busy >= server.options.slots;
    });
    if (free.empty()) return std::nullopt;
    const CallId call =
        *std::ranges::min_element(free, {}, [&](CallId each) { return servers_.at(each).busy; });
    Server& server = servers_.at(call);
    ++server.busy;
    work.id = std::to_string(store_.fresh_id());
    computations_.emplace(
        work.id, Computation{call, name, feature_topic(name, work.subject), server.options.agent,
                             bounded(server.options.limit)});
    turn.out.stream(call, Ok{work});
    return std::move(work.id);
}

const FeatureServers::Computation* FeatureServers::find(const std::string& id) const {
    const auto found = computations_.find(id);
    return found == computations_.end() ? nullptr : &found->second;
}

void FeatureServers::cancel(const std::string& id, const Turn& turn) const {
    const Computation* computation = find(id);
    if (computation == nullptr) return;
    turn.out.stream(computation->server, Ok{FeatureWork{FeaturePhase::cancel, id}});
}

void FeatureServers::end(const std::string& id) {
    lend(id);
    computations_.erase(id);
}

void FeatureServers::lend(const std::string& id) {
    const auto found = computations_.find(id);
    if (found == computations_.end() || found->second.waits++ > 0) return;
    --servers_.at(found->second.server).busy;
    freed_.insert(found->second.name);
}

void FeatureServers::take_back(const std::string& id) {
    const auto found = computations_.find(id);
    if (found == computations_.end() || --found->second.waits > 0) return;
    ++servers_.at(found->second.server).busy;
}

}  // namespace starling::node
