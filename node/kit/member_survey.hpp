// Sends one request to several members, and tracks which of them have responded. The service that
// owns a survey matches responses to it and stores them.
//
// Invariants:
//   I1  A silent member gets the request again, so members must tolerate a repetition.
//   I2  The deadline grows with the longest round trip, so a distant member is not left out.
//
// Not thread safe.
#pragma once

#include "gossip/gossip.hpp"
#include "node/kit/turn.hpp"

#include <algorithm>
#include <set>
#include <utility>
#include <vector>

namespace starling::node {

class MemberSurvey {
public:
    struct Pace {
        Duration patience;  // besides the time on the network
        Duration repeat;
        bool awaits_unreachable = false;  // members that the failure detector has given up on
    };

    MemberSurvey() = default;

    MemberSurvey(const gossip::Gossip& gossip, std::set<NodeId> members, const Pace& pace,
                 BootTime now)
        : gossip_(&gossip),
          pace_(pace),
          silent_(std::move(members)),
          began_(now),
          sends_at_(now),
          ends_(now + pace.patience + round_trips * gossip.farthest()) {}

    // Returns the members to which the request must be sent now.
    [[nodiscard]] std::vector<NodeId> take_due(BootTime now) {
        if (now < sends_at_) return {};
        const bool is_first = std::exchange(sends_at_, now + pace_.repeat) == began_;
        std::vector<NodeId> due;
        for (const NodeId& node : silent_) {
            if (is_awaited(node) || (is_first && gossip_->is_present(node))) due.push_back(node);
        }
        return due;
    }

    template <class Frame>
    void send_due(const Frame& request, const Turn& turn) {
        for (const NodeId& node : take_due(turn.now.boot_time)) turn.out.send(node, request);
    }

    // Returns false for a repeated response, and for one of a member that was not asked.
    [[nodiscard]] bool accepts(const NodeId& from) { return silent_.erase(from) > 0; }

    [[nodiscard]] bool is_over(BootTime now) const { return now >= ends_ || !awaits_any(); }

    [[nodiscard]] BootTime next_deadline() const {
        return awaits_any() ? std::min(sends_at_, ends_) : began_;
    }

    [[nodiscard]] const std::set<NodeId>& silent() const { return silent_; }

    [[nodiscard]] BootTime began() const { return began_; }

private:
    static constexpr int round_trips = 3;  // a link may have to be dialled first

    [[nodiscard]] bool is_awaited(const NodeId& node) const {
        return pace_.awaits_unreachable || gossip_->may_answer(node);
    }

    [[nodiscard]] bool awaits_any() const {
        return std::ranges::any_of(silent_,
                                   [this](const NodeId& node) { return is_awaited(node); });
    }

    const gossip::Gossip* gossip_ = nullptr;
    Pace pace_{};
    std::set<NodeId> silent_;
    BootTime began_{};
    BootTime sends_at_{};
    BootTime ends_{};
};

}  // namespace starling::node
