// A client beside every node that listens to member events, and now and then asks for the list.
//
//      events ──current.. caught_up──change, change..──> its own picture of the members
//                                                             │ the same, at any time?
//      members ──────────────────────────────────────> what the node says
//
// Invariants:
//   member_events_suffice  who only listens knows every member as whoever asks at that moment:
//                          state, mode and boot
//
// Not thread safe.
#pragma once

#include "base/codec.hpp"
#include "node/calls/members.hpp"
#include "sim/checks/check.hpp"
#include "sim/clients/pace.hpp"
#include "sim/clients/workload.hpp"

#include <cstdint>
#include <map>
#include <optional>
#include <tuple>

namespace starling::sim {

class MemberWatch final : public Workload {
public:
    // The rate of the setup says only whether there are clients at all.
    MemberWatch(const LoadSetup& setup, Findings& findings);

    [[nodiscard]] std::optional<Duration> next_time() const override;
    void act(Duration now, Clients& clients) override;
    void on_answer(std::uint32_t host, CallId call, ByteView body, bool last,
                   Duration now) override;

    void on_crash(std::uint32_t host) override { listeners_.erase(host); }

    void conclude(Duration) override {}

    [[nodiscard]] LoadCounts counts() const override { return {}; }

private:
    using Seen = std::tuple<MemberState, MemberMode, std::uint64_t>;
    using Picture = std::map<std::string, Seen>;

    struct Listener {
        CallId events;
        bool caught_up = false;
        Picture picture;
        std::optional<CallId> list;
    };

    void on_list(std::uint32_t host, Listener& listener, const MemberPage& page, Duration now);

    LoadSetup setup_;
    Findings& findings_;
    Decoder decoder_;
    Duration next_round_;
    std::uint32_t rounds_ = 0;
    std::map<std::uint32_t, Listener> listeners_;
};

}  // namespace starling::sim
