// The groups that have consumers on this node. Idle ones cost other requests nothing.
//
//   awake ──a tick leaves it idle──> asleep ──an event, a record, a call, a member──> awake
//
// Invariants:
//   I1  Only a share that is awake has deliveries or deadlines.
//   I2  Every share is offered every event of the log, also while it sleeps.
//
// Not thread safe.
#pragma once

#include "node/services/groups/delivery/group_share.hpp"

#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>

namespace starling::node {

class GroupShares {
public:
    using All = std::map<std::string, GroupShare, std::less<>>;
    using Awake = std::map<std::string_view, GroupShare*>;

    // Both outlive it.
    GroupShares(GroupContext& context, const ConsumerLiveness& liveness)
        : context_(context), liveness_(liveness) {}

    void join(CallId call, const GroupServeAsk& ask);
    void leave(CallId call);

    // Null if the group has no consumer here.
    GroupShare* wake(std::string_view group);
    void wake_all();

    // Null if there is no such consumer.
    [[nodiscard]] const std::string* group_of(CallId consumer) const;

    // The share that has this delivery, or the end of awake().
    [[nodiscard]] Awake::const_iterator with_work(std::uint64_t work) const;

    [[nodiscard]] const All& all() const { return all_; }

    [[nodiscard]] const Awake& awake() const { return awake_; }

    void on_tick(const Turn& turn);
    // False when the tag is not of this.
    bool on_fetched(std::uint64_t tag, std::span<const FetchedRecord> records, const Turn& turn);
    [[nodiscard]] std::optional<BootTime> next_deadline() const;

private:
    struct Reading {
        std::uint64_t from = 0;
        std::uint64_t end = 0;
    };

    void read_on(const Turn& turn);

    GroupContext& context_;
    const ConsumerLiveness& liveness_;
    All all_;
    Awake awake_;
    std::map<CallId, std::string> consumers_;  // whose calls have not ended, with their groups
    std::uint64_t asleep_from_ = UINT64_MAX;   // no share that sleeps wants an earlier event
    BootTime all_woken_{};
    std::optional<Reading> reading_;
};

}  // namespace starling::node
