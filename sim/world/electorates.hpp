// The electorates that nodes have told each other of.  A node tells only of one that was chosen.
//
// Not thread safe.
#pragma once

#include "base/codec.hpp"
#include "quorum/seat_messages.hpp"
#include "sim/checks/check.hpp"

#include <cstdint>
#include <map>
#include <utility>
#include <vector>

namespace starling::sim {

class Electorates {
public:
    explicit Electorates(std::vector<Voter> genesis) {
        known_.emplace(0, quorum::Electorate(std::move(genesis)));
    }

    void on_said(const Told& frame) {
        if (frame.kind != Kind::electorate) return;
        auto news = decoded<quorum::ElectorateNews>(decoder_, frame.body);
        if (!news || !known_.try_emplace(news->electorate.epoch(), news->electorate).second) return;
        changed_at_ = frame.now;
    }

    // Null: nobody has told of it.
    [[nodiscard]] const quorum::Electorate* of(std::uint64_t epoch) const {
        const auto found = known_.find(epoch);
        return found == known_.end() ? nullptr : &found->second;
    }

    [[nodiscard]] const quorum::Electorate& latest() const { return known_.rbegin()->second; }

    [[nodiscard]] Duration changed_at() const { return changed_at_; }

private:
    Decoder decoder_;
    std::map<std::uint64_t, quorum::Electorate> known_;
    Duration changed_at_{};
};

}  // namespace starling::sim
