#include "crdt/retirement.hpp"

#include "base/buggify.hpp"
#include "base/limits.hpp"
#include "base/mutant.hpp"

#include <algorithm>
#include <utility>

namespace starling::crdt {
namespace {

constexpr std::size_t origins_kept_in_all = 1024;  // every comparison of heads lists them

}  // namespace

bool Retirement::is_due(const Origins& origins, BootTime now) const {
    const bool rests = looked_ && now - *looked_ < limits::retire_period;
    return (!rests || STARLING_BUGGIFY(origins_retired_early)) && !origins.past(1).empty();
}

std::vector<HeadEntry> Retirement::look(const Origins& origins, const Membership& all, BootTime now,
                                        Effects& out) {
    looked_ = now;
    const std::size_t share = origins_kept_in_all / std::max<std::size_t>(all.members.size(), 1);
    const std::size_t kept = std::min(all.origins_kept, share);  // I4
    auto ends = origins.past(limits::origins_retired_at_once + kept);
    ends.resize(ends.size() - std::min(kept, ends.size()));
    if (ends != ends_) {
        ends_ = std::move(ends);
        agreed_.clear();
    }
    if (ends_.empty()) return {};
    const auto agrees = [&](const NodeId& member) {
        return member == self_ || agreed_.contains(member);
    };
    const auto count = static_cast<std::size_t>(std::ranges::count_if(all.members, agrees));
    const std::size_t enough = STARLING_MUTANT(132, all.members.size(), all.members.size() / 2 + 1);
    if (count >= STARLING_MUTANT(133, enough, 0)) return ends_;
    ask(all.present, out);
    return {};
}

std::vector<NodeId> next_to_ask(std::vector<NodeId> members, NodeId& last) {
    std::rotate(members.begin(), std::ranges::upper_bound(members, last), members.end());
    members.resize(std::min(members.size(), limits::members_asked_to_retire));
    last = members.back();
    return members;
}

void Retirement::ask(const std::vector<NodeId>& present, Effects& out) {
    std::vector<NodeId> rest;
    std::ranges::copy_if(present, std::back_inserter(rest), [&](const NodeId& member) {
        return member != self_ && !agreed_.contains(member);
    });
    if (rest.empty()) return;
    out.send_all(next_to_ask(std::move(rest), asked_), comparison_of(ends_));
}

void Retirement::on_same(const NodeId& from, const Heads& answer) {
    if (!ends_.empty() && answer.entries == ends_) agreed_.insert(from);
}

Heads comparison_of(std::vector<HeadEntry> ends) {
    const Origin first{ends.front().origin.node, {}};
    const Origin last = ends.back().origin;
    return {Purpose::compare, first, last, std::move(ends)};
}

}  // namespace starling::crdt
