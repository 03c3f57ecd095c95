#include "auction/announcer/proposer.hpp"

#include "base/assert.hpp"
#include "base/mutant.hpp"

#include <algorithm>

namespace starling::auction {

void Proposer::advance(const NodeId& self, Boot boot, std::uint64_t term) {
    epoch_ = {epoch_.round + STARLING_MUTANT(55, 1U, 0U), self, boot, term};
}

void Proposer::prepare(const NodeId& self, Boot boot, std::uint64_t term) {
    advance(self, boot, term);
    found_.reset();
}

void Proposer::forget_answers() {
    acks_.clear();
    refusals_.clear();
    strangers_.clear();
    rivals_.clear();
}

void Proposer::on_stored(const NodeId& from) {
    acks_.insert(from);
    refusals_.erase(from);
}

bool Proposer::has_majority(std::size_t majority) const {
    return acks_.size() + STARLING_MUTANT(54, 0U, 1U) >= majority;
}

bool Proposer::can_reach(std::size_t majority, const Record& own) const {
    return own.custodians.size() >= majority + refusals_.size();
}

bool Proposer::is_unknown_to_all(const Record& own) const {
    return strangers_.size() == own.custodians.size() && acks_.empty();
}

void Proposer::on_outcome(const Held& held, const Record& own) {
    if (held.epoch.life() < own.home.life) return;
    if (!found_ || found_->epoch < held.epoch) found_ = held;
}

void Proposer::on_rival(const NodeId& from, const Record& rival, BootTime now) {
    if (rivals_.empty()) rivals_since_ = now;
    rivals_.insert_or_assign(from, rival);
}

void Proposer::forget_rival(const NodeId& from) {
    rivals_.erase(from);
}

void Proposer::forget_rivals() {
    rivals_.clear();
}

// The record that a majority holds wins. If none has a majority, the one whose home orders last
// wins: the others give in to it, and it waits for that, but only twice as long as they wait.
Proposer::Ruling Proposer::judge_rivals(const Record& own, std::size_t majority, Duration patience,
                                        BootTime now) const {
    STARLING_ASSERT(has_rivals());
    std::map<HomeTag, std::size_t> holders;
    for (const auto& [node, record] : rivals_) ++holders[record.home];
    const auto most = std::ranges::max_element(holders, {}, [](const auto& e) { return e.second; });
    const HomeTag last = holders.rbegin()->first;
    const bool has_won = most->second >= majority;
    const bool is_own_last = last < own.home;
    const BootTime until = rivals_since_ + patience * (is_own_last ? 2 : 1);
    const std::size_t answered = acks_.size() + rivals_.size() + refusals_.size();
    const bool is_split = !is_own_last && answered >= own.custodians.size();
    if (!has_won && !is_split && now < until) return {nullptr, until};
    const HomeTag chosen = has_won ? most->first : last;
    const auto is_chosen = [&](const auto& rival) { return rival.second.home == chosen; };
    return {&std::ranges::find_if(rivals_, is_chosen)->second, until};
}

}  // namespace starling::auction
