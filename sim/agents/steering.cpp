#include "sim/agents/steering.hpp"

#include <algorithm>
#include <string>

namespace starling::sim {

Steering::Steering(std::vector<LinkStep> steps, const Plan& plan, Levers levers)
    : steps_(std::move(steps)),
      nodes_(plan.nodes),
      levers_(std::move(levers)),
      healed_at_(plan.healed_at) {}

Duration Steering::next_time() const {
    Duration next = Duration::max();
    for (const LinkStep& each : steps_) next = std::min(next, each.due);
    return next;
}

Result<void> Steering::step(const Witness& witness) {
    now_ = witness.now();
    agents::Links links(*this);
    for (LinkStep& each : steps_) {
        if (each.due > now_) continue;
        each.due += each.period;
        each.take(agents::View(witness), links);
    }
    if (!unknown_host_) return {};
    return failure(ErrorCode::invalid, "nodes_out_of_range",
                   "a link names node " + std::to_string(*unknown_host_) + ", expected 0 to " +
                       std::to_string(nodes_ - 1),
                   "Links counts nodes from 0, and View::nodes says how many there are");
}

std::optional<Duration> Steering::healed_at() const {
    return cuts_.empty() ? std::optional(healed_at_) : std::nullopt;
}

void Steering::cut(std::uint32_t one, std::uint32_t other) {
    const Link link = std::minmax(one, other);
    if (!check_link(link) || one == other || cuts_.contains(link)) return;  // I1
    Fault fault;
    fault.kind = FaultKind::cut;
    fault.left = {link.first};
    fault.right = {link.second};
    cuts_.emplace(link, levers_.inject(std::move(fault)));
}

void Steering::heal(std::uint32_t one, std::uint32_t other) {
    const Link link = std::minmax(one, other);
    if (!check_link(link)) return;
    const auto ended = cuts_.extract(link);
    if (!ended) return;
    levers_.lift(ended.mapped());
    healed_at_ = std::max(healed_at_, now_);
}

void Steering::narrow(std::uint32_t one, std::uint32_t other, std::uint32_t byte_rate) {
    const Link link = std::minmax(one, other);
    if (!check_link(link) || one == other) return;
    const auto before = rates_.find(link);
    const std::optional known =
        before == rates_.end() ? std::nullopt : std::optional(before->second);
    if (known && known->first == byte_rate) return;
    rates_.erase(link);
    if (byte_rate > 0) {
        Fault fault;
        fault.kind = FaultKind::narrow;
        fault.left = {link.first};
        fault.right = {link.second};
        fault.amount = byte_rate;
        rates_[link] = {byte_rate, levers_.inject(std::move(fault))};
    }
    // Only now, or the frames that wait would leave without any limit.
    if (known) levers_.lift(known->second);
}

bool Steering::check_link(const Link& link) {
    if (link.second >= nodes_ && !unknown_host_) unknown_host_ = link.second;
    return link.second < nodes_;
}

void agents::Links::cut(std::uint32_t one, std::uint32_t other) {
    steering_.cut(one, other);
}

void agents::Links::heal(std::uint32_t one, std::uint32_t other) {
    steering_.heal(one, other);
}

void agents::Links::narrow(std::uint32_t one, std::uint32_t other, std::uint32_t bytes_per_second) {
    steering_.narrow(one, other, bytes_per_second);
}

}  // namespace starling::sim
