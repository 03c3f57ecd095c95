// Sends an inquiry to several nodes and collects their reports.
//
// Invariants:
//   I1  `then` runs once, in a later tick: when every node that seems reachable has reported, or
//       after about a second.
//   I2  Each report was made after its inquiry began.
//
// Not thread safe.
#pragma once

#include "node/kit/member_survey.hpp"
#include "node/kit/service.hpp"
#include "node/services/limits/limit_frames.hpp"

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

namespace starling::node {

// The result of an inquiry.
struct LimitRound {
    LimitInquiry inquiry{};
    BootTime began{};
    std::set<NodeId> silent{};
    std::map<NodeId, LimitReport> reports{};
    std::optional<std::int64_t> agreed_ms{};  // the time that a majority of the voters has reached
    std::optional<std::int64_t> latest_ms{};  // the time that a majority has not passed

    // Applies the released shares, and begins a period that is due.
    void apply_to(LimitRecord& record) const;
    [[nodiscard]] ShareState state_of(const ShareStatement& share) const;
    // The limit with what the nodes reported.
    [[nodiscard]] LimitState shown(const std::string& name, LimitRecord record) const;
};

class LimitInquiries {
public:
    using Then = std::function<void(const LimitRound& round, const Turn& turn)>;

    explicit LimitInquiries(const Cores& cores);

    void start(LimitInquiry inquiry, std::set<NodeId> nodes, Then then, const Turn& turn);
    void on_report(const NodeId& from, const LimitReport& report);

    // The holders of shares, and the voters if the limit has periods.
    [[nodiscard]] std::set<NodeId> nodes_of(const LimitRecord& record) const;

    // The names of the first few, for a message.
    [[nodiscard]] std::string names_of(const std::set<NodeId>& nodes) const;

    void on_tick(const Turn& turn);
    [[nodiscard]] std::optional<BootTime> next_deadline() const;

private:
    struct Open {
        LimitRound round;
        Then then;
        MemberSurvey survey;
    };

    void compare_clocks(LimitRound& round) const;

    const gossip::Gossip& gossip_;
    const quorum::Quorum& quorum_;
    std::uint64_t serial_;  // starts at random, so that a report to an earlier boot does not match
    std::map<std::uint64_t, Open> open_;
};

}  // namespace starling::node
