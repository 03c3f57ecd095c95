// PartTicks: ticks the quorum, the auctions and the services that an input concerns.
//
// Invariants:
//   I1  A skipped tick would have had no effect, and would not have changed a deadline. The audit
//       checks this.
//   I2  A service that had an input of its own or an effect may have called any core, so that is
//       news of all cores.
//   I3  Any service may poll the node's conditions, so a change of one wakes all parts. So does
//       every input while the node is unsettled, and one input in each second.
//
// Included only in node/core. Not thread safe.
#pragma once

#include "base/invariants.hpp"
#include "crdt/store.hpp"
#include "node/core/core.hpp"
#include "node/core/wakeups.hpp"
#include "node/kit/turn.hpp"

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>

namespace starling::node {

class PartTicks {
public:
    // `parts` and `wakeups` outlive it. The first `hooks` change hooks belong to no service.
    PartTicks(NodeCore::Parts& parts, Wakeups& wakeups, std::size_t hooks)
        : parts_(parts), wakeups_(wakeups), adopted_hooks_(hooks) {}

    // Lets the change hooks that have been added since the last call wake this service.
    void adopt_hooks(std::size_t service);

    // Ticks the large values, and each part that is awake when its place in the order comes.
    void tick(const Turn& turn);

    // At the end of a turn with an input, returns the earliest deadline of these parts.
    [[nodiscard]] std::optional<BootTime> end_turn(Moment now);

    // The same between an input and the end of its turn, when the cached deadlines may be outdated.
    [[nodiscard]] std::optional<BootTime> next_deadline() const;

    // From now on, the skipped parts are ticked too, and check() reports a breach of I1.
    void audit() { audits_ = true; }

    void check(Invariants& found) const;

private:
    using StateRoot = std::remove_cvref_t<decltype(std::declval<crdt::Store>().root())>;

    [[nodiscard]] bool is_unsettled() const;
    void notice_conditions(Moment now);
    void notice_rules();
    void tick_blobs(const Turn& turn);
    void tick_awake(std::size_t part, const Turn& turn);
    void tick_part(std::size_t part, const Turn& turn);
    [[nodiscard]] WakeOn sources_of(std::size_t part) const;
    [[nodiscard]] std::optional<BootTime> deadline_of(std::size_t part) const;
    void audit_tick(std::size_t part, const Turn& turn);
    void audit_deadlines(Wakeups::Set skipped, BootTime now);
    void report_missed(std::size_t part, std::string_view what, BootTime now);

    NodeCore::Parts& parts_;
    Wakeups& wakeups_;
    std::size_t adopted_hooks_;
    std::optional<BootTime> blobs_due_;
    // The conditions, as they were last seen.
    bool was_unsettled_ = true;
    std::uint64_t policy_version_ = 0;
    std::uint8_t level_ = 0;
    Duration wall_lead_{};  // over the boot-time clock
    Duration farthest_{};
    StateRoot state_root_{};
    BootTime all_woken_{};
    bool audits_ = false;
    std::string missed_;  // the first breach of I1
};

}  // namespace starling::node
