#include "crdt/purge.hpp"

#include "base/mutant.hpp"

#include <algorithm>
#include <chrono>
#include <iterator>

namespace starling::crdt {
namespace {

constexpr Duration purge_look_period = std::chrono::seconds{1};
constexpr Duration purge_patience = std::chrono::minutes{1};
// The pause bounds the share of the event loop and of the disk that a mass deletion takes.
constexpr Duration purge_pause = std::chrono::milliseconds{5};
constexpr std::size_t purged_per_step = 512;

}  // namespace

bool Purge::look(const Membership& all, BootTime now, Effects& out) {
    next_look_ = now + purge_look_period;
    if (!all.present.empty() && all.present.front() < own_.node) {
        round_.reset();
        return false;
    }
    if (!round_) return true;
    const auto confirms = [&](const NodeId& member) { return has_confirmed(*round_, member); };
    if (STARLING_MUTANT(541, std::ranges::all_of(all.members, confirms), true)) {  // I1
        walk_ = {round_->serial, tombstones_.size()};
        round_.reset();
        return false;
    }
    if (now - round_->began >= purge_patience && tombstones_.registers() > registers_max) {
        walk_ = {tombstones_.serial(), tombstones_.registers() - registers_max};  // I2
    }
    std::vector<NodeId> rest;
    std::ranges::remove_copy_if(all.present, std::back_inserter(rest), confirms);
    if (rest.empty()) return false;
    out.send_all(next_to_ask(std::move(rest), asked_),
                 Heads{Purpose::purge, std::nullopt, std::nullopt, {round_->batch}});
    return false;
}

void Purge::begin(BootTime now) {
    round_ = Round{entry_of(own_, *origins_.find(own_)), tombstones_.serial(), now};
}

bool Purge::has_confirmed(const Round& round, const NodeId& member) const {
    if (member == own_.node) return true;
    const auto found = round.writes.find(member);
    const auto is_here = [&](const Dot& dot) {
        return origins_.covers(dot) || origins_.is_frozen(dot.origin);
    };
    return found != round.writes.end() && std::ranges::all_of(found->second, is_here);
}

Heads Purge::response_to(const Heads& request) const {
    Heads response{Purpose::purged, std::nullopt, std::nullopt, {}};
    std::set<Origin> named{own_};
    if (const auto before = origins_.lineage()) named.insert(before->origin);
    if (!request.entries.empty()) named.insert(request.entries.front().origin);
    for (const Origin& origin : named) {
        const Head* head = origins_.find(origin);
        if (head != nullptr) response.entries.push_back(entry_of(origin, *head));
    }
    return response;
}

void Purge::on_response(const NodeId& from, const Heads& response) {
    if (!round_) return;
    std::vector<Dot> writes;
    bool has_batch = false;
    for (const HeadEntry& entry : response.entries) {
        if (entry.origin == own_) has_batch = entry.counter >= round_->batch.counter;
        if (entry.origin.node == from) writes.push_back({entry.origin, entry.counter});
    }
    if (has_batch) round_->writes[from] = std::move(writes);
}

std::vector<SlotKey> Purge::take_ripe(BootTime now) {
    if (walk_.left == 0 || now < next_step_) return {};
    next_step_ = now + purge_pause;
    return tombstones_.advance(walk_, purged_per_step);
}

}  // namespace starling::crdt
