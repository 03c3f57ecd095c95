#include "sim/clients/removal_load.hpp"

#include "gossip/revocations.hpp"
#include "node/calls/members.hpp"
#include "node/calls/removals.hpp"
#include "node/calls/state.hpp"
#include "sim/plan/deadlines.hpp"

#include <algorithm>

namespace starling::sim {
namespace {

using namespace std::chrono_literals;

constexpr const char* removal_reaches_all = "removal_reaches_all";
constexpr const char* removed_seats_pass_on = "removed_seats_pass_on";
constexpr const char* removal_keeps_replicas = "removal_keeps_replicas";
constexpr const char* removal_keeps_writes = "removal_keeps_writes";

constexpr std::uint32_t removal_writes_max = 600;  // so that one page lists them
constexpr Duration removal_write_period = 50ms;
constexpr Duration removal_asked_again = 2s;
constexpr Duration removal_settles_within = 15s;  // a spare has to be alive for 10 s

}  // namespace

RemovalLoad::RemovalLoad(const World& world, Findings& findings)
    : world_(world), findings_(findings), next_(2s) {
    for (const Fault& fault : world.plan().faults) {
        if (!ends_membership(fault.kind)) continue;
        wishes_.push_back({fault, fault.at});
        going_.insert(fault.host);
    }
    for (const char* each : {removal_reaches_all, removed_seats_pass_on, removal_keeps_replicas,
                             removal_keeps_writes}) {
        findings_.expect(each);
    }
}

void RemovalLoad::ask(Clients& clients, std::uint32_t host, Asked asked, Bytes request) {
    if (clients.state_of(host) != ProcessState::running) return;
    if (const auto call = clients.call(host, std::move(request))) {
        asked_[{host, *call}] = std::move(asked);
    }
}

void RemovalLoad::act(Duration now, Clients& clients) {
    const Plan& plan = world_.plan();
    if (now >= survey_time(plan)) {
        next_.reset();
        for (std::uint32_t host = 0; host < clients.hosts(); ++host) {
            ask(clients, host, {Purpose::status}, node::request_bytes(node::StatusAsk{}));
            ask(clients, host, {Purpose::list}, node::request_bytes(node::ListAsk{"r/", {}}));
        }
        return;
    }
    next_ = now + std::max(removal_write_period, plan.healed_at / removal_writes_max);
    if (*next_ >= plan.healed_at) next_ = survey_time(plan);
    for (Wish& wish : wishes_) operate(wish, now, clients);
    const std::string key = "r/" + std::to_string(++writes_);
    if (left_.contains(writes_ % clients.hosts())) return;  // its real process would have ended
    ask(clients, writes_ % clients.hosts(), {Purpose::write, key},
        node::request_bytes(node::WriteAsk{{WriteStep::set(key, Value(true))}}));
}

// A host that goes itself is not asked to remove another, because it might take the removal along.
void RemovalLoad::operate(Wish& wish, Duration now, Clients& clients) {
    const std::uint32_t target = wish.fault.host;
    if (now < wish.due || removed_.contains(target)) return;
    if (wish.fault.kind == FaultKind::leave_forever) {
        wish.due = now + removal_asked_again;
        return ask(clients, target, {Purpose::leave, {}, target},
                   node::request_bytes(node::LeaveForeverAsk{}));
    }
    const std::uint32_t host = wish.asked++ % clients.hosts();
    if (going_.contains(host)) return;
    wish.due = now + removal_asked_again;
    const auto removal =
        gossip::make_removal(world_.host(target).id(), root_key_of(world_.plan().seed));
    ask(clients, host, {Purpose::remove, {}, target},
        node::request_bytes(node::RemoveMemberAsk{encoded(removal)}));
}

void RemovalLoad::on_answer(std::uint32_t host, CallId call, ByteView body, bool /*last*/,
                            Duration /*now*/) {
    const auto found = asked_.extract({host, call});
    if (!found) return;
    const Asked& asked = found.mapped();
    switch (asked.purpose) {
        case Purpose::write:
            if (node::answer_from<Written>(decoder_, body)) written_[asked.key] = host;
            return;
        case Purpose::remove:
            if (node::answer_from<MemberRemoval>(decoder_, body)) removed_.insert(asked.target);
            return;
        case Purpose::leave:
            if (!node::answer_from<node::Done>(decoder_, body)) return;
            removed_.insert(host);
            left_.insert(host);
            return;
        case Purpose::status:
            statuses_[host] = node::answer_from<Status>(decoder_, body).value_or(Status{});
            return;
        case Purpose::list: {
            const auto page = node::answer_from<EntryPage>(decoder_, body).value_or(EntryPage{});
            for (const Entry& entry : page.entries) keys_[host].insert(entry.key);
            return;
        }
    }
}

void RemovalLoad::conclude(Duration now) {
    const Plan& plan = world_.plan();
    if (survey_time(plan) - plan.healed_at < removal_settles_within) return;
    const std::size_t confirmed = forgets_a_disk(plan) ? 0 : removed_.size();
    for (const auto& [host, status] : statuses_) {
        findings_.looked(removal_reaches_all);
        if (status.removed < confirmed || status.removed != statuses_.begin()->second.removed) {
            findings_.violated(removal_reaches_all,
                               {now, host, "it knows " + std::to_string(status.removed)});
        }
        findings_.looked(removed_seats_pass_on);
        if (status.removed_voters > 0 && status.voters_available >= status.voters_needed) {
            findings_.violated(removed_seats_pass_on, {now, host, "a removed node has a seat"});
        }
        check_keys(host, now);
    }
}

void RemovalLoad::check_keys(std::uint32_t host, Duration now) {
    const std::set<std::string>& keys = keys_[host];
    findings_.looked(removal_keeps_replicas);
    if (keys != keys_[statuses_.begin()->first]) {
        findings_.violated(removal_keeps_replicas, {now, host, "its keys differ"});
    }
    if (forgets_a_disk(world_.plan())) return;
    for (const auto& [key, writer] : written_) {
        if (going_.contains(writer) && !left_.contains(writer)) continue;
        findings_.looked(removal_keeps_writes);
        if (!keys.contains(key)) findings_.violated(removal_keeps_writes, {now, host, key});
    }
}

}  // namespace starling::sim
