#include "quorum/lease_calls.hpp"

#include "base/hash.hpp"
#include "base/mutant.hpp"
#include "base/probes.hpp"
#include "quorum/names.hpp"

#include <algorithm>
#include <utility>

namespace starling::quorum {
namespace {

const Lease* lease_of(const Finished& finished) {
    return std::get_if<Lease>(&finished.snapshot.contents);
}

// A read then confirms it. A ballot would void the renewal of a distant holder that is under way.
bool seems_held_elsewhere(const Place& place, const std::string& name, BootTime now) {
    const Acceptor* acceptor = place.registers.acceptor();
    if (acceptor == nullptr) return false;
    const auto [lease, since] = acceptor->lease_under(lease_name(name));
    return lease != nullptr && !lease->released && lease->holder.node != place.self &&
           !lease->is_over(now - since);
}

}  // namespace

void LeaseCalls::acquire(const Caller& caller, const AcquireRequest& request, Moment now,
                         Effects& out) {
    Flow flow{Question::acquire_lease,     caller, request, Step::change, now.boot_time,
              now.boot_time + request.wait};
    const bool texts_fit =
        request.agent.size() <= limits::name_bytes && request.purpose.size() <= limits::name_bytes;
    if (!is_name(caller.name)) return refuse(flow, Reason::bad_name);
    if (!is_term(request.term) || !texts_fit) return refuse(flow, Reason::invalid);
    if (flow.request.session.is_zero()) flow.request.session = new_session();
    const Ticket ticket = place_.tickets.next(Part::leases);
    Flow& added = flows_.emplace(ticket, std::move(flow)).first->second;
    if (may_join_line(added, now.boot_time) && lines_.has_waiters(caller.name, now.boot_time)) {
        return join_line(ticket, added, now);
    }
    if (seems_held_elsewhere(place_, caller.name, now.boot_time)) {
        return look(ticket, added, now, out);
    }
    try_acquire(ticket, added, now, out);
}

void LeaseCalls::renew(const Caller& caller, std::uint64_t fence, std::optional<Duration> term,
                       Moment now, Effects& out) {
    Flow flow{Question::renew_lease, caller, {}, Step::change, now.boot_time, {}};
    if (term && !is_term(*term)) return refuse(flow, Reason::invalid);
    start(std::move(flow), RenewLease{{place_.self, fence}, term}, now, out);
}

void LeaseCalls::renew(const Caller& caller, const SessionId& session, Moment now, Effects& out) {
    Flow flow{Question::renew_lease, caller, {}, Step::change, now.boot_time, {}};
    start(std::move(flow), RenewLease{{place_.self, 0, session}, std::nullopt}, now, out);
}

void LeaseCalls::release(const Caller& caller, std::uint64_t fence, Moment now, Effects& out) {
    Flow flow{Question::release_lease, caller, {}, Step::change, now.boot_time, {}};
    start(std::move(flow), ReleaseLease{{place_.self, fence}}, now, out);
}

void LeaseCalls::release(const Caller& caller, const SessionId& session, Moment now, Effects& out) {
    Flow flow{Question::release_lease, caller, {}, Step::change, now.boot_time, {}};
    start(std::move(flow), ReleaseLease{{place_.self, 0, session}}, now, out);
}

void LeaseCalls::take_over(const Caller& caller, std::uint64_t fence, std::optional<Duration> term,
                           Moment now, Effects& out) {
    Flow flow{Question::renew_lease, caller, {}, Step::change, now.boot_time, {}};
    if (term && !is_term(*term)) return refuse(flow, Reason::invalid);
    start(std::move(flow), RenewLease{{place_.self, fence, {}, true}, term, place_.boot}, now, out);
}

void LeaseCalls::release_anywhere(const Caller& caller, std::uint64_t fence, Moment now,
                                  Effects& out) {
    Flow flow{Question::release_lease, caller, {}, Step::change, now.boot_time, {}};
    start(std::move(flow), ReleaseLease{{place_.self, fence, {}, true}}, now, out);
}

void LeaseCalls::show(const Caller& caller, Moment now, Effects& out) {
    const Flow flow{Question::show_lease, caller, {}, Step::look, now.boot_time, {}};
    if (!is_name(caller.name)) return refuse(flow, Reason::bad_name);
    const Ticket ticket = place_.tickets.next(Part::leases);
    flows_.emplace(ticket, flow);
    place_.registers.read(ticket, lease_name(caller.name), caller.deadline, now, out);
}

void LeaseCalls::on_call_ended(CallId call) {
    const auto gone =
        std::ranges::find(flows_, call, [](auto& each) { return each.second.caller.call; });
    if (gone == flows_.end()) return;
    timers_.set(gone->first, std::nullopt);
    lines_.leave(gone->second.caller.name, gone->first);
    flows_.erase(gone);  // what was handed over goes on, and its end is nobody's
}

void LeaseCalls::start(Flow flow, Change change, Moment now, Effects& out) {
    if (!is_name(flow.caller.name)) return refuse(flow, Reason::bad_name);
    const Ticket ticket = place_.tickets.next(Part::leases);
    Request request{ticket, lease_name(flow.caller.name), place_.operation(std::move(change)),
                    flow.caller.deadline};
    flows_.emplace(ticket, std::move(flow));
    place_.registers.change(std::move(request), now, out);
}

void LeaseCalls::refuse(const Flow& flow, Reason reason) {
    place_.ended.push_back(refused(flow.caller.call, flow.question, reason));
}

// Of one call: nobody else can name it.
SessionId LeaseCalls::new_session() {
    const Hash256 hash = Hasher("starling/v1/session")
                             .add(place_.self.view())
                             .add(place_.boot.value)
                             .add(place_.registers.next_id().seq)
                             .finish();
    return *SessionId::from_bytes(hash.view().first(SessionId::size));
}

void LeaseCalls::try_acquire(Ticket ticket, Flow& flow, Moment now, Effects& out) {
    flow.step = Step::change;
    flow.asked = now.boot_time;  // I1
    const AcquireRequest& wanted = flow.request;
    AcquireLease acquire{
        {place_.self, place_.boot, wanted.agent, wanted.session}, wanted.term, wanted.purpose};
    place_.registers.change({ticket, lease_name(flow.caller.name),
                             place_.operation(std::move(acquire)), flow.caller.deadline},
                            now, out);
}

bool LeaseCalls::may_join_line(const Flow& flow, BootTime now) {
    return flow.question == Question::acquire_lease && now < flow.patience;
}

void LeaseCalls::join_line(Ticket ticket, Flow& flow, Moment now) {
    flow.step = Step::in_line;
    lines_.join(flow.caller.name, ticket, flow.request.session, now);
    timers_.set(ticket, flow.patience);
}

void LeaseCalls::on_queue(const NodeId& from, const LeaseQueue& message, Moment now) {
    if (place_.registers.electorate().seat_of(from) == nullptr) return;
    const std::string register_name = lease_name(message.name);
    place_.registers.on_promised(register_name, message.round);
    lines_.on_queue(from, message, now.boot_time);
    if (message.last != 0 && message.place == 0) on_rival(register_name, now);
}

void LeaseCalls::on_rival(const std::string& register_name, Moment now) {
    const std::string_view name = leased_name(register_name);
    if (name.empty()) return;
    for (auto& [ticket, flow] : flows_) {
        if (flow.step != Step::change || flow.caller.name != name) continue;
        if (!may_join_line(flow, now.boot_time) || lines_.contains(flow.caller.name, ticket))
            continue;
        if (place_.registers.withdraw(ticket, register_name)) join_line(ticket, flow, now);
    }
}

void LeaseCalls::on_finished(const Finished& finished, Moment now, Effects& out) {
    const auto found = flows_.find(finished.ticket);
    if (found == flows_.end()) return;
    Flow& flow = found->second;
    const bool acquiring = flow.question == Question::acquire_lease;
    if (acquiring && flow.step == Step::look) {
        on_looked(finished.ticket, finished, now, out);
    } else if (acquiring && finished.reason == Reason::held) {
        on_held(finished.ticket, finished, now, out);
    } else {
        end(finished.ticket, finished, now, out);
    }
}

// Another holder has the lease, so the acquire waits in line until its patience ends.
void LeaseCalls::on_held(Ticket ticket, const Finished& finished, Moment now, Effects& out) {
    STARLING_PROBE(lease_held_by_other);
    Flow& flow = flows_.at(ticket);
    if (now.boot_time < flow.patience) return join_line(ticket, flow, now);
    Finished refusal = finished;
    refusal.outcome = Outcome::not_applied;
    refusal.reason = Reason::held;
    end(ticket, refusal, now, out);
}

void LeaseCalls::on_looked(Ticket ticket, const Finished& finished, Moment now, Effects& out) {
    Flow& flow = flows_.at(ticket);
    if (finished.outcome != Outcome::applied) return end(ticket, finished, now, out);
    const Lease* lease = lease_of(finished);
    if (lease == nullptr || lease->released || lease->is_over(finished.unchanged)) {
        return try_acquire(ticket, flow, now, out);
    }
    on_held(ticket, finished, now, out);
}

void LeaseCalls::on_tick(Moment now, Effects& out) {
    while (const auto ticket = timers_.take_due(now.boot_time)) {
        Flow& flow = flows_.at(*ticket);
        lines_.leave(flow.caller.name, *ticket);
        look(*ticket, flow, now, out);
    }
    const LeaseLines::Turns turns = lines_.on_tick(now.boot_time, out);
    for (const Ticket ticket : turns.dismissed) look(ticket, flows_.at(ticket), now, out);
    for (const Ticket ticket : turns.tries) {
        timers_.set(ticket, std::nullopt);
        try_acquire(ticket, flows_.at(ticket), now, out);
    }
}

void LeaseCalls::look(Ticket ticket, Flow& flow, Moment now, Effects& out) {
    flow.step = Step::look;
    timers_.set(ticket, std::nullopt);
    place_.registers.read(ticket, lease_name(flow.caller.name), flow.caller.deadline, now, out);
}

void LeaseCalls::end(Ticket ticket, const Finished& finished, Moment now, Effects& out) {
    const auto found = flows_.find(ticket);
    CallEnded ended = ended_of(found->second.caller.call, found->second.question, finished);
    ended.valid_until = note_result(found->second, finished, now, out);
    if (auto* lease = std::get_if<Lease>(&ended.snapshot.contents)) {
        lease->released = lease->released || lease->is_over(finished.unchanged);
    }
    const Flow flow = std::move(found->second);
    flows_.erase(found);
    lines_.leave(flow.caller.name, ticket);
    place_.ended.push_back(std::move(ended));
}

// Keeps what this node holds; until when it may rely on the lease that was asked for.
std::optional<BootTime> LeaseCalls::note_result(const Flow& flow, const Finished& finished,
                                                Moment now, Effects& out) {
    const std::string& name = flow.caller.name;
    const Lease* lease = lease_of(finished);
    if (lease == nullptr) return std::nullopt;
    const bool mine = !lease->released && lease->holder.node == place_.self;
    const auto held = held_.find(name);
    const bool was_held = held != held_.end();
    if (mine && finished.outcome == Outcome::applied && flow.question != Question::show_lease) {
        if (!was_held || held->second.fence != lease->fence) {
            out.trace(Event::lease_granted, trace_name(name), lease->fence);
        }
        const BootTime until =
            STARLING_MUTANT(17, flow.asked, now.boot_time) + held_for(lease->term);  // I1
        hold(name, {lease->fence, until}, now);
        return until;
    }
    if (mine && was_held && held->second.fence == lease->fence &&
        held->second.until > now.boot_time) {
        return held->second.until;
    }
    if (!mine && was_held) {
        STARLING_PROBE(lease_lost);
        out.trace(Event::lease_ended, trace_name(name), held->second.fence, finished.reason);
        held_.erase(held);
    }
    return std::nullopt;
}

void LeaseCalls::hold(const std::string& name, const Held& held, Moment now) {
    if (held_.size() >= limits::leases_observed) {
        std::erase_if(held_, [&](const auto& each) { return each.second.until <= now.boot_time; });
    }
    held_[name] = held;
}

}  // namespace starling::quorum
