// The time of day that a majority of the voters' clocks has reached.
//
// A schedule never goes back, so one clock that is a year ahead would silence it for a year. A node
// therefore compares its clock with those of the voters before it writes a time into a schedule,
// or ends a sleep. The schedule service passes it its frames and ticks.
//
// Each comparison also updates the mesh time, which dates events and decides what has expired. It
// is the wall clock unless the voters have contradicted that. It then runs on the boot-time clock,
// so setting the wall clock right does not move it.
//
// Invariants:
//   I1  A reading is within `tolerance` of the time that a majority of the voters has reported.
//   I2  A comparison serves readings for 10 s, unless this clock jumps.
//   I3  Without readings, a right clock is compared when the node reaches a quorum, after a step
//       or a notice, and once an hour.
//   I4  A minority of the voters cannot move the mesh time of a node whose clock has been set.
//
// Error: no_quorum. Not thread safe.
#pragma once

#include "node/kit/service.hpp"

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string_view>
#include <vector>

namespace starling::node {

// A request, or with `wall_ms` the response. A response without `asked` is a notice that the
// sender's time has jumped.
struct VoterTime {
    static constexpr Kind kind = Kind::voter_time;
    static constexpr std::string_view name = "voter_time";
    static constexpr std::size_t body_bytes = 32;

    Duration asked{};  // by the boot-time clock of the node that asks
    std::optional<std::uint64_t> wall_ms{};

    STARLING_FIELDS(asked, wall_ms)
};

class VoterClock {
public:
    using Then = std::function<void(const Result<std::uint64_t>& now_ms, const Turn& turn)>;

    static constexpr std::int64_t tolerance_ms = 1000;

    // The first three outlive it.
    VoterClock(const gossip::Gossip& gossip, const quorum::Quorum& quorum,
               const RecordSource& records, Moment now);

    // `now` with the correction that gives the mesh time.
    [[nodiscard]] Moment corrected(Moment now) const;

    // Whether a comparison may correct the mesh time in a moment. This lasts two seconds at most.
    [[nodiscard]] bool is_unsure(BootTime now) const { return now < unsure_until_; }

    // Whether the wall clock has stepped since the last call of follow().
    [[nodiscard]] bool has_stepped(Moment now) const;

    // Compares the clocks when I3 says so. The core calls it before requests and ticks.
    void follow(const Turn& turn);

    // `then` runs once, perhaps inside this call.
    void read(Then then, const Turn& turn);

    // How much later than the last reading it may be. The clocks of the voters that responded
    // differ by this much, and the others would decide between them.
    [[nodiscard]] std::uint64_t doubt_ms() const { return doubt_ms_; }

    void on(const NodeId& from, const VoterTime& frame, const Turn& turn);
    void on_tick(const Turn& turn);
    [[nodiscard]] std::optional<BootTime> next_deadline() const;

private:
    // The greatest lead that a majority of the voters has reached or exceeded, if those that have
    // not responded are all behind, and if they are all ahead.
    struct Leads {
        std::int64_t least = 0;
        std::int64_t most = 0;
    };

    [[nodiscard]] std::vector<std::int64_t> sorted_leads() const;  // of the voters
    [[nodiscard]] std::optional<Leads> lead_of_majority() const;
    void begin_comparison(Moment now);
    void adopt_mesh_time(bool is_confirmed, const Turn& turn);
    void store_mesh_time(bool has_moved, const Turn& turn);
    void send_notices(WallTime time, const Turn& turn) const;
    [[nodiscard]] std::uint64_t reading(Moment now) const;

    const gossip::Gossip& gossip_;
    const quorum::Quorum& quorum_;
    // A lead is a wall clock minus this node's boot-time clock, in milliseconds.
    std::map<NodeId, std::int64_t> leads_;
    std::int64_t lead_ = 0;
    std::uint64_t doubt_ms_ = 0;
    BootTime valid_until_{};
    std::vector<Then> waiting_;
    BootTime ask_at_{};
    BootTime give_up_at_{};
    bool is_comparing_ = false;

    std::optional<std::int64_t> mesh_lead_;  // nothing: only the wall clock is known
    std::int64_t own_lead_ = 0;              // at the start or the last step
    bool was_right_ = false;                 // the wall clock, at the last comparison
    bool has_compared_ = false;              // since the start
    bool is_suspect_ = true;                 // since the last comparison began
    bool has_joined_ = false;
    bool has_quorum_ = false;
    BootTime unsure_until_{};
    BootTime compare_at_{};
    std::optional<BootTime> stored_at_;  // nothing: the journal has no mesh time
};

}  // namespace starling::node
