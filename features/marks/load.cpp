#include "features/marks/load.hpp"

#include "crdt/fading.hpp"
#include "crdt/given_ids.hpp"
#include "features/marks/service/mark_numbers.hpp"

#include <algorithm>

namespace starling::sim {
namespace {

using namespace std::chrono_literals;

constexpr const char* replicas_agree_on_marks = "replicas_agree_on_marks";
constexpr const char* marks_add_up = "marks_add_up";
constexpr const char* marks_fade = "marks_fade";

constexpr std::uint64_t mark_pace_stream = 0x6d726b00ULL << 32U;
constexpr std::uint64_t mark_choice_stream = 0x6d726b01ULL << 32U;
constexpr std::uint64_t marked_keys = 6;
constexpr Duration mark_clock_spread = 200ms;       // between machines without a fault
constexpr std::int64_t mark_tolerance = 1'000'000;  // covers deposits that are about to go
constexpr int comparable_half_lives = 5;  // with more skew, a fast clock removes visible deposits

std::string marked_key(std::uint64_t key) {
    return "trail/" + std::to_string(key);
}

Duration marked_half_life(std::uint64_t key) {
    return key % 2 == 0 ? Duration{30 * 24h} : Duration{1s} * static_cast<std::int64_t>(key);
}

// What remains of an amount on this key after this time.
std::int64_t left_after(std::int64_t amount, Duration time, std::uint64_t key) {
    const auto ms = static_cast<std::uint64_t>(count_ms(std::max(time, Duration{})));
    return crdt::decayed(amount, ms, static_cast<std::uint64_t>(count_ms(marked_half_life(key))));
}

std::string strength_text(std::int64_t units) {
    return std::to_string(node::mark_number(units));
}

}  // namespace

std::int64_t MarkLoad::Replica::of(const std::string& key) const {
    const auto found = strengths.find(key);
    return found == strengths.end() ? 0 : found->second;
}

MarkLoad::MarkLoad(const LoadSetup& setup, const Plan& plan, Findings& findings)
    : PacedLoad(setup, findings, Pace(setup, mark_pace_stream)), clock_error_(mark_clock_spread) {
    if (setup.rate == 0) return;
    expect({replicas_agree_on_marks, marks_add_up, marks_fade});
    for (const Fault& fault : plan.faults) {
        const Duration size = std::chrono::abs(Duration{fault.amount});
        if (fault.kind == FaultKind::step_clock) clock_error_ += size;
        if (fault.kind == FaultKind::drift) clock_error_ += size * (fault.lasts / 1s + 1);
        if (fault.kind == FaultKind::freeze) clock_error_ += fault.lasts;
        clock_error_ = std::min<Duration>(clock_error_, 3650 * 24h);
        if (fault.kind == FaultKind::lose_disk || fault.kind == FaultKind::restore_disk) {
            losers_.insert(fault.host);
        }
    }
}

void MarkLoad::work(Duration now, Clients& clients) {
    while (!repeats_.empty() && repeats_.begin()->first <= now) {
        Added& mark = added_[repeats_.extract(repeats_.begin()).mapped()];
        if (!clients.call(mark.host, node::request_bytes(mark.ask))) continue;
        mark.may_count_twice =
            losers_.contains(mark.host) || 2 * clock_error_ > crdt::GivenIds::kept_for;
    }
    while (is_due(now)) add(pace_.take(), now);
}

void MarkLoad::add(std::uint64_t number, Duration now) {
    Rng choice(setup_.seed, mark_choice_stream + number);
    const auto drawn = static_cast<std::uint32_t>(choice.below(clients_->hosts()));
    const std::uint64_t key = choice.below(marked_keys);
    const auto amount =
        node::mark_number(static_cast<std::int64_t>(1 + choice.below(4)) * crdt::fading_one);
    Added mark{writer_at(setup_, drawn, now), {marked_key(key), amount, {marked_half_life(key)}}};
    if (choice.chance(1, 3)) {
        mark.ask.options.id = "mark-" + std::to_string(number);
        mark.repeated_after = choice.between(Duration{}, Duration{8s});
    }
    const auto call = clients_->call(mark.host, node::request_bytes(mark.ask));
    if (!call) return;
    ++counts_.edits;
    waiting_[{mark.host, *call}] = added_.size();
    added_.push_back(std::move(mark));
}

void MarkLoad::survey(Duration /*now*/, Clients& clients) {
    for (std::uint32_t host = 0; host < clients.hosts(); ++host) {
        const auto call = clients.call(host, node::request_bytes(node::MarkListAsk{"trail/"}));
        if (call) replicas_[host] = {*call, clients.wall_of(host)};
    }
}

void MarkLoad::on_answer(std::uint32_t host, CallId call, ByteView body, bool /*last*/,
                         Duration now) {
    if (const auto waiting = waiting_.extract({host, call})) {
        const bool is_stored = node::answer_from<MarkStrength>(decoder_, body).has_value();
        ++(is_stored ? counts_.answered : counts_.failed);
        if (!is_stored) return;
        Added& mark = added_[waiting.mapped()];
        mark.acknowledged = now;
        if (mark.repeated_after && now + *mark.repeated_after < setup_.until) {
            repeats_.emplace(now + *mark.repeated_after, waiting.mapped());
        }
        return;
    }
    const auto replica = replicas_.find(host);
    if (replica == replicas_.end() || replica->second.call != call) return;
    const auto list = node::answer_from<MarkList>(decoder_, body);
    if (!list) return;
    replica->second.answered = clients_->wall_of(host);
    for (const MarkStrength& each : list->items) {
        replica->second.strengths[each.key] = node::mark_units(each.strength);
    }
}

void MarkLoad::on_crash(std::uint32_t host) {
    counts_.lost += drop_calls(waiting_, host);
    replicas_.erase(host);
}

void MarkLoad::conclude(Duration now) {
    for (const auto& [host, replica] : replicas_) {
        if (replica.answered) continue;
        findings_.looked(replicas_agree_on_marks);
        return findings_.violated(replicas_agree_on_marks, {now, host, "no list"});
    }
    for (const auto& [host, replica] : replicas_) {
        for (std::uint64_t key = 0; key < marked_keys; ++key) {
            check_sum(key, host, now);
            check_agreement(key, host, now);
        }
    }
}

void MarkLoad::check_sum(std::uint64_t key, std::uint32_t host, Duration now) {
    const std::string name = marked_key(key);
    std::int64_t least = 0;
    std::int64_t most = 0;
    std::int64_t remaining = 0;
    for (const Added& mark : added_) {
        if (mark.ask.key != name) continue;
        const std::int64_t amount = node::mark_units(mark.ask.amount);
        const Duration age = setup_.survey_at - mark.acknowledged.value_or(setup_.survey_at);
        const std::int64_t repeated = mark.may_count_twice ? amount : 0;
        most += amount + repeated;
        remaining += left_after(amount, age - 2 * clock_error_, key) + repeated;
        if (mark.acknowledged && !losers_.contains(mark.host)) least += amount;
    }
    least = left_after(least, now + 2 * clock_error_, key);
    const std::int64_t shown = replicas_.at(host).of(name);
    const auto check = [&](const char* invariant, std::int64_t low, std::int64_t high) {
        findings_.looked(invariant);
        if (low - mark_tolerance <= shown && shown <= high + mark_tolerance) return;
        findings_.violated(invariant, {now, host,
                                       name + " has " + strength_text(shown) + ", expected " +
                                           strength_text(low) + " to " + strength_text(high)});
    };
    check(marks_add_up, least, most);
    check(marks_fade, 0, remaining);
}

// All amounts are positive, so a strength falls with time, and no faster than its half-life says.
void MarkLoad::check_agreement(std::uint64_t key, std::uint32_t host, Duration now) {
    const Replica& own = replicas_.at(host);
    const std::string name = marked_key(key);
    for (const auto& [number, other] : replicas_) {
        if (other.asked - own.asked > comparable_half_lives * marked_half_life(key)) return;
    }
    for (const auto& [number, other] : replicas_) {
        const Duration later = own.answered.value_or(own.asked) - other.asked + 2ms;
        if (own.asked - other.asked > comparable_half_lives * marked_half_life(key)) continue;
        findings_.looked(replicas_agree_on_marks);
        if (own.of(name) + mark_tolerance >= left_after(other.of(name), later, key)) continue;
        findings_.violated(replicas_agree_on_marks,
                           {now, host,
                            name + " has " + strength_text(own.of(name)) + ", but " +
                                strength_text(other.of(name)) + " at another node"});
    }
}

}  // namespace starling::sim
