#include "node/core/part_ticks.hpp"

#include "base/mutant.hpp"
#include "node/core/parts.hpp"

#include <chrono>
#include <span>
#include <string>
#include <utility>
#include <vector>

namespace starling::node {
namespace {

constexpr Duration all_parts_woken_every = std::chrono::seconds{1};
// Far below the steps that ClockSteps reports, and above the time between two readings.
constexpr Duration wall_lead_tolerance = std::chrono::milliseconds{1};

std::size_t count_effects(const Effects& out) {
    return out.outgoing().size() + out.stored().size() + out.answers().size() +
           out.fetches().size() + out.links().size() + out.traced().size();
}

std::string_view name_of_part(std::size_t part) {
    if (part == Wakeups::quorum) return "Quorum";
    if (part == Wakeups::auctions) return "Auctions";
    return Services::types()[part - Wakeups::first_service]->name;
}

}  // namespace

void PartTicks::adopt_hooks(std::size_t service) {
    std::vector<ChangeHook>& hooks = parts_.hooks.changes;
    for (ChangeHook& hook : std::span(hooks).subspan(adopted_hooks_)) {
        hook.on_change = [&wakeups = wakeups_, service, hears_all = hook.prefix.empty(),
                          on_change = std::move(hook.on_change)](const crdt::Change& change,
                                                                 const Turn& turn) {
            on_change(change, turn);
            if (STARLING_MUTANT(526, false, true)) return;
            hears_all ? wakeups.notify_service(service) : wakeups.wake_service(service);
            wakeups.announce(WakeOn::store);
        };
    }
    adopted_hooks_ = hooks.size();
}

// These states are rare and short, and many services poll for their end.
bool PartTicks::is_unsettled() const {
    const bool is_starting = !parts_.ready || !parts_.marks.is_vouched_for() || parts_.is_put_back;
    const crdt::Store& store = parts_.store;
    const bool is_behind =
        !store.has_caught_up() || store.is_joining() || !store.event_gaps().empty();
    return is_starting || parts_.is_stopping() || is_behind ||
           parts_.clock.next_deadline().has_value();
}

void PartTicks::notice_conditions(Moment now) {
    const bool was_unsettled = std::exchange(was_unsettled_, is_unsettled());
    if (STARLING_MUTANT(527, was_unsettled || was_unsettled_, false)) wakeups_.wake_all();
    const Duration lead = now.wall.time_since_epoch() - now.boot_time.time_since_epoch();
    if (std::chrono::abs(lead - wall_lead_) > wall_lead_tolerance) {
        wall_lead_ = lead;
        if (STARLING_MUTANT(528, true, false)) wakeups_.wake_all();
    }
    if (const StateRoot& root = parts_.store.root(); root != state_root_) {
        state_root_ = root;
        wakeups_.announce(WakeOn::store);
    }
    notice_rules();
}

// Any service's tick may read a new policy, or raise the level.
void PartTicks::notice_rules() {
    if (policy_version_ == parts_.rules.version() && level_ == parts_.level.current()) return;
    policy_version_ = parts_.rules.version();
    level_ = parts_.level.current();
    if (STARLING_MUTANT(529, true, false)) wakeups_.wake_all();
}

void PartTicks::tick(const Turn& turn) {
    const BootTime now = turn.now.boot_time;
    if (now - all_woken_ >= all_parts_woken_every) wakeups_.wake_all();
    if (const Duration farthest = parts_.gossip.farthest(); farthest != farthest_) {
        farthest_ = farthest;
        parts_.auctions.on_round_trip(farthest);
        parts_.quorum.on_round_trip(farthest);
        wakeups_.announce(WakeOn::auctions);
    }
    notice_conditions(turn.now);
    wakeups_.wake_due(now);
    tick_blobs(turn);
    if (wakeups_.awake() == Wakeups::all) all_woken_ = now;
    for (Wakeups::Set left = Wakeups::all;;) {
        const Wakeups::Set candidates = audits_ ? left : left & wakeups_.awake();
        if (candidates == 0) return;
        const std::size_t part = Wakeups::first_of(candidates);
        left &= ~(2 * Wakeups::only(part) - 1);
        const bool is_awake = (wakeups_.awake() & Wakeups::only(part)) != 0;
        is_awake ? tick_awake(part, turn) : audit_tick(part, turn);
    }
}

// Any part may wait for a large value. While one does, this deadline moves with every tick.
void PartTicks::tick_blobs(const Turn& turn) {
    const std::size_t before = count_effects(turn.out);
    const bool had_news = parts_.blobs.next_deadline() != blobs_due_;
    parts_.blobs.on_tick(turn);
    const bool has_news =
        had_news || count_effects(turn.out) != before || parts_.blobs.next_deadline() != blobs_due_;
    if (STARLING_MUTANT(530, has_news, false)) wakeups_.wake_all();
}

void PartTicks::tick_awake(std::size_t part, const Turn& turn) {
    const bool is_addressed = wakeups_.begin_tick(part);
    const std::size_t before = count_effects(turn.out);
    tick_part(part, turn);
    const bool had_effect = count_effects(turn.out) != before;
    if (part >= Wakeups::first_service) {
        if (STARLING_MUTANT(531, is_addressed || had_effect, false)) {
            wakeups_.announce(WakeOn::cores);  // I2
        }
        notice_rules();
    } else if (is_addressed || had_effect) {
        // One half of a core's tick may leave work for the other.
        wakeups_.announce(part == Wakeups::quorum ? WakeOn::quorum : WakeOn::auctions);
    }
}

void PartTicks::tick_part(std::size_t part, const Turn& turn) {
    if (part == Wakeups::quorum) return parts_.quorum.on_tick(turn.now, turn.out);
    if (part == Wakeups::auctions) return parts_.auctions.on_tick(turn.now, turn.out);
    parts_.services[part - Wakeups::first_service].on_tick(turn);
}

WakeOn PartTicks::sources_of(std::size_t part) const {
    if (part < Wakeups::first_service) return WakeOn::own_input;
    return parts_.services[part - Wakeups::first_service].wakes_on();
}

std::optional<BootTime> PartTicks::deadline_of(std::size_t part) const {
    if (part == Wakeups::quorum) return parts_.quorum.next_deadline();
    if (part == Wakeups::auctions) return parts_.auctions.next_deadline();
    return parts_.services[part - Wakeups::first_service].next_deadline();
}

std::optional<BootTime> PartTicks::end_turn(Moment now) {
    notice_conditions(now);
    // VoterService gives the quorum its wishes at every tick, and a new one is due at once.
    const Wakeups::Set outdated = wakeups_.take_outdated() | Wakeups::only(Wakeups::quorum);
    for (Wakeups::Set left = outdated; left != 0; left &= left - 1) {
        const std::size_t part = Wakeups::first_of(left);
        wakeups_.remember(part, sources_of(part), deadline_of(part));
    }
    if (audits_) audit_deadlines(Wakeups::all & ~outdated, now.boot_time);
    blobs_due_ = parts_.blobs.next_deadline();
    return earlier(wakeups_.next_deadline(), blobs_due_);
}

std::optional<BootTime> PartTicks::next_deadline() const {
    std::optional<BootTime> next = parts_.blobs.next_deadline();
    for (std::size_t part = 0; part < Wakeups::count; ++part) {
        next = earlier(next, deadline_of(part));
    }
    return next;
}

void PartTicks::audit_tick(std::size_t part, const Turn& turn) {
    const std::size_t before = count_effects(turn.out);
    parts_.calls.collect(turn.out);
    const bool had_calls = parts_.calls.has_work();  // then another round ticks every part
    tick_part(part, turn);
    parts_.calls.collect(turn.out);
    if (count_effects(turn.out) != before || (!had_calls && parts_.calls.has_work())) {
        report_missed(part, "had an effect", turn.now.boot_time);
    }
}

void PartTicks::audit_deadlines(Wakeups::Set skipped, BootTime now) {
    for (; skipped != 0; skipped &= skipped - 1) {
        const std::size_t part = Wakeups::first_of(skipped);
        if (deadline_of(part) != wakeups_.deadline_of(part)) {
            report_missed(part, "had a new deadline", now);
        } else if (sources_of(part) != wakeups_.sources_of(part)) {
            report_missed(part, "had new wake sources", now);
        }
    }
}

void PartTicks::report_missed(std::size_t part, std::string_view what, BootTime now) {
    wakeups_.wake_all();  // so that the miss has no further consequences
    if (!missed_.empty()) return;
    missed_ = "PartTicks: a skipped part has no work, but " + std::string(name_of_part(part)) +
              " " + std::string(what) + ", " + std::to_string(count_ms(now - parts_.began)) +
              " ms after the node's start";
}

void PartTicks::check(Invariants& found) const {
    if (audits_) found.require(missed_.empty(), missed_);
}

}  // namespace starling::node
