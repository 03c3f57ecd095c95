#include "features/consults/service/consult_service.hpp"

#include "base/hash.hpp"
#include "node/kit/public_values.hpp"
#include "node/kit/service_type.hpp"
#include "node/policy/standing_rules.hpp"

#include <algorithm>

namespace starling::node {
namespace {

constexpr Duration consult_resend = std::chrono::milliseconds{300};
constexpr Duration consult_poll = std::chrono::seconds{1};
constexpr Duration consult_silence = std::chrono::seconds{3};

// Empty if the request can be made.
std::string consult_obstacle(const ConsultAsk& ask, std::size_t open) {
    if (std::max({ask.agent.size(), ask.topic.size(), ask.trace.size()}) > limits::name_bytes) {
        return "the agent's name, the topic or the trace id is longer than 256 bytes";
    }
    if (const auto fault = detail::fault_in(ask.data, ConsultAsk::value_max)) {
        return "the request cannot be sent: " + fault->message;
    }
    return open < consults_open_max ? "" : "the requesting node has 4,096 open consultations";
}

Consulted consult_absent() {
    return {ConsultEnd::absent, {}, "it has no handler at any reachable node"};
}

}  // namespace

ConsultService::ConsultService(const Cores& cores)
    : gossip_(cores.gossip), rules_(cores.rules), position_(cores.store), finder_(cores) {
    Hasher run("starling/v1/consult-run");
    last_.run =
        run.add(cores.setup.random_seed).add(std::uint64_t{cores.setup.boot.value}).finish64();
}

void ConsultService::on(CallId call, const ConsultAsk& ask, const Turn& turn) {
    if (std::string obstacle = consult_obstacle(ask, requests_.size()); !obstacle.empty()) {
        return turn.out.answer(call, Ok{Consulted{ConsultEnd::failed, {}, std::move(obstacle)}});
    }
    const BootTime now = turn.now.boot_time;
    ++last_.count;
    Request& request = requests_[last_.count];
    request.call = call;
    request.frame = {last_,     {ask.agent, ask.topic}, ask.data,  {},
                     ask.trace, position_.here(turn),   ask.behind};
    request.within = std::clamp(ask.within, Duration{0}, consult_time_max);
    request.until = now + request.within;
    request.waits_for_agent = ask.waits_for_agent;
    request.look_at = now;
    const auto preferred = NodeId::from_hex(ask.node);
    if (!preferred || !gossip_.may_answer(*preferred)) return;
    request.node = preferred;
    request.is_searching = false;
    request.heard = now;
}

void ConsultService::on(const NodeId& from, const HandlerFound& found, const Turn& turn) {
    finder_.on_found(from, found, turn.now.boot_time);
    if (!found.is_here) return;
    for (auto& [count, request] : requests_) {
        if (request.is_searching && request.frame.handler == found.handler) {
            request.look_at = turn.now.boot_time;
        }
    }
}

void ConsultService::on(const NodeId& from, const ConsultReplied& reply, const Turn& turn) {
    const auto found = requests_.find(reply.number.count);
    const bool is_kept =
        reply.state != ConsultState::absent && reply.state != ConsultState::unknown;
    if (reply.number.run != last_.run || found == requests_.end() || found->second.node != from) {
        if (is_kept) turn.out.send(from, ConsultClosed{reply.number});
        return;
    }
    Request& request = found->second;
    const bool may_speak = !rules_.foreign_agent(request.frame.handler.agent, from);
    if (reply.state == ConsultState::absent || !may_speak) {
        return search_again(request, turn.now.boot_time);
    }
    request.heard = turn.now.boot_time;
    request.has_arrived = is_kept;
    if (reply.state != ConsultState::answered && reply.state != ConsultState::failed) {
        return move_deadline(request, reply.state, turn.now.boot_time);
    }
    const bool has_failed = reply.state == ConsultState::failed;
    turn.out.answer(request.call,
                    Ok{Consulted{has_failed ? ConsultEnd::failed : ConsultEnd::answered,
                                 reply.value, reply.reason}});
    turn.out.send(from, ConsultClosed{reply.number});
    requests_.erase(found);
}

// A queued request must outlast the next poll, however short the handler's time is.
void ConsultService::move_deadline(Request& request, ConsultState state, BootTime now) {
    const bool is_queued = state == ConsultState::queued;
    if (is_queued) request.until = now + request.within + consult_silence;
    if (request.is_queued && state == ConsultState::working) request.until = now + request.within;
    request.is_queued = is_queued;
}

void ConsultService::search_again(Request& request, BootTime now) {
    if (request.node) finder_.forget(request.frame.handler, *request.node);
    request.is_searching = true;
    request.look_at = now;
}

void ConsultService::on_member(const gossip::MemberChange& change, const Turn& turn) {
    using gossip::MemberState;
    const auto is_up = [](MemberState state) {
        return state == MemberState::alive || state == MemberState::suspect;
    };
    if (!change.restarted && is_up(change.from) == is_up(change.to)) return;
    finder_.forget(change.node);
    for (auto& [count, request] : requests_) {
        if (!request.is_searching && request.node != change.node) continue;
        request.is_searching = true;
        request.look_at = turn.now.boot_time;
    }
}

void ConsultService::on_call_ended(CallId call) {
    std::erase_if(requests_, [&](const auto& each) {
        const Request& request = each.second;
        if (request.call != call) return false;
        if (request.node) cancelled_.emplace_back(*request.node, request.frame.number);
        return true;
    });
}

std::optional<Consulted> ConsultService::advance(Request& request, const Turn& turn) {
    const BootTime now = turn.now.boot_time;
    if (now >= request.until) {
        if (!request.node) return consult_absent();
        return Consulted{ConsultEnd::late,
                         {},
                         request.is_searching ? "it disconnected before it answered"
                                              : "it did not answer in time"};
    }
    if (now < request.look_at) return std::nullopt;
    if (!request.is_searching && now - request.heard >= consult_silence) search_again(request, now);
    if (request.is_searching) {
        const HandlerFinder::Finding finding = finder_.find(request.frame.handler, turn);
        request.look_at = finding.look_at;
        if (finding.is_absent && !request.waits_for_agent) return consult_absent();
        if (!finding.node) return std::nullopt;
        if (request.node && request.node != finding.node) {
            turn.out.send(*request.node, ConsultClosed{request.frame.number});  // I2
        }
        request.node = finding.node;
        request.is_searching = request.has_arrived = false;
        request.heard = now;
    }
    const NodeId to = request.node.value_or(NodeId{});
    request.frame.within = std::min<Duration>(request.until - now, request.within);
    if (request.has_arrived) {
        turn.out.send(to, ConsultPolled{request.frame.number});
    } else {
        turn.out.send(to, request.frame);
    }
    request.look_at = now + (request.has_arrived ? consult_poll : consult_resend);
    return std::nullopt;
}

void ConsultService::on_tick(const Turn& turn) {
    for (const auto& [node, number] : std::exchange(cancelled_, {})) {
        turn.out.send(node, ConsultClosed{number});
    }
    for (auto each = requests_.begin(); each != requests_.end();) {
        Request& request = each->second;
        const auto end = advance(request, turn);
        if (end) turn.out.answer(request.call, Ok{*end});
        if (end && request.node) turn.out.send(*request.node, ConsultClosed{request.frame.number});
        each = end ? requests_.erase(each) : std::next(each);
    }
}

std::optional<BootTime> ConsultService::next_deadline() const {
    std::optional<BootTime> next;
    for (const auto& [count, request] : requests_) {
        next = earlier(next, std::min(request.look_at, request.until));
    }
    return next;
}

STARLING_REGISTER_SERVICE(ConsultService)

}  // namespace starling::node
