#include "node/core/stall_guard.hpp"

#include "base/assert.hpp"
#include "node/calls/all_asks.hpp"

#include <algorithm>
#include <array>
#include <string>
#include <utility>

namespace starling::node {
namespace {

constexpr Duration stall_observed_every = std::chrono::seconds{1};
constexpr Duration stall_gap_max = 2 * stall_observed_every;  // I2

template <class... Asks>
bool is_call_among(std::uint16_t number, AskList<Asks...> /*list*/) {
    return ((number == Asks::call.number) || ...);
}

template <class... Asks>
std::optional<Call> declared_call(std::uint16_t number, AskList<Asks...> /*list*/) {
    static constexpr std::array calls{Asks::call...};
    const auto* found = std::ranges::find(calls, number, &Call::number);
    return found == calls.end() ? std::nullopt : std::optional(*found);
}

// They last until their client ends them, and may have no item for a long time.
using Subscriptions = AskList<WatchAsk, MemberEventsAsk, RegisterWatchAsk, LeaseWatchAsk, FeedAsk,
                              TaskServeAsk, GroupServeAsk, MailReceiveAsk, FeatureServeAsk,
                              ConsultServeAsk, AgentAttachAsk, TokenUseAsk>;

// Nobody would send these again: they tell the core what has happened outside of it.
using CoreNotices = AskList<BidAnswerAsk, BidAnswersAsk, SlotLendAsk, FeatureDrainAsk,
                            OwnAddressesAsk, ApiCertificateAsk, ClusterOptionsAsk, PeerHintAsk>;

// A worker's report may still be accepted afterwards, and an error would discard its work.
bool waits_for_disk(std::uint16_t number) {
    if (is_call_among(number, CoreNotices{})) return true;
    if (is_call_among(number, AskList<FeatureServeAsk, MailReadAsk>{})) return false;
    const auto call = declared_call(number, AllAsks{});
    return call && call->repeat == Repeat::worker;
}

Bytes stall_response(Duration waited, Changed changed) {
    const std::string cause = "the disk of this node has completed no write for " +
                              std::to_string(waited / std::chrono::seconds{1}) +
                              " s, so the node has paused itself";
    if (changed == Changed::no) {
        return encoded(Failed{{ErrorCode::overloaded, "disk_stalled", cause,
                               "use another node; this one resumes when its disk does", changed}});
    }
    return encoded(
        Failed{{ErrorCode::unknown, "commit_stalled", cause,
                "the request may still take effect; repeat it only with the same id", changed}});
}

}  // namespace

void StallGuard::observe(std::uint64_t handed, std::uint64_t durable, BootTime now) {
    STARLING_ASSERT(durable >= durable_ && handed >= durable);
    if (std::exchange(durable_, durable) != durable || !observed_) {
        waited_ = {};  // I1
    } else if (const Duration gap = now - *observed_; is_stalled() || gap <= stall_gap_max) {
        waited_ += gap;
    } else {
        waited_ += stall_observed_every;
    }
    observed_ = handed > durable ? std::optional(now) : std::nullopt;
}

std::optional<BootTime> StallGuard::next_deadline() const {
    if (!observed_ || is_stalled()) return std::nullopt;
    return *observed_ + std::min(stall_observed_every, stalled_after - waited_);
}

void StallGuard::on_call(CallId call, ByteView request) {
    open_.insert_or_assign(open_.end(), call, OpenCall{number_of(request)});
    has_new_calls_ = true;
}

bool StallGuard::on_answer(CallId call, bool last) {
    const auto found = open_.find(call);
    if (found == open_.end()) return false;
    found->second.has_items = true;
    if (last) open_.erase(found);
    return true;
}

std::vector<StallGuard::Abandoned> StallGuard::abandon_calls() {
    STARLING_ASSERT(is_stalled());
    std::vector<Abandoned> abandoned;
    if (!std::exchange(has_new_calls_, false)) return abandoned;
    for (const auto& [id, open] : open_) {
        // The items of a task's watch only precede the result for which its client waits.
        const bool is_held = open.has_items && open.number != TaskWatchAsk::call.number;
        if (is_held || is_call_among(open.number, Subscriptions{})) continue;  // I4
        if (waits_for_disk(open.number)) continue;
        const auto call = declared_call(open.number, AllAsks{});
        const bool only_reads = !call || call->effect == Effect::none;  // I3
        abandoned.push_back(
            {id, stall_response(waited_, only_reads ? Changed::no : Changed::unknown)});
    }
    for (const Abandoned& each : abandoned) open_.erase(each.call);
    return abandoned;
}

std::optional<Bytes> StallGuard::refusal_of(ByteView request) const {
    STARLING_ASSERT(is_stalled());
    if (waits_for_disk(number_of(request))) return std::nullopt;
    // The driver adds its own metrics, which show the stall. Only the core could check a token.
    if (is_call<MetricsAsk>(request) && bearer_of(request).empty()) return encoded(Ok{Metrics{}});
    return stall_response(waited_, Changed::no);
}

}  // namespace starling::node
