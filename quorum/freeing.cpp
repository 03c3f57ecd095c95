#include "quorum/freeing.hpp"

#include "base/buggify.hpp"
#include "base/limits.hpp"
#include "base/mutant.hpp"
#include "quorum/names.hpp"

#include <algorithm>
#include <variant>

namespace starling::quorum {
namespace {

using namespace std::chrono_literals;

// Nobody retries an operation after its lifetime; the rest is for clocks and for slow attempts.
constexpr Duration results_kept_for = 2 * limits::operation_lifetime + 1s;

constexpr Duration lease_kept_for = 60s;  // its holder may be late, if nobody else wants it
constexpr Duration after_its_node = 5s;   // who ended it frees it, most of the time
constexpr Duration between_voters = 10s;  // so that they do not outbid each other
constexpr Duration look_every = 100ms;
constexpr Duration look_without_all = 10s;
constexpr std::size_t looked_at_least = 16;
constexpr std::size_t looked_at_part = 512;  // of all that are kept

bool is_over(const Contents& contents) {
    if (const auto* lease = std::get_if<Lease>(&contents)) return lease->released;
    if (const auto* decision = std::get_if<Decision>(&contents)) {
        return decision->state != DecisionState::open;
    }
    return std::holds_alternative<std::monostate>(contents);
}

// Clients may name an operation again for a minute, and what was settled must not happen later.
// A node that creates a key again must learn of the transaction that removed it.
bool must_remember(const State& state) {
    if (!state.snapshot.batch.empty()) return true;
    return has_named_results(state) || std::ranges::any_of(state.window, &Entry::cancelled);
}

}  // namespace

std::optional<Duration> over_after(const State& state) {
    if (!is_over(state.snapshot.contents) || state.snapshot.intent) return std::nullopt;
    if (std::holds_alternative<Decision>(state.snapshot.contents)) {
        return limits::decision_name_held;
    }
    if (STARLING_MUTANT(104, must_remember(state), false)) return results_kept_for;
    return STARLING_BUGGIFY(name_freed_early) ? 20ms : limits::ended_name_kept;
}

Duration ended_after(const Lease& lease) {
    return taken_after(lease.term) + (STARLING_BUGGIFY(lease_ended_early) ? 0ms : lease_kept_for);
}

bool has_named_results(const State& state) {
    return state.aside != 0 || std::ranges::any_of(state.window, [](const Entry& entry) {
               return is_client_stream(entry.id.stream);
           });
}

void Freeing::note(const std::string& name, BootTime over) {
    if (timers_.has(name)) return;
    const auto rank = static_cast<Duration::rep>((trace_name(name) + place_) % voters_);
    timers_.set(name, over + after_its_node + rank * between_voters);
}

std::vector<std::string> Freeing::take_due(BootTime now, bool all_reachable) {
    std::vector<std::string> due;
    if (now < next_look_ || timers_.next().value_or(BootTime::max()) > now) return due;
    next_look_ = now + (all_reachable ? look_every : look_without_all);
    if (!all_reachable) return due;                                                       // I2
    const std::size_t most = std::max(looked_at_least, timers_.size() / looked_at_part);  // I1
    while (due.size() < most) {
        auto name = timers_.take_due(now);
        if (!name) break;
        due.push_back(std::move(*name));
    }
    return due;
}

std::optional<BootTime> Freeing::next_deadline() const {
    const auto first = timers_.next();
    if (!first) return std::nullopt;
    return std::max(*first, next_look_);
}

}  // namespace starling::quorum
