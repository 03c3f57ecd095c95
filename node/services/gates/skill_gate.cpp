#include "node/services/gates/skill_gate.hpp"

#include "auction/task/rank.hpp"
#include "base/mutant.hpp"

#include <algorithm>
#include <limits>

namespace starling::node {
namespace {

constexpr std::size_t gate_entries_max = 262'144;  // further tasks get in when they ask again
constexpr Duration gate_sweep_period = std::chrono::seconds{1};
constexpr std::int64_t booking_clock_margin_ms = 5000;  // by which wall clocks may differ
constexpr std::int64_t booking_age_max_ms = 400LL * 24 * 3600 * 1000;
constexpr std::int64_t front_of_queue = std::numeric_limits<std::int64_t>::min();

}  // namespace

void SkillGate::set_rules(SkillLimits rules) {
    rules_ = std::move(rules);
    for (const auto& [id, lane] : lanes_) lane_timers_.set(id, BootTime{});
}

void SkillGate::succeed(const RateBookings& inherited, Moment now) {
    opens_at_ = now.boot_time + STARLING_MUTANT(452, permit_memory, Duration{0});
    if (STARLING_MUTANT(453, false, true)) return;
    const std::int64_t wall = count_ms(now.wall.time_since_epoch()) - booking_clock_margin_ms;
    const std::int64_t horizon = count_ms(StartBudget::booking_horizon(rules_) + gatekeeper_lease);
    const auto time_of = [&](const BookedStarts& booked) {
        const auto at = std::clamp(booked.at_ms, wall - booking_age_max_ms, wall + horizon);
        return now.boot_time + std::chrono::milliseconds{at - wall};
    };
    for (const BookedStarts& booked : inherited.listed) {
        lanes_[booked.lane].budget.inherit(time_of(booked), booked.count);
    }
    inherited_by_others_ = {time_of(inherited.others), inherited.others.count};
    for (auto& [id, lane] : lanes_) {
        const bool is_listed = lane.budget.booked().total() > 0;
        if (!is_listed) lane.budget.inherit(inherited_by_others_.first, inherited.others.count);
        lane_timers_.set(id, now.boot_time);
    }
}

RateBookings SkillGate::bookings(Moment now) const {
    const auto wall_of = [&](BootTime at) {
        return count_ms(now.wall.time_since_epoch() + (at - now.boot_time)) + 1;
    };
    RateBookings all;
    const auto add_to_others = [&](BootTime at, std::uint64_t count) {
        all.others.at_ms = std::max(all.others.at_ms, wall_of(at));
        all.others.count = std::max(all.others.count, count);
    };
    if (now.boot_time < inherited_by_others_.first + rules_.period) {
        add_to_others(inherited_by_others_.first, inherited_by_others_.second);
    }
    for (const auto& [id, lane] : lanes_) {
        const auto& booked = lane.budget.booked().by_time();
        if (all.listed.size() + booked.size() > limits::page_items) {
            add_to_others(booked.rbegin()->first, lane.budget.booked().total());
            continue;
        }
        for (const auto& [at, count] : booked) all.listed.push_back({id, wall_of(at), count});
    }
    return all;
}

void SkillGate::on_bookings_stored(std::uint64_t number) {
    numbers_.stored = std::max(numbers_.stored, number);
    unserved_.merge(unbooked_);
    unbooked_.clear();
}

// ---- requests

void SkillGate::on_wanted(const NodeId& from, const PermitsWanted& wanted, BootTime now) {
    const Holder holder{from, wanted.boot};
    const Duration offset = now.time_since_epoch() - bounded(Duration{wanted.sent});
    Peer& peer = peers_.try_emplace(holder, Peer{0, offset}).first->second;
    if (wanted.sequence <= peer.sequence) return;
    peer.sequence = wanted.sequence;
    peer.heard = now;
    if (!sweep_at_) sweep_at_ = now + gate_sweep_period;
    for (const PermitRequest& request : wanted.requests) {
        const Key key{holder, request.id};
        on_request(key, request, peer.offset, now);
        const PermitReply reply{request.id, request.revision, wanted.sent};
        owed_[key] = reply;
        const auto entry = entries_.find(key);
        if (entry == entries_.end()) continue;
        entry->second.heard = now;
        entry->second.reply = reply;
    }
}

void SkillGate::on_request(const Key& key, const PermitRequest& request, Duration offset,
                           BootTime now) {
    const auto known = entries_.find(key);
    const bool is_new = known == entries_.end();
    const State state = is_new ? State::lent : known->second.state;
    const PermitWish wish = request.wish;
    if (wish == PermitWish::release || wish == PermitWish::keep) {
        const bool stays = wish == PermitWish::keep && state == State::reserved;
        if (!is_new && !stays) remove(key, now);
        return;
    }
    if (is_new) {
        if (wish == PermitWish::wait && entries_.size() >= gate_entries_max) return;
        entries_.emplace(key, Entry{request.task, request.lane});
        ++lane_at(request.lane).entries;
    }
    const bool has_started = state == State::starting || state == State::running;
    if (wish == PermitWish::run || (wish == PermitWish::rejoin && has_started)) {
        set_state(key, State::running, now);  // I2
    } else if (wish == PermitWish::lend) {
        set_state(key, State::lent, now);
    } else if (wish == PermitWish::yield) {
        set_state(key, State::yielding, now);
    } else if (state == State::lent || state == State::yielding) {
        enqueue(key, request, offset, now);
    }
}

void SkillGate::enqueue(const Key& key, const PermitRequest& request, Duration offset,
                        BootTime now) {
    Entry& entry = entries_.at(key);
    entry.wish = request.wish;
    entry.order = (bounded(Duration{request.order}) + offset).count();
    if (request.wish == PermitWish::rejoin) entry.order = front_of_queue;
    bool is_reserved = false;
    if (request.wish == PermitWish::start) {
        entry.order = front_of_queue + 1;
        if (const auto found = reservations_.find(entry.task); found != reservations_.end()) {
            is_reserved = entries_.at(found->second).lane == entry.lane;
            remove(found->second, now);
        }
    }
    set_state(key, is_reserved ? State::reserved : State::queued, now);
}

// ---- states

SkillGate::Lane& SkillGate::lane_at(std::uint64_t id) {
    const auto [lane, is_new] = lanes_.try_emplace(id);
    if (is_new)
        lane->second.budget.inherit(inherited_by_others_.first, inherited_by_others_.second);
    return lane->second;
}

void SkillGate::leave_state(const Key& key, BootTime now) {
    const Entry& entry = entries_.at(key);
    Lane& lane = lanes_.at(entry.lane);
    if (entry.state >= State::reserved) --lane.occupied;
    if (entry.state == State::yielding) --lane.yielding;
    if (entry.state == State::reserved || entry.state == State::starting) --lane.pending;
    if (entry.state == State::queued) lane.queue.erase({entry.order, key});
    if (entry.state == State::queued) lane.arrivals.erase(entry.arrival);
    // The worker has started the handler by now, or never will.
    if (entry.state == State::starting && rules_.rate > 0) lane.budget.on_started(now);
    lane.binding.erase(key);
    const auto reservation = reservations_.find(entry.task);
    if (reservation != reservations_.end() && reservation->second == key) {
        reservations_.erase(reservation);
    }
}

void SkillGate::set_state(const Key& key, State state, BootTime now) {
    Entry& entry = entries_.at(key);
    if (entry.state == state) return;
    leave_state(key, now);
    entry.state = state;
    Lane& lane = lanes_.at(entry.lane);
    if (state >= State::reserved) ++lane.occupied;
    if (state == State::yielding) ++lane.yielding;
    if (state == State::reserved || state == State::starting) ++lane.pending;
    if (state == State::queued) lane.queue.emplace(entry.order, key);
    if (state == State::queued) lane.arrivals.emplace(entry.arrival = ++arrivals_, key);
    if (state == State::reserved && entry.wish == PermitWish::start) lane.binding.insert(key);
    if (state == State::reserved && entry.wish == PermitWish::wait) reservations_[entry.task] = key;
    review(entry.lane);
}

// The key is a copy, because it may come from a container that this changes.
void SkillGate::remove(Key key, BootTime now) {
    leave_state(key, now);
    const std::uint64_t id = entries_.extract(key).mapped().lane;
    --lanes_.at(id).entries;
    review(id);
}

void SkillGate::review(std::uint64_t id) {
    const Lane& lane = lanes_.at(id);
    if (!lane.queue.empty() || !lane.binding.empty()) unserved_.insert(id);
    if (lane.entries > 0) return;
    unserved_.erase(id);
    unbooked_.erase(id);
    if (const auto end = lane.budget.all_free(rules_)) return lane_timers_.set(id, *end);
    lane_timers_.clear(id);
    lanes_.erase(id);
}

// ---- granting

PermitVerdict SkillGate::obstacle(const Entry& entry, BootTime now) const {
    const Lane& lane = lanes_.at(entry.lane);
    const bool is_closed = now < opens_at_;
    const std::uint64_t yielded = entry.wish == PermitWish::rejoin ? lane.yielding : 0;  // I4
    if (rules_.max_running > 0 && (is_closed || lane.occupied - yielded >= rules_.max_running)) {
        return PermitVerdict::max_running;
    }
    const bool is_rated = rules_.rate > 0 && entry.wish != PermitWish::rejoin;
    if (is_rated && (is_closed || lane.budget.used() + lane.pending >= rules_.rate)) {
        return PermitVerdict::rate;
    }
    return PermitVerdict::granted;
}

PermitVerdict SkillGate::verdict_on(const Key& key, BootTime now) const {
    const auto found = entries_.find(key);
    if (found == entries_.end()) return PermitVerdict::unknown;
    const Entry& entry = found->second;
    if (entry.state == State::queued) {
        const PermitVerdict own = obstacle(entry, now);
        return own == PermitVerdict::granted ? PermitVerdict::max_running : own;
    }
    const bool is_unbooked = entry.state == State::reserved && entry.wish == PermitWish::start;
    return is_unbooked ? PermitVerdict::rate : PermitVerdict::granted;
}

// I3
SkillGate::Key SkillGate::next_in(const Lane& lane) {
    const auto& [order, first] = *lane.queue.begin();
    const bool is_handler = order <= front_of_queue + 1;
    const bool shares = !is_handler && lane.passed >= auction::awards_per_share - 1;
    return shares ? lane.arrivals.begin()->second : first;
}

void SkillGate::serve_lane(std::uint64_t id, BootTime now) {
    Lane& lane = lanes_.at(id);
    lane.budget.advance(rules_, now);
    while (!lane.queue.empty()) {
        const Key key = next_in(lane);
        const Entry& entry = entries_.at(key);
        if (obstacle(entry, now) != PermitVerdict::granted) break;  // I1
        lane.passed = key == lane.arrivals.begin()->second ? 0 : lane.passed + 1;
        set_state(key, entry.wish == PermitWish::rejoin ? State::running : State::reserved, now);
        owed_[key] = entry.reply;
    }
    while (!lane.binding.empty() && lane.budget.spend(rules_, numbers_, now)) {
        const Key key = *lane.binding.begin();
        set_state(key, State::starting, now);
        owed_[key] = entries_.at(key).reply;
    }
    if (!lane.binding.empty()) unbooked_.insert(id);
    const auto again = now < opens_at_ ? opens_at_ : lane.budget.next_free(rules_);
    if (!lane.queue.empty() && again) lane_timers_.set(id, *again);
}

void SkillGate::serve(std::uint64_t term, BootTime now, Effects& out) {
    while (!unserved_.empty()) {
        const std::uint64_t id = *unserved_.begin();
        serve_lane(id, now);
        unserved_.erase(id);
    }
    std::map<Holder, std::vector<PermitsGiven>> frames;
    for (auto& [key, reply] : std::exchange(owed_, {})) {
        std::vector<PermitsGiven>& own = frames[key.first];
        if (own.empty() || own.back().replies.size() == permits_per_frame) {
            own.push_back({key.first.second, term});
        }
        reply.verdict = verdict_on(key, now);
        own.back().replies.push_back(reply);
    }
    for (const auto& [holder, own] : frames) {
        for (const PermitsGiven& frame : own) out.send(holder.first, frame);
    }
}

// ---- time

void SkillGate::on_tick(BootTime now) {
    while (const auto id = lane_timers_.take_due(now)) {
        lanes_.at(*id).budget.advance(rules_, now);
        review(*id);
    }
    if (!sweep_at_ || now < *sweep_at_) return;
    std::vector<Key> silent;
    for (const auto& [key, entry] : entries_) {
        if (now >= entry.heard + permit_memory) silent.push_back(key);
    }
    for (const Key& key : silent) remove(key, now);
    const auto is_silent = [&](const auto& peer) {
        return now >= peer.second.heard + permit_memory;
    };
    std::erase_if(peers_, is_silent);
    std::erase_if(owed_, [&](const auto& each) { return !peers_.contains(each.first.first); });
    sweep_at_ = peers_.empty() ? std::nullopt : std::optional(now + gate_sweep_period);
}

std::optional<BootTime> SkillGate::next_deadline() const {
    return earlier(lane_timers_.next(), sweep_at_);
}

}  // namespace starling::node
