// Time: what a turn of the node ends with.
#include "base/mutant.hpp"
#include "base/probes.hpp"
#include "node/core/core.hpp"
#include "node/core/low_disk.hpp"
#include "node/core/parts.hpp"
#include "node/core/requests.hpp"
#include "node/services/members/doctor_service.hpp"
#include "node/services/members/member_service.hpp"
#include "node/services/tasks/task_service.hpp"

#include <algorithm>
#include <iterator>
#include <span>
#include <utility>
#include <vector>

namespace starling::node {
namespace {

constexpr Duration services_rest = std::chrono::seconds{10};  // see Parts
constexpr int call_rounds = 8;  // in one turn; further calls between services wait for the next

}  // namespace

void NodeCore::Parts::want_receivers(Moment now, Effects& out) {
    for (std::size_t i = 0; i < out.outgoing().size(); ++i) {
        const NodeId to = out.outgoing()[i].to;
        if (is_routing(out.outgoing()[i].kind)) continue;  // the router dials for itself
        if (to != self() && !gossip.is_removed(to)) links.want(to, now, out);
    }
}

void NodeCore::Parts::catch_up(Moment now, Effects& out) {
    std::vector<NodeId> greeted;
    std::ranges::copy_if(flooded, std::back_inserter(greeted),
                         [&](const NodeId& peer) { return gossip.has_greeted(peer); });
    // Those who start together with this node have no state either: whoever has some may be the
    // last to be linked.
    std::span<const NodeId> neighbours = flooded;
    if (now.boot_time - began < limits::alone_after) neighbours = kept;
    if (!gossip.joined(now.boot_time)) neighbours = {};
    store.catch_up(neighbours, greeted, now, out);
    if (store.has_caught_up()) touch();
}

void NodeCore::Parts::check_ready(Moment now, Effects& out) {
    if (ready) return;
    if (!store.has_caught_up()) catch_up(now, out);
    if (!gossip.joined(now.boot_time)) return;
    if (gossip.is_alone() || (flooded.empty() && gossip.is_stranded(now.boot_time))) {
        store.begin_alone();
    }
    if (!store.has_caught_up()) return;
    if (may_reuse_boot(turn(now, out))) {
        for (const auto& [call, ask] : std::exchange(early_offers, {}))
            out.answer(call, Failed{refusal_on_lost_journal()});
        return;
    }
    ready = true;
    touch();
    out.trace(Event::node_ready, self().prefix(), gossip.alive_count());
    for (const auto& [call, ask] : std::exchange(early_offers, {})) {
        STARLING_PROBE(offer_waited_for_join);
        the<TaskService>().on(call, ask, turn(now, out));
    }
}

void NodeCore::Parts::tell_reachable() {
    std::vector<NodeId> voters;
    voters.reserve(quorum.registers().voters());
    std::ranges::copy_if(quorum.registers().voter_nodes(), std::back_inserter(voters),
                         [&](const NodeId& voter) { return gossip.may_answer(voter); });
    quorum.on_reachable(voters);
    gossip.set_has_quorum(quorum.registers().reachable() >= quorum.registers().needed());
    if (voters == reachable_voters) return;
    reachable_voters = std::move(voters);
    if (STARLING_MUTANT(533, true, false)) wakeups.wake_all();
}

// Silence is no news: who waits for it, or for its end, has to look.
void NodeCore::Parts::look_who_answers() {
    const quorum::Registers& registers = quorum.registers();
    if (gossip.misses_anybody() || registers.reachable() < registers.voters()) tell_reachable();
}

bool NodeCore::Parts::is_stopping() const {
    return members->is_draining() || members->is_leaving();
}

bool NodeCore::Parts::are_services_due(BootTime now) const {
    return services_touched || now - services_looked >= services_rest ||
           (services_due && now >= *services_due);
}

void NodeCore::Parts::tick_services(Moment now, Effects& out) {
    services_touched = false;
    services_looked = now.boot_time;
    look_who_answers();
    clock.follow(turn(now, out));
    // A call between services is an input, so every service gets another tick after it.
    for (int round = 1;; ++round) {
        ticks.tick(turn(now, out));
        if (round == call_rounds || !settle_calls(now, out)) break;
        if (STARLING_MUTANT(537, true, false)) wakeups.wake_all();
    }
    settle_voters(now, out);
    if (members->next_deadline()) members->tell_ready(facts(now.boot_time), turn(now, out));
    if (members->is_draining()) members->tell_drained(is_busy(), turn(now, out));
}

bool NodeCore::Parts::settle_calls(Moment now, Effects& out) {
    calls.collect(out);
    if (!calls.has_work()) return false;
    calls.deliver(turn(now, out));
    for (const ServiceCalls::Step& step : calls.take_steps()) {
        if (step.ask) {
            serve(*this, step, turn(now, out));
        } else {
            end_call(step.call);
        }
    }
    return true;
}

bool NodeCore::Parts::is_busy() const {
    bool busy = blobs.writes.count() > 0;
    for (const auto& service : services) busy = busy || service->is_busy();
    return busy;
}

// Whoever is away may come back and need what the log has.
void NodeCore::Parts::tell_even(BootTime now, Effects& out) {
    if (const auto moment = gossip.replicated_until(now)) store.on_even(*moment, out);
}

void NodeCore::Parts::collect_garbage(Moment now, Effects& out) {
    if (!ready || !store.has_garbage(now.boot_time)) return;
    crdt::Membership all{gossip.ids_after(std::nullopt, limits::members), {}};
    std::ranges::copy_if(all.members, std::back_inserter(all.present),
                         [&](const NodeId& id) { return gossip.is_alive(id); });
    all.origins_kept = STARLING_MUTANT(560, setup.origins_kept, 0U);
    store.collect_garbage(all, flooded, now, out);
}

std::optional<BootTime> NodeCore::Parts::next_deadline() const {
    auto next = earlier(gossip.next_deadline(), links.next_deadline());
    next = earlier(next, earlier(store.next_deadline(), members->next_deadline()));
    next = earlier(next, earlier(notices.next_deadline(), rivals.next_deadline()));
    return earlier(earlier(next, ticks.next_deadline()), marks.next_deadline());
}

void NodeCore::on_tick(Moment now, Backlog backlog, Effects& out) {
    const auto input = backlog == Backlog::left ? gossip::Input::left : gossip::Input::drained;
    Parts& parts = *parts_;
    parts.calls.collect(out);
    if (parts.calls.has_work() || parts.clock.has_stepped(now)) parts.touch();
    const bool quiet = parts.is_quiet(now.boot_time, out) && parts.gossip.on_beat(now, input, out);
    if (quiet) parts.want_receivers(now, out);
    if (!quiet || !out.links().empty() || parts.links.has_changes()) {
        parts.tick_all(now, input, out);
    }
    if (parts.tick_router(now, input, out)) {
        parts.settle(now, out);
        parts.tick_all(now, input, out);
    }
    parts.withhold_from_removed(out);
    parts.decisions.on_answers(out, now.boot_time);
    parts.step_ids.on_answers(out, parts.decoder);
    if (parts.call_steps.on_answers(out, now)) parts.services_touched = true;
    if (parts.blobs.end_turn(now.boot_time, out)) {
        parts.touch();
        parts.others_due = now.boot_time;
    }
    // Voters erase their votes when they hear of a recovery, so it must be durable here by then.
    const bool has_recovered = parts.quorum.registers().electorate().is_recovered_by(id());
    if (STARLING_MUTANT(361, has_recovered, false)) out.hold_until_durable(Kind::electorate);
    parts.deadline = earlier(parts.others_due, parts.gossip.next_beat());
    parts.gossip.on_sleep(next_deadline());
}

// Only gossip came in, if anything, and only heartbeats may be due.
bool NodeCore::Parts::is_quiet(BootTime now, const Effects& out) const {
    const bool settled = deadline && ready && marks.is_vouched_for() && out.links().empty();
    return settled && !are_services_due(now) && !(others_due && now >= *others_due);
}

void NodeCore::Parts::tick_store(Moment now, Effects& out) {
    if (store_due && now.boot_time >= *store_due) wakeups.announce(WakeOn::store);
    store.on_tick(flooded, now, out);
}

void NodeCore::Parts::tick_all(Moment now, gossip::Input input, Effects& out) {
    if (are_services_due(now.boot_time)) tick_store(now, out);
    gossip.on_tick(now, input, out);
    settle(now, out);
    check_ready(now, out);
    look_for_vouchers(now, out);
    const bool due = are_services_due(now.boot_time);
    if (due) tick_services(now, out);
    if (due) collect_garbage(now, out);
    store.seal(out);
    if (due) direct_writes.on_tick(now, out);
    if (due) tell_even(now.boot_time, out);
    members->on_tick(turn(now, out));
    if (level.current() >= level_17) auctions.use_level_17();
    marks.on_tick(setup.key, links.linked(), now, out);
    want_vouchers(now, out);
    want_receivers(now, out);
    links.on_tick(now, out);
    notices.on_tick(now.boot_time, out);
    rivals.on_tick(now, out);
    settle(now, out);
    if (due || services_touched) {
        store_due = store.next_deadline();
        services_due = earlier(earlier(store_due, members->next_deadline()), ticks.end_turn(now));
    }
    calls.collect(out);
    if (calls.has_work()) services_due = now.boot_time;
    auto next = earlier(gossip.next_but_beats(), links.next_deadline());
    next = earlier(next, earlier(notices.next_deadline(), rivals.next_deadline()));
    others_due = earlier(earlier(next, services_due), marks.next_deadline());
}

void NodeCore::on_unresolved_names(const std::set<std::string>& names) {
    parts_->services.the<DoctorService>().on_unresolved_names(names);
}

WallTime NodeCore::mesh_time(Moment now) const {
    return parts_->clock.corrected(now).mesh_time();
}

void NodeCore::audit_ticks() {
    parts_->ticks.audit();
}

std::optional<BootTime> NodeCore::next_deadline() const {
    const auto cores = parts_->deadline ? *parts_->deadline : parts_->next_deadline();
    return earlier(cores, parts_->router.next_deadline());
}

}  // namespace starling::node
